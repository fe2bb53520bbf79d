package commit

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/logstore/internal/policy"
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

// spacing delays rounds as policy.Spacer says, unless a producer waits for its answer. It sleeps on
// a futex, because Go's timers are up to a millisecond late, which is as long as the whole wait.
type spacing struct {
	appends, bytes atomic.Int64
	state          atomic.Uint32
	spacer         policy.Spacer // belongs to the goroutine of the rounds
}

func (s *spacing) appended(bytes int, pipelined bool) {
	s.appends.Add(1)
	s.bytes.Add(int64(bytes))
	if !pipelined && s.state.Swap(urgent) == waiting {
		s.futex(futexWake, 1, nil)
	}
}

// beforeRound returns when the next round may take the waiting logs.
func (s *spacing) beforeRound(clock func() time.Duration) {
	now := clock()
	if wait := s.spacer.Wait(now, s.appends.Load(), s.bytes.Load()); wait > 0 {
		s.sleep(wait)
		now = clock()
	}
	s.state.Store(mayWait)
	s.spacer.Started(now)
}

func (s *spacing) sleep(d time.Duration) {
	if s.state.CompareAndSwap(mayWait, waiting) {
		timeout := unix.NsecToTimespec(int64(d))
		s.futex(futexWait, waiting, &timeout)
	}
}

// futex ignores errors: each of them only ends the wait.
func (s *spacing) futex(op uintptr, value uint32, timeout *unix.Timespec) {
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(&s.state)), op, uintptr(value),
		uintptr(unsafe.Pointer(timeout)), 0, 0)
}
