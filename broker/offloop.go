package broker

import (
	"sync/atomic"

	"kaas/broker/coordinators"
	"kaas/internal/base/delay"
)

// offLoopAppends takes the appends that the log store will not make on an event loop. A write to a
// frozen volume blocks until the thaw, one to a network volume until its server answers, and nothing
// tells beforehand that it will. So such a request and those behind it run, in order, on a goroutine
// that lives while the connection has any. Only that connection waits; logstore bounds how many do.
type offLoopAppends struct {
	// enabled says that log.dirs spans several file systems or a network volume. Then the workers
	// and coordinators must not append either. Immutable.
	enabled bool
	// sessions counts those that have a goroutine.
	sessions atomic.Int32
	order    coordinators.Order[func()]
}

// has reports whether earlier requests of a session are here. The caller has the connection's turn.
func (a *offLoopAppends) has(session uint64) bool {
	return a.sessions.Load() > 0 && a.order.Waits(session)
}

// submit takes over a Produce request, and calls prepare before it appends. It is called on the connection's event loop.
func (a *offLoopAppends) submit(o *produceOperation, prepare func(*produceOperation)) {
	conn, bytes, session := connectionOf(o.request), int32(o.request.FrameBytes()), o.request.Session.ID
	conn.addBacklog(bytes)
	job := func() {
		defer conn.addBacklog(-bytes)
		defer o.request.Guard().Recover(o.broker.Logger)
		prepare(o)
		if !o.queuedTransaction() {
			o.append() // o may be recycled now
		}
	}
	if a.order.Queue(session, job) {
		return
	}
	a.sessions.Add(1)
	a.order.Begin(session)
	go func() {
		defer a.sessions.Add(-1)
		for next, more := job, true; more; next, more = a.order.Next(session) {
			next()
		}
	}()
}

// onWorker runs decode on one of the bounded workers that decompress and encode, and waits for it. decode must not append.
func (r *recoding) onWorker(decode func()) {
	done := make(chan struct{})
	r.workers.Push(&delay.Job{Run: func() {
		defer close(done)
		decode()
	}})
	<-done
}
