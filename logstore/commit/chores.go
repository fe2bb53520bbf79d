package commit

import (
	"sync"
	"time"

	"kaas/internal/vfs"
)

// A chore writes the small files of one log: indexes, a snapshot, the leader epochs. No producer
// waits for it, but each of its syncs is a commit of the file system, which appends wait for. So
// chores run in batches that sync in step, and the batches are spread over time.

const (
	// A larger batch needs fewer commits of the file system, but delays the rounds for longer.
	choreBatch     = 16
	lateChoreBatch = 64
	// fileWriters files of a batch are written out at a time.
	fileWriters = 2
	// maxCohortWait bounds the wait for a chore that is blocked, for example by a lock.
	maxCohortWait = 50 * time.Millisecond
)

// Chores calls work for the numbers below n. It leaves the volume to the commits between batches,
// as far as that lets it end within the given time.
func (v *Pipeline) Chores(n int, within time.Duration, work func(i int)) {
	began := v.Clock()
	batch := choreBatch
	for done := 0; done < n; {
		count := min(batch, n-done)
		batchBegan := v.Clock()
		v.cohort.add(count)
		each(count, count, func(i int) {
			defer v.cohort.add(-1)
			work(done + i)
		})
		done += count
		now := v.Clock()
		due := began + within/time.Duration(n)*time.Duration(done)
		batch = choreBatch
		if now > due {
			batch = lateChoreBatch
		}
		rest := min(choreRest(now-batchBegan, v.busyLogs()), due-now)
		if rest > 0 && v.committing() {
			v.rest(rest)
		}
	}
}

// busyLogs is about how many logs are being appended to.
func (v *Pipeline) busyLogs() int {
	syncs := v.meter.estimate().Syncs
	v.mu.Lock()
	defer v.mu.Unlock()
	return syncs + max(len(v.held[0]), len(v.held[1]))
}

// ChoreFS returns the file system for the files of chores.
func (v *Pipeline) ChoreFS() vfs.FS {
	if !v.Split || !v.committing() {
		return v.FS
	}
	return choreFS{v.FS, v}
}

type choreFS struct {
	vfs.FS
	v *Pipeline
}

func (c choreFS) OpenFile(name string, flags vfs.Flag) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flags)
	if err != nil {
		return nil, err
	}
	return &choreFile{File: f, v: c.v}, nil
}

func (c choreFS) SyncDir(name string) error {
	c.v.cohort.wait()
	return c.FS.SyncDir(name)
}

type choreFile struct {
	vfs.File
	v        *Pipeline
	from, to int64 // the last write
}

func (c *choreFile) WriteAt(b []byte, at int64) (int, error) {
	c.from, c.to = at, at+int64(len(b))
	return c.File.WriteAt(b, at)
}

// Datasync writes the bytes first, so that the syncs of a batch have only metadata left.
func (c *choreFile) Datasync() error {
	if err := c.writeInSlices(); err != nil {
		return err
	}
	c.v.cohort.wait()
	return c.File.Datasync()
}

func (c *choreFile) writeInSlices() (err error) {
	c.v.fileWriters <- struct{}{}
	defer func() { <-c.v.fileWriters }()
	sliceBytes := c.v.meter.estimate().SliceBytes()
	for at := c.from; at < c.to && err == nil; at += sliceBytes {
		bytes := min(sliceBytes, c.to-at)
		err = c.v.meter.measure(opTransfer, bytes, func() error { return c.WriteOut(at, at+bytes) })
	}
	return err
}

// cohort is a barrier for the chores that are running.
type cohort struct {
	mu sync.Mutex
	// +checklocks:mu
	running int
	// +checklocks:mu
	waiting int
	// +checklocks:mu
	open chan struct{}
}

func (c *cohort) add(chores int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running += chores
	c.openIfComplete()
}

// wait returns when as many wait as are running, or after maxCohortWait.
func (c *cohort) wait() {
	c.mu.Lock()
	if c.waiting == 0 {
		c.open = make(chan struct{})
	}
	open := c.open
	c.waiting++
	c.openIfComplete()
	c.mu.Unlock()
	select {
	case <-open:
	case <-time.After(maxCohortWait): // it stays counted, which only opens the barrier sooner
	}
}

// +checklocks:c.mu
func (c *cohort) openIfComplete() {
	if c.waiting > 0 && c.waiting >= c.running {
		c.waiting = 0
		close(c.open)
	}
}
