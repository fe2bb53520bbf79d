package commit

import (
	"sync"
	"sync/atomic"
	"time"
)

// A buffered append is acknowledged before the file system has given it space. If the volume then
// fills up nothing is lost, but the log can neither roll nor leave the journal until there is space
// again. So the rounds watch the free space, and near its end appends are written at once, which
// refuses those that do not fit. Only a sudden loss of space still meets buffered bytes.

const (
	// leastFreeBytes must be free besides what the buffers and the next appends need.
	leastFreeBytes = 16 << 20
	// The space is checked after spaceInterval or spaceBytes of appends, whichever comes first. A
	// network volume has to ask its server, and is checked less often.
	spaceInterval        = 250 * time.Millisecond
	spaceBytes           = 8 << 20
	networkSpaceInterval = time.Second
	// spaceValid is how long the result holds without a round.
	spaceValid = 5 * time.Second
	// blockBytes is what the file system may allocate for the last byte of a log.
	blockBytes = 4 << 10
)

// The values of space.state.
const (
	noJournal uint32 = iota
	spaceLow
	spaceStale // it was ample before the volume became idle
	spaceAmple
)

type space struct {
	state atomic.Uint32

	// These belong to the goroutine of the rounds.
	checkedAt    time.Duration
	checkedBytes int64

	checking atomic.Bool // in the background

	mu sync.Mutex
	// +checklocks:mu
	expiry *time.Timer
}

// Buffers reports whether appends may be buffered now.
func (v *Pipeline) Buffers() bool { return v.space.state.Load() == spaceAmple }

// watchSpace is called by each round that has a journal.
func (v *Pipeline) watchSpace(now time.Duration) {
	s := &v.space
	state, passed := s.state.Load(), now-s.checkedAt
	_, totalBytes := v.spacing.totals()
	appendedBytes := totalBytes - s.checkedBytes
	due := passed >= spaceInterval || appendedBytes >= spaceBytes
	if v.Network {
		due = passed >= networkSpaceInterval
	}
	if !due && (state == spaceAmple || state == spaceLow) {
		return
	}
	s.checkedAt = now
	s.checkedBytes += appendedBytes
	if !v.Network {
		v.checkSpace(appendedBytes)
	} else if !s.checking.Swap(true) {
		v.workers.Go(func() {
			defer s.checking.Store(false)
			v.checkSpace(appendedBytes)
		})
	}
}

// checkSpace expects about appendedBytes more until the next check.
func (v *Pipeline) checkSpace(appendedBytes int64) {
	s := &v.space
	totalBytes, freeBytes, err := v.FS.Usage(v.Dir)
	neededBytes := leastFreeBytes + 2*appendedBytes + v.Tails.Memory.UsedBytes() + int64(v.Tails.Logs())*blockBytes
	if err != nil || totalBytes > 0 && freeBytes < neededBytes { // some FUSE file systems report no size
		if s.state.Swap(spaceLow) != spaceLow {
			v.Logger.Debug("appends are not buffered", "dir", v.Dir, "freeBytes", freeBytes, "error", err)
			v.Tails.WriteAll()
		}
		return
	}
	s.state.Store(spaceAmple)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expiry == nil {
		s.expiry = time.AfterFunc(spaceValid, func() { s.state.CompareAndSwap(spaceAmple, spaceStale) })
	}
	s.expiry.Reset(spaceValid)
}

func (s *space) stop() {
	s.state.Store(noJournal)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expiry != nil {
		s.expiry.Stop()
	}
}
