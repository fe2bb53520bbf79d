package meter

import "sync/atomic"

// Time is cut into numbered windows, and a rate covers the previous window and the present one. No
// timer ends a window. The first count in a later one does, and a reader allows for those that have
// passed since. So an idle connection costs nothing, and its rates still fall to zero.
const (
	windowMs = 5_000
	// shortestSpanMs keeps the first request of a connection from looking like a flood.
	shortestSpanMs = 1_000
)

// counter is a total that any goroutine may add to. All else needs the lock of its connection.
type counter struct {
	total atomic.Int64
	// The totals at the start of the connection's last window, and of the one before.
	atLast, atPrevious int64
}

// roll begins a window that is so many after the last one.
func (c *counter) roll(windows int64) {
	total := c.total.Load()
	c.atPrevious = c.atLast
	if windows > 1 {
		c.atPrevious = total
	}
	c.atLast = total
}

func (c *counter) read() amount {
	total := c.total.Load()
	return amount{total: total, last: total - c.atLast, previous: c.atLast - c.atPrevious}
}

// take reads the counter and empties it. What is added meanwhile stays.
func (c *counter) take() amount {
	a := c.read()
	c.total.Add(-a.total)
	c.atLast, c.atPrevious = 0, 0
	return a
}

// amount is a total, with its parts in some window and in the one before.
type amount struct{ total, last, previous int64 }

// aged returns the amount as seen from so many windows later.
func (a amount) aged(windows int64) amount {
	switch {
	case windows <= 0:
		return a
	case windows == 1:
		return amount{total: a.total, previous: a.last}
	}
	return amount{total: a.total}
}

func (a amount) plus(b amount) amount {
	return amount{total: a.total + b.total, last: a.last + b.last, previous: a.previous + b.previous}
}

// The counters of a connection.
const (
	bytesIn = iota
	requests
	bytesOut
	errorCodes
	throttleNanos
	kinds
)

// The counters of a topic.
const (
	written = iota
	read
	directions
)
