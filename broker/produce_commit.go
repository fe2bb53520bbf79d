package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/logstore"
)

// The last phase of a Produce waits for the commits if acks=-1, and responds. Commits and the timer
// run on other goroutines, so the operation is reference counted from here on.

// The values of producePartition.commit.
const (
	commitSettled  = iota // nothing to wait for: the result stands
	commitPending         // the waiter is with the log
	commitArrived         // commitError is set
	commitTimedOut        // REQUEST_TIMED_OUT was sent before the commit arrived
)

// appended goes on when every partition has its offsets or its error.
func (o *produceOperation) appended() {
	if o.acks == -1 {
		o.awaitCommits(clock.FromMillis(o.timeoutMs))
		return
	}
	o.pending.Store(1)
	o.release()
}

// awaitCommits hands the waiters to the logs. After the first one, other goroutines may use the
// operation.
func (o *produceOperation) awaitCommits(timeout time.Duration) {
	waiting := int32(0)
	for i := range o.partitions {
		if o.partitions[i].commit.Load() == commitPending {
			waiting++
		}
	}
	o.pending.Store(waiting + 1)
	if waiting > 0 {
		o.releaseFrame()
		for i := range o.partitions {
			if p := &o.partitions[i]; p.waiter.Offset > 0 {
				p.state.Log.WhenCommitted(&p.waiter)
			}
		}
		if o.pending.Load() > 1 {
			o.timer = o.broker.data.produceDeadlines.Of(o.request.Loop)
			o.timer.Add(&o.deadline, max(timeout, limits.ProduceTimeoutFloor))
		}
	}
	o.release()
}

// releaseFrame frees the request's buffer, and copies the topic names that the response needs. Held
// until the commit, the buffers would take as much memory as all producers have in flight, and have
// left the processor's cache when they are used again. The reservation of dispatch stays, because it
// also bounds the requests that wait for a slow disk.
func (o *produceOperation) releaseFrame() {
	var name []byte
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.first {
			o.names = append(o.names, p.topicName...) // when it grows, earlier names keep the old array
			name = o.names[len(o.names)-len(p.topicName):]
		}
		p.topicName = name
	}
	o.request.ReleaseFrame()
}

// produceCommitted is the Done of every waiter.
func produceCommitted(w *logstore.Waiter, err error) {
	p := w.User.(*producePartition)
	o := p.operation
	p.commitError = err
	p.commit.CompareAndSwap(commitPending, commitArrived)
	switch {
	case o.pending.Add(-1) > 0:
	case o.replied.Load(): // by the timer
		o.finish()
	default:
		o.connection.Continue(&o.finishing, o.lone)
	}
}

// release drops one reference to the operation.
func (o *produceOperation) release() {
	if o.pending.Add(-1) == 0 {
		o.finish()
	}
}

// finish responds, unless the timer has, and recycles the operation. It has no references left.
func (o *produceOperation) finish() {
	if o.timer != nil {
		// After this the timer does not know the operation: Expire takes no reference when
		// none is left, and runs under the lock that Cancel takes.
		o.timer.Cancel(&o.deadline)
	}
	if o.replied.CompareAndSwap(false, true) {
		redirected := o.settleCommits()
		if redirected && o.holdRefusal() {
			return
		}
		o.reply(redirected)
	}
	o.recycle()
}

// Expire implements delay.Expirer: it takes a reference, unless the last one is gone.
func (o *produceOperation) Expire() bool {
	for {
		n := o.pending.Load()
		if n == 0 {
			return false
		}
		if o.pending.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Expired responds with REQUEST_TIMED_OUT for the partitions that are not committed. The waiters stay
// with their logs, and the last one recycles the operation.
func (o *produceOperation) Expired() {
	if o.replied.CompareAndSwap(false, true) {
		for i := range o.partitions {
			p := &o.partitions[i]
			if p.commit.CompareAndSwap(commitPending, commitTimedOut) {
				p.code = kerr.RequestTimedOut.Code
			}
		}
		o.reply(o.settleCommits())
	}
	o.release()
}
