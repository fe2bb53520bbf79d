package cli

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A client has one fetch in flight for each broker, so a partition delivers at most its fetch size in
// each round trip. A large size from the start would delay the first record, and its records might
// not fit the memory once they are decompressed. So the size grows while the command waits for
// records that the broker already has.

const (
	// fetchPartitionBytes is the first size, and fewRecordsFetchBytes that for up to fewRecords.
	fetchPartitionBytes    = 1 << 20
	fewRecordsFetchBytes   = 64 << 10
	fewRecords             = 100
	maxFetchPartitionBytes = 16 << 20
	// fetchResponseBytes is franz-go's default.
	fetchResponseBytes = 50 << 20
	// The size doubles after a poll whose records take less memory than polledBytes, and is halved
	// after one with four times as much.
	polledBytes = 16 << 20
	// A shorter wait for a fetch costs little. After a longer one the link or the broker is slow,
	// and a larger response could time out.
	shortFetchWait = 10 * time.Millisecond
	longFetchWait  = time.Second
)

// fetchWindow is the number of bytes that are asked of each partition.
type fetchWindow struct{ sizeBytes, firstBytes, maxBytes int32 }

func (c *consumer) newFetchWindow() fetchWindow {
	w := fetchWindow{firstBytes: fetchPartitionBytes, maxBytes: maxFetchPartitionBytes}
	if c.Count > 0 && c.Count <= fewRecords && c.matcher == nil {
		w.firstBytes = fewRecordsFetchBytes
	}
	if c.order != nil {
		w.maxBytes = min(w.maxBytes, c.order.fetchBytes())
	}
	w.firstBytes = min(w.firstBytes, w.maxBytes)
	w.sizeBytes = w.firstBytes
	return w
}

// adapt is given the result of a poll, and for how long the command has had nothing to print.
func (w *fetchWindow) adapt(fetches kgo.Fetches, waited time.Duration) {
	heldBytes, behind := 0, false
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		for _, r := range p.Records {
			heldBytes += messageStructBytes + len(r.Key) + len(r.Value)
			for _, h := range r.Headers {
				heldBytes += len(h.Key) + len(h.Value)
			}
		}
		if n := len(p.Records); n > 0 && p.Records[n-1].Offset+1 < p.HighWatermark {
			behind = true
		}
	})
	switch {
	case heldBytes > 4*polledBytes:
		w.sizeBytes = max(w.sizeBytes/2, w.firstBytes)
	case behind && heldBytes < polledBytes && shortFetchWait <= waited && waited < longFetchWait:
		w.sizeBytes = min(2*w.sizeBytes, w.maxBytes)
	}
}
