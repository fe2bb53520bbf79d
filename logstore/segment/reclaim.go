package segment

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/vfs"
)

// A Reclaimer frees the space of deleted logs without delaying commits.
//
// Unlinking a large file is one long operation of the file system, and of a disk that discards freed
// blocks. Each commit waits behind it. So a large file is truncated in steps, with pauses while
// commits go on. There are no pauses on a volume that is nearly full, for a file that has waited for
// reclaimPatience, or after Hurry. docs/dev/storage.md has the reasons.
//
// Truncation destroys bytes that an unlink would leave to other users of the file. Therefore:
//
//   - A file is truncated only when its new name is durable. Under the old name, a start would take
//     it for a torn log and drop the segments behind it.
//   - A file is truncated only if nobody else has it (vfs.Sole), such as a reader, or a backup by a
//     hard link, a descriptor or a symbolic link. All others are unlinked whole.
//   - No truncation splits a folio of the page cache. That would fill the rest of the folio with
//     zeros, while a consumer's socket may still refer to it after a sendfile.
//
// The files have been renamed already, so a start removes what a crash leaves of them. Each log
// directory that has work has one goroutine. Reclaimer.mu is a leaf.

const (
	// reclaimStepBytes: beside commits a deleted file shrinks by so much at a time, because a disk that discards what is freed answers
	// nothing else meanwhile. It takes about as long as a commit. A rest of reclaimRestFactor times as long follows, of
	// reclaimMaxRest at most; shorter ones than reclaimMinRest are saved up.
	reclaimStepBytes  = 256 << 10
	reclaimRestFactor = 3
	reclaimMinRest    = 500 * time.Microsecond
	reclaimMaxRest    = 20 * time.Millisecond
	// reclaimPatience is how long a deleted file may wait for the rests, the default of log.retention.check.interval.ms. There are
	// none where less than one in reclaimFreeShare bytes of the volume is free.
	reclaimPatience  = 5 * time.Minute
	reclaimFreeShare = 5
)

// Reclaimer removes files and directories, large ones in the background and in the order of their coming. Any goroutine that may wait
// for a disk may call it. What can't be removed is logged, and left for the next start.
type Reclaimer struct {
	// Busy says that commits go on, which a removal would delay. It is set before the first removal.
	Busy func() bool

	fs     vfs.FS
	logger *slog.Logger
	shared bool // see Share

	mu sync.Mutex
	// +checklocks:mu
	lanes map[string]*lane // by log directory, of those that have work
}

// lane is the work of one log directory, with a goroutine of its own: a volume that is full waits for none that rests or hangs.
type lane struct {
	*Reclaimer
	logDir string
	jobs   []job         // that wait; owner: Reclaimer.mu
	hurry  atomic.Bool   // files are unlinked whole
	owed   time.Duration // rest that was too short to be taken; owner: the goroutine
	done   chan struct{} // closed when it is out of work, and of Reclaimer.lanes
}

// job is a file or a directory.
type job struct {
	path  string
	large []string // its files that are worth steps
	came  time.Time
}

// NewReclaimer makes an empty Reclaimer that is never busy.
func NewReclaimer(fsys vfs.FS, logger *slog.Logger) *Reclaimer {
	return &Reclaimer{fs: fsys, logger: logger, lanes: map[string]*lane{}, Busy: func() bool { return false }}
}

// Share makes the queue use fsys and remove every file whole. On a shared volume another broker may link a file at any moment,
// also after a look at its link count, and a truncation would cut that broker's log. It is called before the first removal.
func (q *Reclaimer) Share(fsys vfs.FS) { q.fs, q.shared = fsys, true }

// Remove removes a partition's directory with all that it holds, or one of its files: before it returns, unless a file is large.
func (q *Reclaimer) Remove(path string) {
	large := q.largeFiles(path)
	if len(large) == 0 {
		q.RemoveNow(path)
		return
	}
	logDir := filepath.Dir(filepath.Dir(large[0]))
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.lanes[logDir]
	if l == nil {
		l = &lane{Reclaimer: q, logDir: logDir, done: make(chan struct{})}
		q.lanes[logDir] = l
		go l.run()
	}
	l.jobs = append(l.jobs, job{path, large, time.Now()})
}

// RemoveNow is Remove without steps.
func (q *Reclaimer) RemoveNow(path string) {
	if err := q.fs.RemoveAll(path); err != nil {
		q.logger.Warn("cannot remove a deleted file; retrying at the next start", "path", path, "error", err)
	}
}

// Hurry has what waits removed without steps, and does not wait for it.
func (q *Reclaimer) Hurry() { q.hurried("") }

// Flush is Hurry, and returns when all is gone or ctx has ended.
func (q *Reclaimer) Flush(ctx context.Context) {
	for _, l := range q.hurried("") {
		select {
		case <-l.done:
		case <-ctx.Done():
		}
	}
}

// FlushDir is Flush of one log directory.
func (q *Reclaimer) FlushDir(logDir string) {
	for _, l := range q.hurried(filepath.Clean(logDir)) {
		<-l.done
	}
}

// hurried tells the lane of a log directory to hurry, of "" all, and returns them.
func (q *Reclaimer) hurried(logDir string) (lanes []*lane) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.lanes {
		if logDir == "" || logDir == l.logDir {
			l.hurry.Store(true)
			lanes = append(lanes, l)
		}
	}
	return lanes
}

// largeFiles passes over what it can't look at: the removal meets the same error, and tells it.
func (q *Reclaimer) largeFiles(path string) (large []string) {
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

func (l *lane) run() {
	defer close(l.done)
	for j, ok := l.next(); ok; j, ok = l.next() {
		if l.shared {
			j.large = nil
		}
		for _, name := range j.large {
			if err := l.shrink(name, j.came); err != nil && !errors.Is(err, fs.ErrNotExist) { // else it went with its directory
				l.logger.Warn("cannot shrink a deleted file gradually; removing it at once", "file", name, "error", err)
			}
		}
		l.RemoveNow(j.path)
	}
}

// next takes a job, or ends the lane.
func (l *lane) next() (j job, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.jobs) == 0 {
		delete(l.lanes, l.logDir)
		return j, false
	}
	j, l.jobs = l.jobs[0], l.jobs[1:]
	return j, true
}

// shrink cuts a file down to nothing, by aligned pieces of the largest folio.
func (l *lane) shrink(name string, came time.Time) (err error) {
	f, err := l.fs.OpenFile(name, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if l.hurry.Load() || !vfs.Sole(f, name) {
		return nil
	}
	if err := l.fs.SyncDir(filepath.Dir(name)); err != nil {
		return err
	}
	size, err := f.Size()
	for err == nil && size > 0 && !l.hurry.Load() {
		to := (size - 1) / vfs.LargestFolioBytes * vfs.LargestFolioBytes
		if l.Busy() && time.Since(came) < reclaimPatience && l.hasRoom() {
			err = l.cutGently(f, size, to)
		} else {
			err = f.Truncate(to)
		}
		size = to
	}
	return err
}

func (l *lane) hasRoom() bool {
	total, usable, err := l.fs.Usage(l.logDir)
	return err == nil && usable > total/reclaimFreeShare
}

// cutGently cuts one piece off and rests: in small steps if the page cache can drop all of it, else whole.
func (l *lane) cutGently(f vfs.File, size, to int64) error {
	step := vfs.LargestFolioBytes
	if vfs.Evict(f, to, to+step) {
		step = reclaimStepBytes
	}
	for size > to && !l.hurry.Load() {
		size = (size - 1) / step * step
		began := time.Now()
		if err := f.Truncate(size); err != nil {
			return err
		}
		if l.owed += reclaimRestFactor * time.Since(began); l.owed >= reclaimMinRest {
			time.Sleep(min(l.owed, reclaimMaxRest))
			l.owed = 0
		}
	}
	return nil
}
