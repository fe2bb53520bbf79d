package partition

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/logstore/segment"
)

// idleSegmentPause is the time between two sweeps for idle segments while no more files are opened.
const idleSegmentPause = time.Second

// JanitorTasks are what a Janitor calls, with no lock held. CloseIdle has a goroutine of its own,
// because files go on being opened while another task takes long or waits for a frozen volume.
// So has Checkpoint, which may spread its work over a long time.
type JanitorTasks[P comparable] struct {
	WriteOut   func(P)          // after Sealed
	MakeSpare  func(P)          // after Spare
	Remove     func(dir string) // after Remove
	DiskFull   func()           // after Full
	CloseIdle  func()           // too many files are open
	ManyOpen   func() bool      // whether CloseIdle has left too many sealed segments open
	Reindexed  func()           // an index was rebuilt in memory
	Checkpoint func()
	Retention  func()
	// Each calls WriteOut for several logs, possibly in parallel.
	Each func(all []P, work func(P))

	CheckpointMs     int64 // between two checkpoints
	FirstRetentionMs int64 // from Start to the first look
	RetentionMs      int64 // between two looks
	UpMs             func() int64
}

// Janitor runs the background tasks of a store, for which no request waits. It writes the files of
// sealed segments, makes spares, removes obsolete segments and directories, and starts retention and
// checkpoints in their time. Its methods may be called under an append lock.
type Janitor[P comparable] struct {
	tasks    JanitorTasks[P]
	segments *segment.Env
	wake     chan struct{}
	stop     chan struct{}
	running  sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	toSeal map[P]bool
	// +checklocks:mu
	toSpare []P
	// +checklocks:mu
	toRemove []string

	full atomic.Bool // an append met a full disk
}

// NewJanitor makes the janitor of a store whose segments are in env.
func NewJanitor[P comparable](env *segment.Env, tasks JanitorTasks[P]) *Janitor[P] {
	return &Janitor[P]{
		tasks: tasks, segments: env, toSeal: map[P]bool{},
		wake: make(chan struct{}, 1), stop: make(chan struct{}),
	}
}

// Start begins to work; what was asked for before is done now.
func (j *Janitor[P]) Start() {
	j.running.Go(j.run)
	j.running.Go(j.checkpoints)
	j.running.Go(j.closeFiles)
}

func (j *Janitor[P]) checkpoints() {
	due := time.NewTicker(clock.FromMillis(j.tasks.CheckpointMs))
	defer due.Stop()
	for {
		select {
		case <-j.stop:
			return
		case <-due.C:
			j.tasks.Checkpoint()
			j.Signal()
		}
	}
}

// closeFiles calls CloseIdle when it is asked to, and again after a pause for as long as that closes files: segments that were still
// being written or synced would otherwise stay open once nobody opens more.
//
// A sweep that closes nothing does not prove that nothing is left to close. It skips a partition
// that is locked, for example by the roll that asked for the sweep, and it keeps segments that are
// unsynced, held or recently used. So the sweeps also go on while ManyOpen is true.
func (j *Janitor[P]) closeFiles() {
	var again <-chan time.Time
	for {
		asked := false
		select {
		case <-j.stop:
			return
		case <-j.segments.Cache.Crowded():
			asked = true
		case <-again:
		}
		before := j.segments.Cache.OpenFiles()
		j.tasks.CloseIdle()
		again = nil
		closedSome := j.segments.Cache.OpenFiles() < before
		if asked || closedSome || j.tasks.ManyOpen() {
			again = time.After(idleSegmentPause)
		}
	}
}

// Stop does what was asked for, and returns when that is done. It is called once, after Start.
func (j *Janitor[P]) Stop() {
	close(j.stop)
	j.running.Wait()
}

// Signal wakes the janitor.
func (j *Janitor[P]) Signal() {
	select {
	case j.wake <- struct{}{}:
	default: // pending already
	}
}

// DeleteLater takes over the references to segments that have left their list, and has their files
// removed at dueMs.
func (j *Janitor[P]) DeleteLater(dueMs int64, segments []*segment.Segment) {
	j.segments.Deletions.Add(dueMs, segments)
	j.Signal()
}

// Sealed says that p has segments to write out.
func (j *Janitor[P]) Sealed(p P) {
	j.mu.Lock()
	j.toSeal[p] = true
	j.mu.Unlock()
	j.Signal()
}

// Full says that an append met a full disk.
func (j *Janitor[P]) Full() {
	j.full.Store(true)
	j.Signal()
}

// Spare asks for the file of p's next segment.
func (j *Janitor[P]) Spare(p P) {
	j.mu.Lock()
	j.toSpare = append(j.toSpare, p)
	j.mu.Unlock()
	j.Signal()
}

// Remove has a directory removed.
func (j *Janitor[P]) Remove(dir string) {
	j.mu.Lock()
	j.toRemove = append(j.toRemove, dir)
	j.mu.Unlock()
	j.Signal()
}

func (j *Janitor[P]) run() {
	c := &j.tasks
	retention := time.NewTimer(clock.FromMillis(c.FirstRetentionMs))
	defer retention.Stop()
	expiry := time.NewTimer(time.Hour)
	defer expiry.Stop()
	for {
		select {
		case <-j.stop:
			j.work()
			return
		case <-j.wake:
		case <-j.segments.Cache.Obsolete():
		case <-expiry.C:
		case <-j.segments.Rebuilt():
			c.Reindexed()
		case <-retention.C:
			c.Retention()
			retention.Reset(clock.FromMillis(c.RetentionMs))
		}
		if nextMs := j.work(); nextMs > 0 {
			expiry.Reset(clock.FromMillis(max(nextMs-c.UpMs(), 1)))
		}
	}
}

// work does what does not wait for a time, and says when it has to be called again at the latest (0: not).
func (j *Janitor[P]) work() (nextMs int64) {
	c := &j.tasks
	j.mu.Lock()
	seal, remove, spares := j.toSeal, j.toRemove, j.toSpare
	j.toSeal, j.toRemove, j.toSpare = map[P]bool{}, nil, nil
	j.mu.Unlock()
	if j.full.Swap(false) {
		c.DiskFull()
	}
	for _, p := range spares {
		c.MakeSpare(p)
	}
	c.Each(slices.Collect(maps.Keys(seal)), c.WriteOut)
	nextMs = j.segments.Deletions.ReleaseDue(c.UpMs())
	j.segments.Cache.RemoveObsolete()
	for _, dir := range remove { // after their files are closed: an open one can't be removed in steps
		c.Remove(dir)
	}
	return nextMs
}
