package broker

import (
	"sync"
	"sync/atomic"
	"time"

	"kaas/broker/served"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/logstore"
)

// In Kafka a partition without followers shows a record as soon as it is appended, so a client that
// has produced with acks=0 or acks=1 finds its own records. Here a record becomes visible with its
// commit, which is milliseconds later. ListOffsets always waits for that. A fetch does so only on a
// connection that has just produced in this way, so other consumers lose no time.

// uncommittedEnds are the ends of logs that readers cannot see yet.
type uncommittedEnds []logEnd

type logEnd struct {
	log    *logstore.Partition
	offset int64
}

// add notes the end of a partition if it is not visible. p may be nil.
func (ends *uncommittedEnds) add(p *served.Partition) {
	if p == nil {
		return
	}
	if offset := p.Log.LogEndOffset(); p.Log.HighWatermark() < offset {
		*ends = append(*ends, logEnd{p.Log, offset})
	}
}

// whenVisible calls then once, when all ends are visible or after limits.ListOffsetsCommitWait. It
// runs on this goroutine, on that of the last commit or on the timer's, and must not block.
func (ends uncommittedEnds) whenVisible(then func()) {
	if len(ends) == 0 {
		then()
		return
	}
	var once sync.Once
	timer := time.AfterFunc(limits.ListOffsetsCommitWait, func() { once.Do(then) })
	var pending atomic.Int64
	pending.Store(int64(len(ends)))
	done := func(*logstore.Waiter, error) { // a partition that failed has nothing more to show
		if pending.Add(-1) == 0 {
			timer.Stop()
			once.Do(then)
		}
	}
	for _, e := range ends {
		e.log.WhenCommitted(&logstore.Waiter{Offset: e.offset, Done: done})
	}
}

func (l *listOffsets) whenVisible(then func()) {
	var ends uncommittedEnds
	for _, topic := range l.message.Topics {
		for _, asked := range topic.Partitions {
			state, unknown := l.broker.catalog.Partition(topic.Topic, asked.Partition)
			if unknown == nil && asked.Timestamp != timestampEarliest {
				ends.add(state)
			}
		}
	}
	ends.whenVisible(then)
}

// FollowsEarlyAck reports whether records that the connection has produced before a request may still
// be invisible.
func (c *connection) FollowsEarlyAck(r *codec.Request) bool {
	return !c.earlyAckAt.IsZero() && r.ReceivedAt.Sub(c.earlyAckAt) < limits.ListOffsetsCommitWait
}

func (o *fetchOperation) startWhenVisible() {
	var ends uncommittedEnds
	for i := range o.partitions {
		ends.add(o.partitions[i].state)
	}
	if len(ends) == 0 {
		o.start()
		return
	}
	ends.whenVisible(func() { o.broker.data.cold.Push(&o.cold) })
}
