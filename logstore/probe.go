package logstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// A probe checks at intervals that a log directory is there and takes writes. So /readyz reports a
// volume that has failed, was detached or has become read-only while nobody wrote to it. A failed
// probe takes no partition offline. docs/dev/storage.md has the rules.

const (
	// probeRetryMs is the interval after a failed check. After probeFailures of those in a row, the
	// directory counts as failing.
	probeRetryMs  = 1_000
	probeFailures = 3
)

// dirProbe checks one log directory. Its goroutine runs one check at a time, so a disk that hangs
// blocks one thread.
type dirProbe struct {
	fs      vfs.FS
	dir, id string
	upMs    func() int64
	ctx     context.Context
	cancel  context.CancelFunc
	done    chan struct{}
	failed  int // consecutive failed checks; belongs to the goroutine

	sinceMs atomic.Int64          // when the running check began, or 0
	fault   atomic.Pointer[error] // nil while the directory works
}

// newDirProbe returns a probe for the directory with a directory.id. upMs is a monotonic clock.
func newDirProbe(fsys vfs.FS, dir, id string, upMs func() int64) *dirProbe {
	p := &dirProbe{fs: fsys, dir: dir, id: id, upMs: upMs, done: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Start begins the checks. changed gets the error when the directory begins to fail, and nil when
// it has recovered.
func (p *dirProbe) Start(intervalMs int64, changed func(fault error)) {
	go p.run(intervalMs, changed)
}

// Stop lets no further check begin.
func (p *dirProbe) Stop() { p.cancel() }

// Wait returns when the last check has ended. Call it after Start and Stop.
func (p *dirProbe) Wait() { <-p.done }

// Fault returns why the directory cannot be used, or nil. It does not block.
func (p *dirProbe) Fault() error {
	if since := p.sinceMs.Load(); since != 0 && p.upMs()-since >= limits.CommitStalledMs {
		return fmt.Errorf("%s: the disk does not answer", p.dir)
	}
	if f := p.fault.Load(); f != nil {
		return fmt.Errorf("%s: %w", p.dir, *f)
	}
	return nil
}

func (p *dirProbe) run(intervalMs int64, changed func(error)) {
	defer close(p.done)
	pauseMs := intervalMs
	timer := time.NewTimer(clock.FromMillis(pauseMs))
	defer timer.Stop()
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-timer.C:
		}
		p.sinceMs.Store(max(p.upMs(), 1))
		err := p.check()
		p.sinceMs.Store(0)
		p.record(err, changed)
		pauseMs = intervalMs
		if p.failed > 0 {
			pauseMs = min(intervalMs, probeRetryMs)
		}
		timer.Reset(clock.FromMillis(pauseMs))
	}
}

// record notes the result of a check. One success ends a fault.
func (p *dirProbe) record(err error, changed func(error)) {
	was := p.fault.Load()
	switch {
	case err == nil || slices.ContainsFunc(notDiskErrors, func(e error) bool { return errors.Is(err, e) }):
		p.failed = 0
		if was != nil {
			p.fault.Store(nil)
			changed(nil)
		}
	case p.failed+1 < probeFailures:
		p.failed++
	default:
		p.fault.Store(&err)
		if was == nil {
			changed(err)
		}
	}
}

// notDiskErrors are errors of the process or of a full volume. They count as a success.
var notDiskErrors = []error{unix.ENOSPC, unix.EDQUOT, unix.EMFILE, unix.ENFILE, unix.ENOMEM, unix.EINTR, unix.EAGAIN}

func (p *dirProbe) checkIdentity() error {
	switch m, found, err := checkpoint.ReadMeta(p.fs, p.dir); {
	case err != nil:
		return err
	case !found:
		return fmt.Errorf("%s is gone: the volume is not mounted any more, or the directory was removed", checkpoint.MetaName)
	case m.DirectoryID != p.id:
		return fmt.Errorf("another volume is mounted in its place: its directory.id is %s, it was %s", m.DirectoryID, p.id)
	}
	return nil
}

// check writes and syncs a byte. It reads the identity first, so that it creates no file in an
// empty mount point.
func (p *dirProbe) check() error {
	if err := p.checkIdentity(); err != nil {
		return err
	}
	name := filepath.Join(p.dir, layout.ProbeName)
	f, err := p.fs.OpenFile(name, vfs.Create)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	if size == 0 { // the file is new, perhaps because the volume was unmounted after the check
		if err := p.checkIdentity(); err != nil {
			return errors.Join(err, f.Close(), p.fs.Remove(name))
		}
	}
	// Overwriting the same byte changes no metadata, so the sync costs one block.
	_, err = f.WriteAt([]byte{'\n'}, 0)
	if err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}

// dirProbes are the probes of a store. All calls of Begin must precede those of the other methods.
type dirProbes struct{ all []*dirProbe }

// Begin starts a probe for a directory, unless intervalMs is negative.
func (s *dirProbes) Begin(fsys vfs.FS, logger *slog.Logger, dir, id string, upMs func() int64, intervalMs int64) {
	if intervalMs < 0 {
		return
	}
	p := newDirProbe(fsys, dir, id, upMs)
	s.all = append(s.all, p)
	p.Start(intervalMs, func(fault error) {
		if fault != nil {
			logger.Error("log directory is failing; its partitions are served as far as possible", "dir", dir, "error", fault)
		} else {
			logger.Info("log directory has recovered", "dir", dir)
		}
	})
}

// Stop lets no further check begin.
func (s *dirProbes) Stop() {
	for _, p := range s.all {
		p.Stop()
	}
}

// Wait follows Stop, and returns when the last checks have ended. A disk that hangs blocks it.
func (s *dirProbes) Wait() {
	for _, p := range s.all {
		p.Wait()
	}
}

// Faults returns the fault of each directory that has one. It does not block.
func (s *dirProbes) Faults() (faults []error) {
	for _, p := range s.all {
		if fault := p.Fault(); fault != nil {
			faults = append(faults, fault)
		}
	}
	return faults
}
