package cli

import (
	"context"
	"errors"
	"time"
)

// While its bucket is away, a broker answers a fetch of tiered records without records and without
// an error. The consumer keeps waiting, as Kafka's does, but says why.
const (
	downloadPatience       = 2 * time.Second
	downloadNoticeInterval = time.Minute
)

// downloadWaits tells a lasting wait for the bucket from a usual download.
type downloadWaits struct {
	pending map[topicPartition]pendingDownload
	noticed time.Time
}

type pendingDownload struct {
	offset int64
	since  time.Time
}

// noteDownload is called when a partition is found to wait for the bucket at an offset.
func (c *consumer) noteDownload(at topicPartition, offset int64) {
	w := &c.downloads
	first, known := w.pending[at]
	if !known || first.offset != offset {
		first = pendingDownload{offset, c.lastRecord}
		w.pending[at] = first
	}
	if time.Since(first.since) < downloadPatience || time.Since(w.noticed) < downloadNoticeInterval {
		return
	}
	w.noticed = time.Now()
	c.shown.clear()
	c.session.notice("topic %s: waiting for tiered records, because the bucket is slow or away; see the broker's log",
		place(at.topic, at.partition, offset))
}

// noteDownloads looks for a partition in which an idle share group waits for the bucket. It is only
// for the notice, so a request that fails or is denied must not end the consumer.
func (c *shareConsumer) noteDownloads(ctx context.Context, logStarts places) {
	if time.Since(c.lastRecord) < downloadPatience || time.Since(c.downloads.noticed) < downloadNoticeInterval {
		return
	}
	s := c.session
	starts, lag, err := s.positions(ctx, groupSummary{Name: c.ShareGroup, Type: shareType})
	if err != nil {
		return
	}
	topics, err := s.topics(ctx, c.Topics...)
	if err != nil {
		return
	}
	for at, logStart := range logStarts {
		start, started := starts[at.topic][at.partition]
		if left, known := lag[at.topic][at.partition]; !started || known && left == 0 {
			continue
		}
		start = max(start, logStart)
		if _, _, err := s.peek(ctx, topics[at.topic], at.partition, start, false); errors.Is(err, errDownloading) {
			c.noteDownload(at, start)
			return
		}
	}
}
