package compaction

import (
	"time"

	"golang.org/x/sys/unix"
)

const (
	// yieldInterval is how long a cleaner computes before it yields the CPU. It is shorter than an
	// acknowledgement takes, and much longer than sched_yield (1 µs).
	yieldInterval = 100 * time.Microsecond
	// yieldCheckBytes is the work between two reads of the clock, about 10 µs.
	yieldCheckBytes = 16 << 10
	// recordWorkBytes stands for the work on a record that does not depend on its length, in bytes.
	recordWorkBytes = 256
)

// yielder calls sched_yield regularly during a round. A thread that wakes up behind a computing one
// gets the CPU only at the scheduler's next tick, up to 4 ms later, even if another CPU is idle.
// That would delay acknowledgements. Yielding costs next to nothing if no thread waits.
//
// A lower priority would not work: a starved thread keeps its P, and the next garbage collection
// would make the whole process wait for it.
type yielder struct {
	bytes int // worked on since the clock was read
	began time.Time
	now   func() time.Time // replaces the system's in tests
	offer func()           // replaces the system's in tests
}

// worked counts processed bytes, and yields if that is due.
func (t *yielder) worked(bytes int) {
	// A small record costs as much as its map entry.
	if t.bytes += bytes + recordWorkBytes; t.bytes < yieldCheckBytes {
		return
	}
	t.bytes = 0
	now := t.clock()
	if now.Sub(t.began) < yieldInterval {
		return
	}
	if t.offer != nil {
		t.offer()
	} else {
		// This is not RawSyscall, so that the runtime can take the P back meanwhile. It cannot
		// fail.
		_, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0)
	}
	t.began = t.clock()
}

func (t *yielder) clock() time.Time {
	if t.now != nil {
		return t.now()
	}
	return time.Now()
}
