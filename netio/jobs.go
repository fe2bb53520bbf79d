package netio

import "kaas/internal/delay"

// This file lets other goroutines hand work to a connection's event loop. The loop runs a
// connection's jobs at the start of its turn, so the responses that they complete leave together.

// PostJob runs a job exactly once on the connection's event loop, and never inside this call. If
// the connection closes first, the job runs after OnClose, on any goroutine. Any goroutine may call
// it, and it does not allocate.
func (c *Conn) PostJob(job *delay.Job) {
	if !c.jobs.Push(job) {
		go job.Run()
		return
	}
	c.schedule()
}

// Post is PostJob for a function.
func (c *Conn) Post(f func()) { c.PostJob(&delay.Job{Run: f}) }

// LoopSleeps reports whether a short response that is completed now can probably be sent without a
// wake-up of the event loop; see lending. Only the holder of an open slot may ask.
func (c *Conn) LoopSleeps() bool {
	l := c.loop
	return l.lending.offered.Load() && !l.woken.Load()
}

// Loop returns the number of the connection's event loop, from 0. Owner only.
func (c *Conn) Loop() int { return c.loop.number }
