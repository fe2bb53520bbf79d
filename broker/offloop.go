package broker

import (
	"kaas/broker/coordinators"
	"kaas/internal/base/delay"
)

// offLoopAppends keeps appends off the event loops when log.dirs spans several file systems or a network volume. A write to a
// frozen volume blocks until the thaw, one to a network volume until its server answers, and nothing tells beforehand that it
// will. So each connection's Produce requests run, in order, on a goroutine
// that lives while the connection has any. Only that connection waits for a frozen volume; logstore bounds how many do.
type offLoopAppends struct {
	enabled bool // immutable
	order   coordinators.Order[func()]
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
	a.order.Begin(session)
	go func() {
		for next, more := job, true; more; next, more = a.order.Next(session) {
			next()
		}
	}()
}

// after runs job once the connection's earlier Produce requests are appended. It is called on the connection's event loop.
func (a *offLoopAppends) after(session uint64, job func()) {
	if !a.enabled || !a.order.Queue(session, job) {
		job()
	}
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
