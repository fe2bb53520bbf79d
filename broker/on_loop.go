package broker

import "kaas/internal/delay"

// A request that has waited for a commit or for records goes on on its connection's event loop.
//
// One goroutine commits for a whole log directory. If it also built the responses, it would limit
// the broker to a few cores. So it only hands each request to its loop, and one wake-up of that loop
// serves all of them.
//
// For a lone request, that wake-up would be a large part of its latency. While its loop sleeps, the
// goroutine that ends its wait therefore builds the response and writes it to the socket. Each sleep
// of a loop allows one such response (netio/lend.go), which bounds what a burst costs the commit.

// lonePartitions is the most partitions of a lone request. Building a response for more of them
// takes longer than the wake-up that it saves.
const lonePartitions = 16

// isLone reports whether a request for so many partitions is the only one of its connection. It
// runs on the connection's event loop.
func (c *connection) isLone(partitions int) bool {
	return c.conn == nil || partitions <= lonePartitions && c.conn.InFlight() == 1
}

// Continue runs the next step of a request that has no response yet. The step must not block.
func (c *connection) Continue(step *delay.Job, lone bool) {
	if c.conn == nil || lone && c.conn.LoopSleeps() {
		step.Run()
		return
	}
	c.conn.PostJob(step)
}
