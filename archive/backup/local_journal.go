package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// FlushFunc writes the records that this process has buffered for a partition to its active segment.
// It reports whether the files in logDir then have all records that were acknowledged before the call.
type FlushFunc func(logDir, topic string, index int32) bool

// localJournal supplies the acknowledged records that the active segments of a log directory on a
// local volume lack. A broker writes small batches to its commit journal first, and to their
// segments up to a second later. A full volume or a kill extends that time without bound.
//
// The journal is read only for a log that this process cannot flush. Only the entries beyond the end
// of their file are kept, which is about as much as the broker has buffered.
type localJournal struct {
	fs       vfs.FS
	dir      string
	flush    FlushFunc // may be nil
	follower journal.Follower
	used     atomic.Bool // the follower may have entries

	mu sync.Mutex
	// +checklocks:mu
	polled bool // since the last call of expire
	// +checklocks:mu
	pollErr error
}

func newLocalJournal(fsys vfs.FS, dir string, flush FlushFunc) *localJournal {
	j := &localJournal{fs: fsys, dir: dir, flush: flush}
	j.follower.Written = func(topic string, index int32, baseOffset int64) int64 {
		partitionDir := filepath.Join(dir, layout.PartitionDir(topic, index))
		return j.writtenBytes(layout.SegmentFile(partitionDir, baseOffset, layout.LogSuffix))
	}
	return j
}

// writtenBytes returns the position in a segment below which the journal's entries are not needed.
func (j *localJournal) writtenBytes(path string) int64 {
	info, err := j.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) { // deleted, or synced and then moved
		return math.MaxInt64
	}
	if err != nil { // keeping all entries is safe, and the read of the log reports a lasting error
		return 0
	}
	return info.SizeBytes
}

// expire begins a step of a cut.
func (j *localJournal) expire() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.polled = false
}

// update makes the records of a log readable that were acknowledged before the last call of expire.
// It may be called on nil.
func (j *localJournal) update(p *place) error {
	if j == nil {
		return nil
	}
	name := filepath.Base(p.path)
	if _, stray := layout.ParseStrayDir(name); stray { // it was synced before it was set aside
		return nil
	}
	topic, _, _ := layout.ParsePartitionDir(name)
	if j.flush != nil && j.flush(j.dir, topic, p.index) {
		j.follower.Drop(p.topicID, p.index, math.MaxInt64, 0)
		return nil
	}
	return j.poll()
}

func (j *localJournal) poll() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.polled {
		j.polled = true
		j.used.Store(true)
		j.pollErr = pollJournal(&j.follower, j.dir, j.open)
	}
	return j.pollErr
}

// open reads through the page cache, which the broker's direct writes invalidate. A poll between two
// commits then needs no disk access, and a cut is found only if its last pass is short.
func (j *localJournal) open(path string) (vfs.File, error) {
	f, err := j.fs.OpenFile(path, vfs.ReadOnly)
	if err == nil {
		// The next commit would wait for a read-ahead of the pages that it overwrites.
		_ = unix.Fadvise(f.FD(), 0, 0, unix.FADV_RANDOM) // only advice
	}
	return f, err
}

// overlay adds the journal's records to an open segment. It may be called on nil.
func (j *localJournal) overlay(f vfs.File, p *place, baseOffset int64) vfs.File {
	if j == nil {
		return f
	}
	return j.follower.Overlay(f, p.topicID, p.index, baseOffset)
}

// dropWritten frees the entries of a log that have reached its files. It may be called on nil.
func (j *localJournal) dropWritten(p *place, active *openSegment) {
	if j != nil && j.used.Load() {
		j.follower.Drop(p.topicID, p.index, active.Base, j.writtenBytes(active.path))
	}
}

// pollJournal reads the new blocks of a log directory's journal.
func pollJournal(f *journal.Follower, dir string, open func(path string) (vfs.File, error)) error {
	err := f.Poll(func(name string) (vfs.File, error) { return open(filepath.Join(dir, name)) })
	if err != nil {
		return fmt.Errorf("the commit journal of %s: %w", dir, whileReading(err))
	}
	return nil
}
