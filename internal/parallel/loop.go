package parallel

import (
	"sync"
	"sync/atomic"
)

// Loop calls one function for a range of numbers on several goroutines. It can be used again after
// Wait, and then allocates nothing, which suits the data path.
type Loop struct {
	work    func(i int)
	worker  func()
	n       int
	taken   atomic.Int64
	workers sync.WaitGroup
}

// NewLoop returns a loop that calls work.
func NewLoop(work func(i int)) *Loop {
	l := &Loop{work: work}
	l.worker = func() {
		defer l.workers.Done()
		for i := int(l.taken.Add(1)); i <= l.n; i = int(l.taken.Add(1)) {
			l.work(i - 1)
		}
	}
	return l
}

// Start has the numbers below n worked on in the background, at most limit at a time.
func (l *Loop) Start(n, limit int) {
	l.n = n
	l.taken.Store(0)
	for range min(n, max(limit, 1)) {
		l.workers.Add(1)
		go l.worker()
	}
}

// Wait returns when all calls have returned.
func (l *Loop) Wait() { l.workers.Wait() }

// Run is Start and Wait. Where one goroutine would make all calls, the caller's does.
func (l *Loop) Run(n, limit int) {
	if min(n, limit) <= 1 {
		for i := range n {
			l.work(i)
		}
		return
	}
	l.Start(n, limit)
	l.Wait()
}
