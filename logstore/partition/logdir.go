package partition

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/volume"
)

// A write to a frozen volume blocks until the thaw, cannot be interrupted, and holds its log's
// append lock. With several volumes, nothing that they have in common may wait for such a write or
// lock (docs/dev/storage.md).
const (
	// MaxBlockingAppends is how many appends may be in progress in one log directory outside the
	// event loops. Each may hold a thread.
	MaxBlockingAppends = 32
	// OtherVolumesPatience is how long requests wait for a blocked volume if there are others.
	OtherVolumesPatience = time.Second
)

// LogDir is an element of log.dirs as its logs see it.
type LogDir struct {
	*volume.Dir
	Commits  *commit.Pipeline
	OnCephFS bool
	// PollsWriteBack says that File.WriteOut works, and so can report a failed write-back.
	PollsWriteBack bool

	env        *Env
	earlyAcks  earlyAcks
	appends    chan struct{} // one element for each blocking append in progress
	progressMs atomic.Int64  // when one of them last began or returned

	mu sync.Mutex
	// late are the waiters that found their log locked. A log has a goroutine while it has an entry.
	// +checklocks:mu
	late map[*Log][]*commit.Waiter
}

// NewLogDir returns the directory d with its commit pipeline.
func NewLogDir(env *Env, d *volume.Dir, commits *commit.Pipeline) *LogDir {
	return &LogDir{
		Dir:     d,
		Commits: commits,
		env:     env,
		appends: make(chan struct{}, MaxBlockingAppends),
		late:    map[*Log][]*commit.Waiter{},
	}
}

// Pin is vfs.Pin on CephFS. Other network volumes revalidate their caches as they walk a path.
func (d *LogDir) Pin(path string) (unpin func()) {
	if !d.OnCephFS {
		return func() {}
	}
	return vfs.Pin(path)
}

// EnterAppend waits until fewer than MaxBlockingAppends are in progress. It returns ErrStalled once
// none of them has begun or returned for the patience. After a success, call LeaveAppend.
func (d *LogDir) EnterAppend() error {
	for {
		select {
		case d.appends <- struct{}{}:
			d.progressMs.Store(d.env.UpMs())
			return nil
		default:
		}
		left := d.patience() - clock.FromMillis(d.env.UpMs()-d.progressMs.Load())
		if left <= 0 {
			return fmt.Errorf("%w: %d writes to %s do not return; is its volume frozen?",
				ErrStalled, MaxBlockingAppends, d.Path)
		}
		select {
		case d.appends <- struct{}{}:
			d.progressMs.Store(d.env.UpMs())
			return nil
		case <-time.After(left):
		}
	}
}

// LeaveAppend ends what EnterAppend began.
func (d *LogDir) LeaveAppend() {
	d.progressMs.Store(d.env.UpMs())
	<-d.appends
}

// BlockingAppends counts the appends between EnterAppend and LeaveAppend.
func (d *LogDir) BlockingAppends() int { return len(d.appends) }

// patience is how long requests wait for the volume.
func (d *LogDir) patience() time.Duration {
	if d.env.Segments.SeveralVolumes() {
		return OtherVolumesPatience
	}
	return limits.CommitStalledMs * time.Millisecond
}

// addWaiterLater leaves it to a goroutine to wait for the append lock of l.
func (d *LogDir) addWaiterLater(l *Log, w *commit.Waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	waiters, running := d.late[l]
	d.late[l] = append(waiters, w)
	if !running {
		go d.addLateWaiters(l)
	}
}

func (d *LogDir) addLateWaiters(l *Log) {
	for {
		d.mu.Lock()
		waiters := d.late[l]
		if len(waiters) == 0 {
			delete(d.late, l)
			d.mu.Unlock()
			return
		}
		d.late[l] = nil
		d.mu.Unlock()
		for _, w := range waiters {
			l.mu.Lock()
			l.addWaiterAndUnlock(w)
		}
	}
}
