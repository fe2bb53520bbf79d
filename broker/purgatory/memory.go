package purgatory

import (
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/clock"
)

const (
	// RequestBytes is the memory of a parked request without its partitions: the operation, the
	// codec.Request and the slot for its response.
	RequestBytes = 1 << 10
	// narrowRequestBytes is the largest request that may use the last of the memory.
	narrowRequestBytes = 32 << 10

	// Requests that cannot be parked are paced to one per unparkedRequestTime, plus
	// unparkedPartitionTime for each partition. That is about ten times their CPU time.
	unparkedRequestTime   = 100 * time.Microsecond
	unparkedPartitionTime = 4 * time.Microsecond
	// MinPause is the shortest pause, unless the request would have waited less.
	MinPause = 100 * time.Millisecond
	maxPause = 5 * time.Second
)

// Memory bounds parked requests to a quarter of the minimum memory for requests, plus a loan. They
// may wait for weeks, so nothing ever waits for their memory, and they borrow only what the broker's
// long-lived state could have taken.
//
// A request that does not fit is answered at once with what there is. Its connection is then not
// read for a part of the time that it would have waited. So the client does not spin, and its next
// request waits in the socket.
type Memory struct {
	// Requests is the broker's memory for requests, to which the parked ones are charged.
	Requests *budget.Share

	usedBytes atomic.Int64
	// pacedUntil is the monotonic time up to which pauses have been given out.
	pacedUntil atomic.Int64
}

// Take charges a request that is about to park. It returns false if the request does not fit.
func (m *Memory) Take(bytes int64) bool {
	wanted := m.usedBytes.Add(bytes)
	if bytes > narrowRequestBytes {
		wanted += m.Requests.MinimumBytes() / 16
	}
	if own := m.Requests.MinimumBytes() / 4; wanted > own && wanted > own+m.loanBytes() {
		m.usedBytes.Add(-bytes)
		return false
	}
	m.Requests.Take(bytes)
	return true
}

// loanBytes leaves half of what Requests can borrow to frames.
func (m *Memory) loanBytes() int64 {
	return min(m.Requests.SpareStateBytes(), (m.Requests.LimitBytes()-m.Requests.MinimumBytes())/2)
}

// Release undoes Take. bytes is 0 for a request that has never parked.
func (m *Memory) Release(bytes int64) {
	if bytes > 0 {
		m.usedBytes.Add(-bytes)
		m.Requests.Release(bytes)
	}
}

// Pause counts a request that did not fit, and returns for how long its connection must be muted.
func (m *Memory) Pause(partitions int, maxWait time.Duration) time.Duration {
	m.Requests.CountEvictions(1)
	now := clock.MonotonicNanos(time.Now())
	pause := time.Duration(max(m.pacedUntil.Load()-now, 0))
	pause += unparkedRequestTime + time.Duration(partitions)*unparkedPartitionTime
	pause = min(pause, maxPause)
	m.pacedUntil.Store(now + int64(pause)) // a lost update only shortens a pause
	return min(max(pause, MinPause), maxWait)
}
