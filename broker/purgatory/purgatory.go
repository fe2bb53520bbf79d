// Package purgatory keeps the Fetch and ShareFetch requests that wait for records, like Kafka's
// DelayedOperationPurgatory. Such a request is parked: it has no goroutine, and parking allocates
// nothing, because all links are fields of the request.
//
// A parked Fetch can be reached from three places, each with its own lock: the PartitionList of every
// partition that it reads, the timer of its event loop, and the ConnectionList of its connection. None of
// these locks is held while another one is taken or a request runs.
//
// A request has one owner at a time. Other goroutines reach it only through a link, under the lock
// of that link. There they make one atomic step on its State, which either makes them the owner or
// leaves a signal for the present owner. The owner recycles the request only after it has removed
// all links, each under its lock. So nobody touches a request that has gone back to its pool.
package purgatory

import (
	"sync/atomic"

	"kaas/internal/delay"
)

// Purgatory has what all parked requests of a broker have in common.
type Purgatory struct {
	// Deadlines ends the wait of a request at its max_wait_ms.
	Deadlines delay.Timers
	// Memory bounds how many requests are parked.
	Memory Memory

	stopping atomic.Bool
}

// AnswerAll expires every parked request. A request that parks at the same time checks Stopping
// after it has added its deadline, so either this call expires it or it does not stay parked.
func (p *Purgatory) AnswerAll() {
	p.stopping.Store(true)
	p.Deadlines.ForceAll()
}

// Stopping reports whether AnswerAll has been called. No request may stay parked afterwards.
func (p *Purgatory) Stopping() bool { return p.stopping.Load() }

// Request is the part of a Fetch or ShareFetch that the purgatory uses.
type Request struct {
	State
	// Continue is called when a signal of a list has found the request parked. It owns the request,
	// and must not block.
	Continue func()
	// Interruptible lets ConnectionList.Interrupt end the wait. It is set before the request is linked.
	Interruptible bool

	// nextWoken links the requests that one goroutine has woken and not continued yet.
	nextWoken *Request
	// connection is the list that the request is in. Its mutex guards previous and next.
	connection     *ConnectionList
	previous, next *Request
}

// State says whether a request has an owner, and which signals the owner has not seen yet.
type State struct{ bits atomic.Uint32 }

// Signals are reasons to look at a request again.
type Signals uint32

const (
	// running is set while the request has an owner, and clear while it is parked.
	running = 1 << iota
	// Dirty says that a partition has changed.
	Dirty Signals = 1 << iota
	// Forced asks for a response with what there is, at the deadline, an interrupt or the shutdown.
	Forced
	// Cancelled says that the connection is closed.
	Cancelled
)

// Own makes the caller the owner of a request that nobody else can reach yet.
func (s *State) Own() { s.bits.Store(running) }

// Signal leaves signals. If it returns true, the request was parked and the caller owns it now.
// Otherwise the owner will see them before it parks again.
func (s *State) Signal(signals Signals) bool {
	for {
		old := s.bits.Load()
		if s.bits.CompareAndSwap(old, old|uint32(signals)|running) {
			return old&running == 0
		}
	}
}

// Take returns the signals to the owner, and clears Dirty. The others stay, because they end the wait.
func (s *State) Take() Signals { return Signals(s.bits.And(^uint32(Dirty))) }

// Park gives up the ownership. It returns false if there is a signal, and the caller stays the owner.
func (s *State) Park() bool { return s.bits.CompareAndSwap(running, 0) }
