package delay

import "sync/atomic"

// Inbox collects jobs from any goroutine for one goroutine that runs them. It has no lock, and it
// does not wake that goroutine. The zero value is empty.
//
// The jobs form a stack that is only pushed to by compare-and-swap and taken whole by swap. So a
// link is never read while its job may be reused.
type Inbox struct{ top atomic.Pointer[Job] }

// closedInbox is the top of every closed inbox.
var closedInbox = new(Job)

// Push adds a job. It returns false, and does nothing, after Close.
func (b *Inbox) Push(j *Job) bool {
	for {
		top := b.top.Load()
		if top == closedInbox {
			return false
		}
		j.next = top
		if b.top.CompareAndSwap(top, j) {
			return true
		}
	}
}

// Run runs the jobs that were pushed before the call, oldest first.
func (b *Inbox) Run() {
	if b.top.Load() != nil {
		b.runAll(nil)
	}
}

// Close is Run, and refuses all later jobs.
func (b *Inbox) Close() { b.runAll(closedInbox) }

func (b *Inbox) runAll(newTop *Job) {
	if b.top.Load() == closedInbox {
		return
	}
	var oldest *Job
	for j := b.top.Swap(newTop); j != nil; {
		older := j.next
		j.next = oldest
		oldest, j = j, older
	}
	for oldest != nil {
		j := oldest
		oldest, j.next = j.next, nil
		j.Run()
	}
}
