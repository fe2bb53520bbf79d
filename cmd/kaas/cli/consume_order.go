package cli

import (
	"bytes"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/console/records"
	"kaas/internal/limits"
)

// timeOrder merges by time the records that the partitions had at the start. Later ones hold back nothing.
// Its methods accept a nil receiver or queue.
type timeOrder struct {
	merger    records.Merger[*message]
	queues    map[topicPartition]*partitionQueue
	heldBytes int
	// gaveUp is set once the records have outgrown the memory.
	gaveUp bool
}

type partitionQueue struct {
	*records.MergeSource[*message]
	heldBytes int
	// fresh counts the last records, which still share the memory of a whole fetch response.
	fresh            int
	paused, finished bool
}

func newTimeOrder(partitions places) *timeOrder {
	o := &timeOrder{queues: map[topicPartition]*partitionQueue{}}
	for _, at := range slices.SortedFunc(maps.Keys(partitions), topicPartition.compare) {
		o.queues[at] = &partitionQueue{MergeSource: o.merger.Add()}
	}
	return o
}

// shareBytes is what one partition may hold when the memory is used up.
func (o *timeOrder) shareBytes() int { return limits.ClientMergeBytes / len(o.queues) }

func (o *timeOrder) fetchBytes() int32 { return int32(max(o.shareBytes()/2, 16<<10)) }

func (o *timeOrder) holdsRecords() bool { return o != nil && o.heldBytes > 0 }

func (o *timeOrder) queueOf(at topicPartition) *partitionQueue {
	if o == nil || o.gaveUp {
		return nil
	}
	if o.queues[at] == nil { // it had nothing at the start
		o.queues[at] = &partitionQueue{MergeSource: o.merger.Add()}
		o.finish(at)
	}
	return o.queues[at]
}

func (o *timeOrder) push(q *partitionQueue, found *message) {
	kept := *found
	kept.Headers = slices.Clone(kept.Headers)
	o.merger.Push(q.MergeSource, kept.TimestampMs, &kept)
	q.fresh, q.heldBytes, o.heldBytes = q.fresh+1, q.heldBytes+kept.sizeBytes(), o.heldBytes+kept.sizeBytes()
}

func (o *timeOrder) advance(q *partitionQueue, last *kgo.Record) {
	if q != nil {
		o.merger.Advance(q.MergeSource, last.Timestamp.UnixMilli())
	}
}

func (o *timeOrder) finish(at topicPartition) {
	if o != nil && o.queues[at] != nil {
		o.queues[at].finished = true
		o.merger.Finish(o.queues[at].MergeSource)
	}
}

// printOrdered prints the records before which no partition can have another, or else all.
func (c *consumer) printOrdered(all bool) error {
	o := c.order
	if !o.holdsRecords() {
		return nil
	}
	for !c.hasCount() {
		if m, ok := o.merger.Next(); ok {
			o.queues[topicPartition{m.Topic, m.Partition}].heldBytes -= m.sizeBytes()
			o.heldBytes -= m.sizeBytes()
			if err := c.writeRecord(m); err != nil {
				return err
			}
			continue
		}
		if !all && !o.gaveUp && o.heldBytes > 4*limits.ClientMergeBytes {
			c.session.notice("the partitions are too many or their batches too large to merge by time; the rest is printed as it arrives")
			o.gaveUp = true
		}
		waiting := o.merger.Waiting()
		if waiting == nil || !all && !o.gaveUp {
			break
		}
		o.merger.Finish(waiting)
	}
	c.boundQueues()
	return c.out.Flush()
}

// boundQueues pauses the partitions that are far ahead of the others.
func (c *consumer) boundQueues() {
	o := c.order
	for at, q := range o.queues {
		for i := max(q.Len()-q.fresh, 0); i < q.Len(); i++ {
			(*q.At(i)).detach()
		}
		switch q.fresh = 0; {
		case !q.paused && o.heldBytes > limits.ClientMergeBytes && q.heldBytes > o.shareBytes():
			q.paused = true
			c.client.PauseFetchPartitions(at.set())
		case q.paused && q.heldBytes <= o.shareBytes()/2:
			if q.paused = false; !q.finished || !c.Exit {
				c.client.ResumeFetchPartitions(at.set())
			}
		}
	}
}

func (o *timeOrder) isPaused(at topicPartition) bool {
	return o != nil && o.queues[at] != nil && o.queues[at].paused
}

func (m *message) detach() {
	m.Key.Raw, m.Value.Raw = bytes.Clone(m.Key.Raw), bytes.Clone(m.Value.Raw)
	for i := range m.Headers {
		m.Headers[i].Value = bytes.Clone(m.Headers[i].Value)
	}
}

// messageStructBytes is the memory of a record without its contents.
const messageStructBytes = 256

func (m *message) sizeBytes() int {
	size := messageStructBytes + len(m.Key.Raw) + len(m.Value.Raw)
	if m.Key.Decoded != nil || m.Value.Decoded != nil {
		size += len(m.Key.Text()) + len(m.Value.Text())
	}
	for _, h := range m.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}
