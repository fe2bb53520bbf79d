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

// idleSegmentPause is the time until that is done again if no more files are opened.
const idleSegmentPause = time.Second

// Chores are the works, done on the janitor's goroutine with no lock held. LetGo has a goroutine of its own, because
// files go on being opened while another chore takes long or waits for a frozen volume.
type Chores[P comparable] struct {
	WriteOut  func(P)          // after Sealed
	MakeSpare func(P)          // after Spare
	Remove    func(dir string) // after Remove
	DiskFull  func()           // after Full
	LetGo     func()           // too many files are open
	ManyOpen  func() bool      // whether LetGo has left too many sealed segments open
	Reindexed func()           // an index was rebuilt in memory
	Retention func()
	// Checkpoint has a goroutine of its own too, so it may spread its work over a long time.
	Checkpoint func()
	// Each calls WriteOut for several logs, possibly in parallel.
	Each func(all []P, work func(P))

	CheckpointMs     int64 // between two checkpoints
	FirstRetentionMs int64 // from Start to the first look
	RetentionMs      int64 // between two looks
	UpMs             func() int64
}

// Janitor does the chores. Make one with New.
type Janitor[P comparable] struct {
	chores   Chores[P]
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

	// Doomed are segments that were taken out of their list, see Doom.
	Doomed segment.Doomed
}

// NewJanitor makes the janitor of a store whose segments are in env.
func NewJanitor[P comparable](env *segment.Env, chores Chores[P]) *Janitor[P] {
	return &Janitor[P]{
		chores: chores, segments: env, toSeal: map[P]bool{},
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
	due := time.NewTicker(clock.FromMillis(j.chores.CheckpointMs))
	defer due.Stop()
	for {
		select {
		case <-j.stop:
			return
		case <-due.C:
			j.chores.Checkpoint()
			j.Signal()
		}
	}
}

// closeFiles calls LetGo when it is asked to, and again after a pause for as long as that closes files: segments that were still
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
		case <-j.segments.Crowded():
			asked = true
		case <-again:
		}
		before := j.segments.OpenFiles()
		j.chores.LetGo()
		again = nil
		closedSome := j.segments.OpenFiles() < before
		if asked || closedSome || j.chores.ManyOpen() {
			again = time.After(idleSegmentPause)
		}
	}
}

// Stop does what was asked for, and returns when that is done. It is called once, after Start.
func (j *Janitor[P]) Stop() {
	close(j.stop)
	j.running.Wait()
}

// Signal has what waits be looked at.
func (j *Janitor[P]) Signal() {
	select {
	case j.wake <- struct{}{}:
	default: // pending already
	}
}

// Doom takes over the list's references of segments that were taken out of it, and drops them at dueMs.
func (j *Janitor[P]) Doom(dueMs int64, segments []*segment.Segment) {
	j.Doomed.Add(dueMs, segments)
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
	c := &j.chores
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
		case <-j.segments.Wake():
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
	c := &j.chores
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
	nextMs = j.Doomed.Release(c.UpMs())
	j.segments.Bury()
	for _, dir := range remove { // after their files are closed: an open one can't be removed in steps
		c.Remove(dir)
	}
	return nextMs
}
