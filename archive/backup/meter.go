package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/text"
)

// backupProgressInterval is the time between two lines of progress.
const backupProgressInterval = 5 * time.Second

// meter counts copied bytes, throttles them and reports progress.
type meter struct {
	out            io.Writer
	bytesPerSecond int64
	totalBytes     int64 // 0: unknown

	mu sync.Mutex
	// +checklocks:mu
	copiedBytes int64
	// +checklocks:mu
	due time.Time // when the bytes so far are within the rate
	// +checklocks:mu
	reported time.Time
}

func newMeter(o Options) *meter {
	return &meter{out: o.Progress, bytesPerSecond: o.BytesPerSecond, reported: time.Now()}
}

func (m *meter) add(ctx context.Context, n int) error {
	m.mu.Lock()
	now := time.Now()
	m.copiedBytes += int64(n)
	if m.due.Before(now) {
		m.due = now
	}
	if m.bytesPerSecond > 0 {
		m.due = m.due.Add(time.Duration(float64(n) / float64(m.bytesPerSecond) * float64(time.Second)))
	}
	if now.Sub(m.reported) >= backupProgressInterval {
		m.reported = now
		line := text.SizeUpToMiB(m.copiedBytes)
		if m.totalBytes > 0 {
			line += " of " + text.SizeUpToMiB(m.totalBytes)
		}
		fmt.Fprintln(m.out, line, "done")
	}
	wait := m.due.Sub(now)
	m.mu.Unlock()
	return pause(ctx, wait)
}

func (m *meter) copied() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.copiedBytes
}

func pause(ctx context.Context, d time.Duration) error {
	clock.Sleep(ctx, d)
	return context.Cause(ctx)
}

// each calls do for the items on up to n goroutines, and stops at the first error or panic.
func each[T any](items []T, n int, do func(T) error) error {
	var next atomic.Int64
	var first atomic.Pointer[error]
	work := func() {
		for i := next.Add(1) - 1; i < int64(len(items)) && first.Load() == nil; i = next.Add(1) - 1 {
			if err := contain.Archiver.Run(nil, func() error { return do(items[i]) }); err != nil {
				first.CompareAndSwap(nil, &err)
			}
		}
	}
	var workers sync.WaitGroup
	for range min(n, len(items)) - 1 {
		workers.Go(work)
	}
	work()
	workers.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// transient marks an error that a running broker can cause for a moment.
type transient struct{ error }

func (t transient) Unwrap() error { return t.error }

func isTransient(err error) bool {
	_, ok := errors.AsType[transient](err)
	return ok
}
