package broker

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/broker/served"
	"kaas/codec"
)

// A consumer has one Fetch in flight on a connection. If that Fetch names only partitions that are
// read to their end, it parks, and the consumer's other partitions wait with it for max_wait_ms.
// librdkafka gets there in two ways. It looks up the start offset of each partition with a request
// of its own, and begins to fetch when the first are answered. And when its queue is full, each
// partition pauses by its own clock. Fast responses make both more likely.
//
// So a Fetch may be answered early and empty, if its connection has something else to do:
//
//   - A lookup of offsets ends the wait, because its response cannot overtake that of the Fetch.
//   - If the Fetch leaves out a partition in which the client was told of unread records, its wait
//     is short. It doubles with each such Fetch, so a paused partition costs a few empty responses.
//
// A Fetch with min_bytes above 1 has asked for few and large responses, and keeps its wait.

const (
	firstShortWait = 10 * time.Millisecond
	// longestUsualWait is the largest max_wait_ms that is shortened. Java, librdkafka and Sarama
	// send 500 ms. A client that asks for much more prefers few responses, as with min_bytes.
	longestUsualWait = time.Second
)

// unreadPartition is the last partition in which a connection was told of records that it has not
// been sent. One stands for all of them, so that a connection needs no memory for each partition.
type unreadPartition struct {
	mu sync.Mutex
	// +checklocks:mu
	name sessionName
	// nextWait is zero if there is no such partition.
	// +checklocks:mu
	nextWait time.Duration
}

func (u *unreadPartition) set(topic string, index int32) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.name, u.nextWait = sessionName{topic, index}, firstShortWait
}

// forgetIfAmong is called with partitions that the client has read to their end.
func (u *unreadPartition) forgetIfAmong(partitions []fetchPartition) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i := 0; u.nextWait > 0 && i < len(partitions); i++ {
		if p := partitions[i].state; p != nil && u.name == (sessionName{p.TopicName, p.Index}) {
			u.nextWait = 0
		}
	}
}

// limitWait returns how long the next Fetch may be parked.
func (u *unreadPartition) limitWait(wait time.Duration) time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.nextWait == 0 || u.nextWait >= wait || wait > longestUsualWait {
		u.nextWait = 0
		return wait
	}
	wait = u.nextWait
	u.nextWait *= 2
	return wait
}

// planWait decides, before the operation is linked, whether it may be answered early.
func (o *fetchOperation) planWait() {
	o.parked.Interruptible = o.minBytes <= 1 && !o.downloads
	if o.parked.Interruptible {
		unread := &connectionOf(o.request).unread
		unread.forgetIfAmong(o.partitions)
		o.maxWait = unread.limitWait(o.maxWait)
	}
}

// noteUnread remembers a partition that has more records than the response takes.
func (o *fetchOperation) noteUnread() {
	if o.readable == 0 {
		return
	}
	unread := &connectionOf(o.request).unread
	for i := len(o.partitions) - 1; i >= 0; i-- {
		if p := &o.partitions[i]; p.code == 0 && p.hasMore(false) {
			unread.set(p.state.TopicName, p.index)
			return
		}
	}
	unread.forgetIfAmong(o.partitions)
}

// noteUnread remembers the partition if it has records from the answered offset on.
func (l *listOffsets) noteUnread(p *served.Partition, answer *kmsg.ListOffsetsResponseTopicPartition) {
	c, ok := l.request.Session.Context.(*connection)
	if ok && answer.Offset >= 0 && answer.Offset < served.VisibleEnd(p.Log, l.isolation()) {
		c.unread.set(p.TopicName, p.Index)
	}
}

// interruptFetches ends the wait of the fetches that are ahead of a lookup on its connection.
func interruptFetches(lookup *codec.Request) {
	if c, ok := lookup.Session.Context.(*connection); ok {
		c.fetches.Interrupt()
	}
}
