package segment

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
)

// testLog is a file, and the owner of its buffer. Each byte follows from its position.
type testLog struct {
	t        *testing.T
	buffer   *Tail
	end      atomic.Int64
	writes   atomic.Int64
	failures atomic.Int64
	errno    atomic.Uintptr // half of each write succeeds

	mu sync.Mutex
	// +checklocks:mu
	file []byte
}

func newLog(t *testing.T, w *TailWriter) *testLog {
	l := &testLog{t: t}
	l.buffer = w.NewBuffer(l, l)
	t.Cleanup(l.buffer.Close)
	return l
}

func newWriter(t *testing.T, limitBytes int64, network bool) *TailWriter {
	w := NewTailWriter(TailOptions{Memory: budget.NewShare("tails", limitBytes), Network: network})
	t.Cleanup(func() {
		w.Stop()
		if used := w.Memory.UsedBytes(); used != 0 {
			t.Errorf("closed buffers hold %d bytes", used)
		}
	})
	return w
}

// inFakeTime starts the pool's timer first, which would otherwise end with the fake clock.
func inFakeTime(t *testing.T, test func(t *testing.T)) {
	bufpool.Get(1).Release()
	synctest.Test(t, test)
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func pattern(from int64, length int) []byte {
	b := make([]byte, length)
	for i := range b {
		b[i] = byte((from + int64(i)) % 251)
	}
	return b
}

func (l *testLog) WriteFailed(*Tail, error) { l.failures.Add(1) }

func (l *testLog) WriteAt(p []byte, at int64) (n int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes.Add(1)
	if at > int64(len(l.file)) {
		l.t.Errorf("a write at %d leaves a hole after %d", at, len(l.file))
		return 0, io.ErrShortWrite
	}
	if errno := l.errno.Load(); errno != 0 {
		p, err = p[:len(p)/2], syscall.Errno(errno)
	}
	l.file = append(l.file[:at], p...)
	return len(p), err
}

func (l *testLog) ReadAt(p []byte, at int64) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.NewReader(l.file).ReadAt(p, at)
}

func (l *testLog) add(length int) bool {
	end := l.end.Load()
	if !l.buffer.Append(pattern(end, length), end, end) {
		return false
	}
	l.end.Add(int64(length))
	return true
}

func (l *testLog) complete() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Equal(l.file, pattern(0, int(l.end.Load())))
}

func (l *testLog) checkLast(length int64) {
	end := l.end.Load()
	from := max(end-length, 0)
	got := make([]byte, end-from)
	_, err := l.buffer.ReadAt(l, got, from)
	if end > 0 && err != nil || !bytes.Equal(got, pattern(from, len(got))) {
		l.t.Errorf("wrong bytes from %d to %d: %v", from, end, err)
	}
}

func TestBytesAreWrittenInTimeAndIdleLogsHoldNothing(t *testing.T) {
	for _, count := range []int{1, 10 * steps} {
		inFakeTime(t, func(t *testing.T) {
			w := newWriter(t, 64<<20, count > 1)
			logs := make([]*testLog, count)
			for i := range logs {
				logs[i] = newLog(t, w)
				for range 50 {
					logs[i].add(100)
				}
			}
			pass(MaxTailAge + MaxTailAge/steps)
			for i, l := range logs {
				if l.end.Load() != 5000 || !l.complete() || l.writes.Load() != 1 {
					t.Fatalf("log %d of %d: %d writes, complete: %v", i, count, l.writes.Load(), l.complete())
				}
			}
			pass(MaxTailAge + MaxTailAge/steps)
			if used := w.Memory.UsedBytes(); used != 0 {
				t.Errorf("%d idle logs hold %d bytes", count, used)
			}
		})
	}
}

func TestManyBytesAreWrittenAtOnce(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		l := newLog(t, newWriter(t, 64<<20, false))
		for range 10 * flushBytes / 1024 {
			l.add(1024)
			synctest.Wait()
		}
		if !l.complete() || l.writes.Load() != 10 {
			t.Errorf("%d writes, complete: %v", l.writes.Load(), l.complete())
		}
	})
}

func TestFullVolumeKeepsBytesUntilTheyAreWritten(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		l := newLog(t, newWriter(t, 64<<20, false))
		l.errno.Store(uintptr(syscall.ENOSPC))
		l.add(1000)
		pass(time.Minute)
		l.checkLast(1000)
		if err := l.buffer.Drain(); !errors.Is(err, ErrTailPostponed) || l.add(1) || l.failures.Load() == 0 {
			t.Fatalf("%v; the log has %d bytes, and heard of %d failures", err, l.end.Load(), l.failures.Load())
		}
		l.errno.Store(0)
		pass(MaxTailAge)
		if !l.complete() || !l.add(1) {
			t.Error("the log did not go on when there was space")
		}
	})
}

func TestOtherFailuresAreFinal(t *testing.T) {
	for errno, network := range map[syscall.Errno]bool{syscall.EIO: false, syscall.ENOSPC: true} {
		inFakeTime(t, func(t *testing.T) {
			l := newLog(t, newWriter(t, 64<<20, network))
			l.errno.Store(uintptr(errno))
			l.add(1000)
			pass(MaxTailAge)
			l.errno.Store(0)
			pass(time.Minute)
			l.checkLast(1000)
			err := l.buffer.Flush()
			if !errors.Is(err, ErrTailFailed) || l.writes.Load() != 1 || l.failures.Load() != 1 {
				t.Errorf("%v: %v after %d writes and %d reports", errno, err, l.writes.Load(), l.failures.Load())
			}
		})
	}
}

func TestFullShareRefusesAppends(t *testing.T) {
	w := newWriter(t, 64<<10, false)
	w.Stop() // as on a frozen volume
	for range 100 {
		newLog(t, w).add(1000)
	}
	if usage := w.Memory.Usage(); usage.UsedBytes != 64<<10 || usage.Waits == 0 {
		t.Errorf("%+v, want the whole share and some waits", usage)
	}
}

func TestShortMemoryIsTakenFromTheOldestLogs(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		w := newWriter(t, 64<<10, false)
		for i := range 1000 {
			if !newLog(t, w).add(1000) {
				t.Fatalf("log %d got no memory", i)
			}
			synctest.Wait()
		}
	})
}

// Several logs exchange their chunks through the pool while they are read.
func TestReadersSeeTheLogWhileChunksChange(t *testing.T) {
	w := newWriter(t, 256<<10, false)
	var all sync.WaitGroup
	for seed := range uint64(4) {
		reads, writes := rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
		l := newLog(t, w)
		var done atomic.Bool
		all.Go(func() {
			for !done.Load() {
				l.checkLast(1 + reads.Int64N(3000))
			}
		})
		all.Go(func() {
			defer done.Store(true)
			for range 3000 {
				if l.add(1+writes.IntN(1000)) && writes.IntN(100) > 0 {
					continue
				}
				if err := l.buffer.Drain(); err != nil {
					t.Error(err)
				}
			}
			if err := l.buffer.Flush(); err != nil || !l.complete() {
				t.Errorf("the file differs from the log: %v", err)
			}
		})
	}
	all.Wait()
}
