package codec

import (
	"sync/atomic"
	"time"
)

// The requests of one connection take effect in the order of their arrival.
//
// An OrderGate counts the requests that have started and whose effects are not complete. The next
// request starts when there is none, or when they all share its OrderClass. The connection's event
// loop calls the gate and never blocks in it. A request carries an OrderTicket, which any goroutine
// may end. Produce requests overlap, and an AppendQueue keeps their order.

// OrderClass names requests that may overlap, because their handlers keep them in order.
type OrderClass uint8

const (
	// OrderAlone overlaps with nothing.
	OrderAlone OrderClass = iota
	// OrderAppends are Produce requests. They are appended in order by an AppendQueue,
	// and share commits.
	OrderAppends
	// OrderGroupEvents enter their coordinator's mailbox before the handler returns, and share commits.
	OrderGroupEvents
)

// OrderGate.state is perTicket for each open ticket, plus gateWaiting while OrderGate.idle is set.
const (
	gateWaiting = 1
	perTicket   = 2
)

// OrderGate orders one connection. The zero value is idle.
type OrderGate struct {
	state   atomic.Int32
	class   OrderClass // of the open tickets
	markers atomic.Pointer[PendingMarkers]
	idle    func()
}

// Idle reports whether all requests have taken effect.
func (g *OrderGate) Idle() bool { return g.state.Load() == 0 }

// Admits reports whether a request of this class may start now.
func (g *OrderGate) Admits(class OrderClass) bool {
	return class != OrderAlone && class == g.class || g.Idle()
}

// Enter starts a request.
func (g *OrderGate) Enter(class OrderClass) OrderTicket {
	g.class = class
	g.state.Add(perTicket)
	return OrderTicket{g}
}

// WhenIdle calls f once no ticket is open, perhaps at once and on any goroutine. f must not block,
// and the gate must not be used until then.
func (g *OrderGate) WhenIdle(f func()) {
	g.idle = f
	g.state.Add(gateWaiting + perTicket)
	g.leave()
}

func (g *OrderGate) leave() {
	if g.state.Add(-perTicket) != gateWaiting {
		return
	}
	idle := g.idle
	g.idle = nil
	g.state.Store(0)
	idle()
}

// OrderTicket holds back the later requests of a connection. Only the owner of its request uses it. The
// zero value belongs to a request without a connection, and holds back nothing.
type OrderTicket struct{ gate *OrderGate }

// End says that the request has taken effect. It may be called again.
func (t *OrderTicket) End() {
	if gate := t.gate; gate != nil {
		t.gate = nil
		gate.leave()
	}
}

// Extend holds back later requests until wait has returned, for an effect that follows the
// response. wait runs on a new goroutine and must be bounded in time.
func (t *OrderTicket) Extend(wait func()) {
	gate := t.gate
	if gate == nil {
		return
	}
	gate.state.Add(perTicket)
	go func() {
		defer gate.leave()
		wait()
	}()
}

// PendingMarkers are those of a transaction whose end has been answered. Unlike Extend they do not hold
// back every request, because the producer's next transaction may begin meanwhile.
type PendingMarkers struct {
	TransactionalID string
	// Written is closed when the attempt to write them has ended.
	Written <-chan struct{}
}

// SetMarkers notes the markers that the request has caused.
func (t *OrderTicket) SetMarkers(markers *PendingMarkers) {
	if t.gate != nil {
		t.gate.markers.Store(markers)
	}
}

// Markers returns those that no request has waited for yet, or nil.
func (g *OrderGate) Markers() *PendingMarkers { return g.markers.Load() }

// AwaitMarkers closes the gate until the markers are written, for at most limit. It does not block.
func (g *OrderGate) AwaitMarkers(limit time.Duration) {
	written := g.markers.Swap(nil).Written
	select {
	case <-written:
		return
	default:
	}
	ticket := g.Enter(OrderAlone)
	go func() {
		defer ticket.End()
		select {
		case <-written:
		case <-time.After(limit):
		}
	}()
}
