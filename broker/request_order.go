package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/internal/limits"
)

// A request sees the effects of every earlier request on its connection, and of no later one.
//
// Kafka gets that by reading a request only after it has answered the previous one. Here a response
// may wait for a sync, so that rule would cost a sync for each Produce. Instead a request starts
// when the earlier ones have taken effect. That is when they end, with these differences:
//
//   - Requests of one codec.OrderClass start without waiting for each other. Produce requests keep
//     their order in the connection's queue; see produce_queue.go.
//   - A Fetch or ShareFetch has taken effect when it parks.
//   - Some effects follow the response: a change of a resource that this broker has not observed
//     yet, and the markers of a transaction. Their handlers say so on the request's ticket.
//   - Records of acks=0 and acks=1 become visible after the response; see own_writes.go.
//
// At most one request of a connection waits here. The connection is held meanwhile, so the others
// stay in the socket.

// classOf says with which requests one may overlap.
func classOf(key int16) codec.OrderClass {
	switch kmsg.Key(key) {
	case kmsg.Produce:
		return codec.OrderAppends
	case kmsg.OffsetCommit, kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat:
		return codec.OrderGroupEvents
	}
	return codec.OrderAlone
}

// startInOrder starts a new request or lets it wait. It runs on the connection's event loop.
func (b *Broker) startInOrder(c *connection, r *codec.Request) {
	if markers := c.gate.Markers(); markers != nil && !beginsTransaction(r, markers.TransactionalID) {
		c.gate.AwaitMarkers(limits.TxnMarkerOrderWait)
	}
	key := r.Key
	class := classOf(key)
	if !c.gate.Admits(class) {
		b.awaitEarlier(c, r)
		return
	}
	r.Order = c.gate.Enter(class)
	c.quota.Identify(r.ClientID)
	if b.admit(c, r) {
		b.handle(c, r)
	}
	// This request may wait long for the resource store or for other clients. A large frame behind
	// it would keep memory from other connections, so none is read. Fetches are left out: they end
	// or park soon.
	if class == codec.OrderAlone && key != fetchKey && kmsg.Key(key) != kmsg.ShareFetch && !c.gate.Idle() {
		c.conn.Hold()
		c.gate.WhenIdle(c.conn.Unhold)
	}
}

// awaitEarlier starts a request when the earlier ones of its connection have taken effect.
func (b *Broker) awaitEarlier(c *connection, r *codec.Request) {
	c.conn.Hold()
	resume := func() {
		defer c.conn.Unhold()
		defer r.Guard().Recover(b.Logger)
		if !c.dropIfClosed(r) {
			r.ReceivedAt = time.Now() // its timeout counts from its start, as in Kafka
			b.startInOrder(c, r)
		}
	}
	c.gate.WhenIdle(func() { c.conn.Post(resume) })
}

// beginsTransaction reports whether a request adds partitions to a transaction of this id. The
// coordinator keeps it behind the markers of the previous transaction, and then stores the end of
// that and the start of this one with a single commit.
func beginsTransaction(r *codec.Request, transactionalID string) bool {
	const flexibleAdd = 3
	body := kbin.Reader{Src: r.Body} // clients put the id first in all three
	switch kmsg.Key(r.Key) {
	case kmsg.Produce:
		if r.Version < produceAddsPartitions {
			return false
		}
	case kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn:
		if r.Version < flexibleAdd {
			return body.UnsafeString() == transactionalID
		}
	default:
		return false
	}
	return body.UnsafeCompactString() == transactionalID
}
