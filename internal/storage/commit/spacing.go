package commit

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/internal/storage/policy"
)

// The states of spacing.state.
const (
	mayWait uint32 = iota
	waiting
	urgent // a producer waits for the next round
)

// The operations of futex(2), with FUTEX_PRIVATE_FLAG.
const (
	futexWait = 128
	futexWake = 129
)

// spacing delays rounds as policy.Merger and policy.Spacer say. It sleeps on futexes, because Go's
// timers are up to a millisecond late, which is as long as the whole wait.
type spacing struct {
	appends, bytes atomic.Int64
	state          atomic.Uint32
	expected       atomic.Int64  // the value of appends that ends the wait of a merge
	merges         atomic.Uint32 // how often that was reached
	merging        atomic.Bool

	// These belong to the goroutine of the rounds.
	spacer policy.Spacer
	merger policy.Merger
}

// count notes an append before a round can see it, and returns the total.
func (s *spacing) count(bytes int) int64 {
	s.bytes.Add(int64(bytes))
	return s.appends.Add(1)
}

// wake ends a wait for that append, once its log is queued.
func (s *spacing) wake(total int64, pipelined bool) {
	if total == s.expected.Load() {
		s.merges.Add(1)
		futex(&s.merges, futexWake, 1, nil)
	}
	if !pipelined && s.state.Swap(urgent) == waiting {
		futex(&s.state, futexWake, 1, nil)
	}
}

// beforeRound returns when the next round may take the waiting logs.
func (s *spacing) beforeRound(clock func() time.Duration) {
	now := clock()
	inTime := false
	if timeout, total := s.merger.Wait(now, s.appends.Load()); timeout > 0 {
		inTime = s.awaitAppends(total, timeout)
		now = clock()
	}
	if wait := s.spacer.Wait(now, s.appends.Load(), s.bytes.Load()); wait > 0 {
		s.sleep(wait)
		now = clock()
	}
	s.state.Store(mayWait)
	s.spacer.Started(now)
	s.merger.Started(s.appends.Load(), inTime)
	s.merging.Store(s.merger.Merging())
}

// beforeAnswers is called when a block of the journal is durable.
func (s *spacing) beforeAnswers(now time.Duration, bytes int64, estimate policy.Estimate) {
	s.merger.Answered(now, s.appends.Load(), bytes, estimate)
}

// awaitAppends reports whether the appends reached a total in time.
func (s *spacing) awaitAppends(total int64, d time.Duration) bool {
	merges := s.merges.Load()
	s.expected.Store(total)
	defer s.expected.Store(0)
	timeout := unix.NsecToTimespec(int64(d))
	if s.appends.Load() < total && futex(&s.merges, futexWait, merges, &timeout) {
		return false
	}
	return s.appends.Load() >= total
}

// sleep ends early if a producer waits for its answer.
func (s *spacing) sleep(d time.Duration) {
	if s.state.CompareAndSwap(mayWait, waiting) {
		timeout := unix.NsecToTimespec(int64(d))
		futex(&s.state, futexWait, waiting, &timeout)
	}
}

// futex ignores the other errors: each of them only ends the wait.
func futex(word *atomic.Uint32, op uintptr, value uint32, timeout *unix.Timespec) (timedOut bool) {
	_, _, errno := unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(word)), op, uintptr(value),
		uintptr(unsafe.Pointer(timeout)), 0, 0)
	return errno == unix.ETIMEDOUT
}
