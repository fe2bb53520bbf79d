package logstore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

const (
	// probeAgainMs is how often a log directory is asked while its answers are errors, of which
	// probeFailures in a row count.
	probeAgainMs  = 1_000
	probeFailures = 3
)

// dirProbe asks one directory.
type dirProbe struct {
	fs      vfs.FS
	dir, id string
	upMs    func() int64
	ctx     context.Context
	cancel  context.CancelFunc
	done    chan struct{}
	failed  int // questions in a row that were answered by an error; owner: the goroutine

	sinceMs atomic.Int64          // when the question began that is not answered yet, 0: none
	fault   atomic.Pointer[error] // nil: it answers
}

// newDirProbe is for the directory with a directory.id. upMs is a clock for intervals.
func newDirProbe(fsys vfs.FS, dir, id string, upMs func() int64) *dirProbe {
	p := &dirProbe{fs: fsys, dir: dir, id: id, upMs: upMs, done: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Start asks each intervalMs, and sooner once an answer was an error. changed is called when the directory begins to fail, with why,
// and when it is well again, with nil.
func (p *dirProbe) Start(intervalMs int64, changed func(fault error)) {
	go p.run(intervalMs, changed)
}

// Stop lets no further question begin.
func (p *dirProbe) Stop() { p.cancel() }

// Wait returns when the last question was answered; call Stop first, and Start before.
func (p *dirProbe) Wait() { <-p.done }

// Fault says why the directory can't be used, nil: it answers. It waits for nothing.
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
		err := p.ask()
		p.sinceMs.Store(0)
		p.judge(err, changed)
		pauseMs = intervalMs
		if p.failed > 0 {
			pauseMs = min(intervalMs, probeAgainMs)
		}
		timer.Reset(clock.FromMillis(pauseMs))
	}
}

// judge lets several errors in a row count, and one answer.
func (p *dirProbe) judge(err error, changed func(error)) {
	was := p.fault.Load()
	switch {
	case err == nil:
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

// notTheDisk are errors of the process or of a full volume, which is written to again when there is room.
var notTheDisk = []error{unix.ENOSPC, unix.EDQUOT, unix.EMFILE, unix.ENFILE, unix.ENOMEM, unix.EINTR, unix.EAGAIN}

func (p *dirProbe) ask() error {
	err := p.question()
	for _, other := range notTheDisk {
		if errors.Is(err, other) {
			return nil
		}
	}
	return err
}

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

// question is answered by the disk, not by the page cache. The directory comes first: nothing is made in an empty mount point.
func (p *dirProbe) question() error {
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
	// The same byte at the same place: but for the first time the file system has nothing to note but this block.
	_, err = f.WriteAt([]byte{'\n'}, 0)
	if err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}
