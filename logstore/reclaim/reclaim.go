package reclaim

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// Queue removes files and directories, large ones in the background and in the order of their coming. Any goroutine that may wait
// for a disk may call it. What can't be removed is logged, and left for the next start.
type Queue struct {
	// Busy says that commits go on, which a removal would delay. It is set before the first removal.
	Busy func() bool

	fs       vfs.FS
	logger   *slog.Logger
	flushing atomic.Int32  // calls of Flush that wait
	owed     time.Duration // rest that was too short to be taken; owner: the goroutine

	mu      sync.Mutex
	jobs    []job     // the goroutine runs while there are any, and works on the first; owner: mu
	drained sync.Cond // no job is left; uses mu
}

// job is a file or a directory.
type job struct {
	path  string
	large []string // its files that are worth steps
	came  time.Time
}

// New makes an empty Queue that is never busy.
func New(fsys vfs.FS, logger *slog.Logger) *Queue {
	q := &Queue{fs: fsys, logger: logger, Busy: func() bool { return false }}
	q.drained.L = &q.mu
	return q
}

// Remove removes a file, or a partition's directory with all that it holds: before it returns, unless a large file is among it.
func (q *Queue) Remove(path string) {
	j := job{path: path, large: q.largeFiles(path), came: time.Now()}
	if len(j.large) == 0 {
		q.remove(j)
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.jobs = append(q.jobs, j); len(q.jobs) == 1 {
		go q.run(j)
	}
}

// Flush removes what waits as fast as it can, and returns when nothing does.
func (q *Queue) Flush() {
	q.flushing.Add(1)
	defer q.flushing.Add(-1)
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.jobs) > 0 {
		q.drained.Wait()
	}
}

// largeFiles passes over what it can't look at: the removal meets the same error, and tells it.
func (q *Queue) largeFiles(path string) (large []string) {
	entry, err := q.fs.Stat(path)
	switch {
	case err != nil:
	case entry.Dir:
		entries, _ := q.fs.List(path)
		for _, e := range entries {
			if !e.Dir {
				large = append(large, q.largeFiles(filepath.Join(path, e.Name))...)
			}
		}
	case !entry.Irregular && entry.SizeBytes > vfs.LargestFolioBytes:
		large = append(large, path)
	}
	return large
}

func (q *Queue) run(j job) {
	for more := true; more; j, more = q.next() {
		q.remove(j)
	}
}

// next drops the job that is done.
func (q *Queue) next() (job, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.jobs = q.jobs[1:]; len(q.jobs) > 0 {
		return q.jobs[0], true
	}
	q.jobs = nil
	q.drained.Broadcast()
	return job{}, false
}

func (q *Queue) remove(j job) {
	for _, name := range j.large {
		if err := q.shrink(name, j.came); err != nil && !errors.Is(err, fs.ErrNotExist) { // else it went with its directory
			q.logger.Warn("deleted file not shrunk, it is removed at once", "file", name, "error", err)
		}
	}
	if err := q.fs.RemoveAll(j.path); err != nil {
		q.logger.Warn("not removed, again at the next start", "path", j.path, "error", err)
	}
}

// shrink cuts a file down to nothing, by aligned pieces of the largest folio.
func (q *Queue) shrink(name string, came time.Time) (err error) {
	f, err := q.fs.OpenFile(name, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if !vfs.Sole(f, name) {
		return nil
	}
	size, err := f.Size()
	for err == nil && size > 0 && q.flushing.Load() == 0 {
		to := (size - 1) / vfs.LargestFolioBytes * vfs.LargestFolioBytes
		if q.Busy() && time.Since(came) < limits.ReclaimPatience && q.hasRoom(filepath.Dir(name)) {
			err = q.cutGently(f, size, to)
		} else {
			err = f.Truncate(to)
		}
		size = to
	}
	return err
}

func (q *Queue) hasRoom(dir string) bool {
	total, usable, err := q.fs.Usage(dir)
	return err == nil && usable > total/limits.ReclaimFreeShare
}

// cutGently cuts one piece off and rests: in small steps if the page cache lets go of all of it, else whole.
func (q *Queue) cutGently(f vfs.File, size, to int64) error {
	step := vfs.LargestFolioBytes
	if vfs.Evict(f, to, to+step) {
		step = limits.ReclaimStepBytes
	}
	for size > to {
		size = (size - 1) / step * step
		began := time.Now()
		if err := f.Truncate(size); err != nil {
			return err
		}
		if q.owed += limits.ReclaimRestFactor * time.Since(began); q.owed >= limits.ReclaimMinRest {
			<-time.After(min(q.owed, limits.ReclaimMaxRest))
			q.owed = 0
		}
	}
	return nil
}
