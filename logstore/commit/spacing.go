package commit

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/internal/perloop"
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

// spacing delays rounds as roundMerger and roundSpacer say. It sleeps on futexes, because Go's
// timers are up to a millisecond late, which is as long as the whole wait.
type spacing struct {
	appended perloop.Of[appendCounts]
	state    atomic.Uint32
	expected atomic.Int64  // the total of appends that ends the wait of a merge
	merges   atomic.Uint32 // how often that was reached
	merging  atomic.Bool

	// These belong to the goroutine of the rounds.
	spacer roundSpacer
	merger roundMerger
}

type appendCounts struct{ appends, bytes atomic.Int64 }

// count notes an append before a round can see it.
func (s *spacing) count(loop, bytes int) {
	counts := s.appended.Get(loop)
	counts.bytes.Add(int64(bytes))
	counts.appends.Add(1)
}

// totals adds up the counts of all loops.
func (s *spacing) totals() (appends, bytes int64) {
	for counts := range s.appended.All() {
		appends += counts.appends.Load()
		bytes += counts.bytes.Load()
	}
	return appends, bytes
}

func (s *spacing) appends() int64 {
	appends, _ := s.totals()
	return appends
}

// wake ends a wait for that append, once its log is queued. It writes only if it changes something.
func (s *spacing) wake(pipelined bool) {
	if total := s.expected.Load(); total != 0 && s.appends() >= total && s.expected.CompareAndSwap(total, 0) {
		s.merges.Add(1)
		futex(&s.merges, futexWake, 1, nil)
	}
	if !pipelined && s.state.Load() != urgent && s.state.Swap(urgent) == waiting {
		futex(&s.state, futexWake, 1, nil)
	}
}

// beforeRound returns when the next round may take the waiting logs.
func (s *spacing) beforeRound(clock func() time.Duration) {
	now := clock()
	inTime := false
	appends, bytes := s.totals()
	if timeout, total := s.merger.Wait(now, appends); timeout > 0 {
		inTime = s.awaitAppends(total, timeout)
		now = clock()
		appends, bytes = s.totals()
	}
	if wait := s.spacer.Wait(now, appends, bytes); wait > 0 {
		s.sleep(wait)
		now = clock()
		appends = s.appends()
	}
	s.state.Store(mayWait)
	s.spacer.Started(now)
	s.merger.Started(appends, inTime)
	s.merging.Store(s.merger.Merging())
}

// beforeAnswers is called when a block of the journal is durable.
func (s *spacing) beforeAnswers(now time.Duration, bytes int64, estimate Estimate) {
	s.merger.Answered(now, s.appends(), bytes, estimate)
}

// awaitAppends reports whether the appends reached a total in time.
func (s *spacing) awaitAppends(total int64, d time.Duration) bool {
	merges := s.merges.Load()
	s.expected.Store(total)
	defer s.expected.Store(0)
	timeout := unix.NsecToTimespec(int64(d))
	if s.appends() < total && futex(&s.merges, futexWait, merges, &timeout) {
		return false
	}
	return s.appends() >= total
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
