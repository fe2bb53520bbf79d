package broker

import (
	"kaas/broker/coordinators"
	"kaas/internal/delay"
)

// offLoopAppends keeps appends off the event loops when log.dirs spans several file systems. A write to a frozen volume blocks
// until the thaw, and nothing tells beforehand that it will. So each connection's Produce requests run, in order, on a goroutine
// that lives while the connection has any. Only that connection waits for a frozen volume; logstore bounds how many do.
type offLoopAppends struct {
	enabled bool // immutable
	order   coordinators.Order[func()]
}

// submit takes over a Produce request. It is called on the connection's event loop.
func (a *offLoopAppends) submit(o *produceOperation) {
	conn, bytes, session := connectionOf(o.request).conn, int32(o.request.FrameBytes()), o.request.Session.ID
	conn.AddBacklog(bytes)
	job := func() {
		if o.recodes {
			o.awaitRecode()
		}
		if !o.queuedTransaction() {
			o.append() // o may be recycled now
		}
		conn.AddBacklog(-bytes)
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

// awaitRecode has the bounded workers encode the batches. The append is left to the caller, because it may block.
func (o *produceOperation) awaitRecode() {
	done := make(chan struct{})
	o.broker.data.recoding.workers.Push(&delay.Job{Run: func() {
		defer close(done)
		for i := range o.partitions {
			if p := &o.partitions[i]; p.batch != nil {
				p.recode()
			}
		}
	}})
	<-done
}
