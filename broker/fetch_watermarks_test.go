package broker

import (
	"testing"

	"kaas/broker/served"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
)

// A commit may come between the load of the watermarks and the read. Records beyond the reported
// watermarks would give a consumer a negative lag.
func TestWatermarksCoverTheRecordsOfAResponse(t *testing.T) {
	t.Parallel()
	const records = 20_000
	b := newDataBroker(t, testTopics{"t": 1})
	l, refused := b.catalog.Find(served.PartitionName{Topic: []byte("t")})
	if refused != nil {
		t.Fatal(refused)
	}
	log := l.Partition.Log
	config := *log.Config()
	config.FlushMessages = records // each append moves the watermarks, so they move often
	log.SetConfig(config)
	appended := make(chan error, 1)
	go func() {
		var err error
		for one := testBatch("a"); err == nil && log.LogEndOffset() < records; {
			batch.View(one).SetBaseOffset(0)
			_, err = log.AppendRecords(one, logstore.AppendOptions{})
		}
		appended <- err
	}()
	for fetches := 0; fetches < 2 || len(appended) == 0; fetches++ {
		spec := fetchSpec{version: 12, epoch: -1, isolation: int8(fetches % 2), topic: "t", partitions: map[int32]int64{0: max(log.LastStableOffset()-1, 0)}}
		p := fetchNow(t, b, spec).Topics[0].Partitions[0]
		_, offsets := valuesOf(t, p.RecordBatches)
		visibleEnd := p.HighWatermark
		if spec.isolation == 1 {
			visibleEnd = p.LastStableOffset
		}
		if n := len(offsets); p.ErrorCode != 0 || p.LastStableOffset > p.HighWatermark || n > 0 && offsets[n-1] >= visibleEnd {
			t.Errorf("isolation level %d: error code %d, offsets %v, last stable offset %d, high watermark %d",
				spec.isolation, p.ErrorCode, offsets[max(n-1, 0):], p.LastStableOffset, p.HighWatermark)
			break
		}
	}
	testutil.Must(t, <-appended)
}
