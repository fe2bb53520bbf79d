// Package order makes the requests of one connection take effect in the order of their arrival.
//
// A Gate counts the requests that have started and whose effects are not complete. The next request
// starts when there is none, or when they all share its Class. The connection's event loop calls the
// Gate and never blocks in it. A request carries a Ticket, which any goroutine may end.
// Among Appends, which overlap, a Queue keeps the order.
package order

import (
	"sync/atomic"
	"time"
)

// Class names requests that may overlap, because their handlers keep them in order.
type Class uint8

const (
	// Alone overlaps with nothing.
	Alone Class = iota
	// Appends are Produce requests. They are appended in order (see Queue) and share commits.
	Appends
	// GroupEvents enter their coordinator's mailbox before the handler returns, and share commits.
	GroupEvents
)

// Gate.state is perTicket for each open ticket, plus waiting while Gate.idle is set.
const (
	waiting   = 1
	perTicket = 2
)

// Gate orders one connection. The zero value is idle.
type Gate struct {
	state   atomic.Int32
	class   Class // of the open tickets
	markers atomic.Pointer[Markers]
	idle    func()
}

// Idle reports whether all requests have taken effect.
func (g *Gate) Idle() bool { return g.state.Load() == 0 }

// Admits reports whether a request of this class may start now.
func (g *Gate) Admits(class Class) bool {
	return class != Alone && class == g.class || g.Idle()
}

// Enter starts a request.
func (g *Gate) Enter(class Class) Ticket {
	g.class = class
	g.state.Add(perTicket)
	return Ticket{g}
}

// WhenIdle calls f once no ticket is open, perhaps at once and on any goroutine. f must not block,
// and the gate must not be used until then.
func (g *Gate) WhenIdle(f func()) {
	g.idle = f
	g.state.Add(waiting + perTicket)
	g.leave()
}

func (g *Gate) leave() {
	if g.state.Add(-perTicket) != waiting {
		return
	}
	idle := g.idle
	g.idle = nil
	g.state.Store(0)
	idle()
}

// Ticket holds back the later requests of a connection. Only the owner of its request uses it. The
// zero value belongs to a request without a connection, and holds back nothing.
type Ticket struct{ gate *Gate }

// End says that the request has taken effect. It may be called again.
func (t *Ticket) End() {
	if gate := t.gate; gate != nil {
		t.gate = nil
		gate.leave()
	}
}

// Extend holds back later requests until wait has returned, for an effect that follows the
// response. wait runs on a new goroutine and must be bounded in time.
func (t *Ticket) Extend(wait func()) {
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

// Markers are those of a transaction whose end has been answered. Unlike Extend they do not hold
// back every request, because the producer's next transaction may begin meanwhile.
type Markers struct {
	TransactionalID string
	// Written is closed when the attempt to write them has ended.
	Written <-chan struct{}
}

// SetMarkers notes the markers that the request has caused.
func (t *Ticket) SetMarkers(markers *Markers) {
	if t.gate != nil {
		t.gate.markers.Store(markers)
	}
}

// Markers returns those that no request has waited for yet, or nil.
func (g *Gate) Markers() *Markers { return g.markers.Load() }

// AwaitMarkers closes the gate until the markers are written, for at most limit. It does not block.
func (g *Gate) AwaitMarkers(limit time.Duration) {
	written := g.markers.Swap(nil).Written
	select {
	case <-written:
		return
	default:
	}
	ticket := g.Enter(Alone)
	go func() {
		defer ticket.End()
		select {
		case <-written:
		case <-time.After(limit):
		}
	}()
}
