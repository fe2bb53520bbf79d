package commit

import (
	"time"

	"kaas/logstore/journal"
)

const (
	// A half of the journal begins with firstHalfBytes. DefaultHalfBytes bounds it, and so the
	// time of a recovery and the memory of a takeover.
	firstHalfBytes   = 1 << 20
	DefaultHalfBytes = 64 << 20
	// ForgetBytes at the end of a half are reserved, so that a compaction need not wait for a
	// write-back.
	ForgetBytes = 8 << 10
	// maxExtendBytes bounds the zeros that a round waits for.
	maxExtendBytes = 4 << 20
)

// activeHalf is the state of the half that is being written.
type activeHalf struct {
	since     time.Duration
	usedBytes int64
	// dueBytes is the use at which the other half should be ready.
	dueBytes int64
	// wantedBytes is the size that the load of the previous half asks for.
	wantedBytes int64
	// cannotGrow says that extending it has failed.
	cannotGrow bool
}

// makeSpace returns how long the next block may be. If the active half is full, it switches to the
// other one, or extends the active one while the other is still being written back.
//
// On a network volume a switch costs several requests for each log, and growth next to nothing. So
// there a half is extended until it suits the load.
//
// +checklocks:v.turn
func (v *Pipeline) makeSpace() int64 {
	j := v.journal
	if j.Room()-ForgetBytes < v.leastSpaceBytes() {
		v.mu.Lock()
		busy, cannotGrow := v.busy, v.active.cannotGrow
		tooSmall := v.Network && j.Size(j.Active()) < v.wantedBytes()
		v.mu.Unlock()
		extended := (busy || tooSmall) && !cannotGrow && v.extendActive()
		if !extended && !busy {
			v.switchHalves()
		}
	}
	return j.Room() - ForgetBytes
}

// leastSpaceBytes is where the active half counts as full. So a block has space for at least one
// entry, except in the small journals of tests.
//
// +checklocks:v.turn
func (v *Pipeline) leastSpaceBytes() int64 {
	return min(v.journal.Size(v.journal.Active())/2, 2*MaxEntryBytes)
}

// wantedBytes is the size that the load of the active half asks for.
//
// +checklocks:v.mu
func (v *Pipeline) wantedBytes() int64 {
	logs := len(v.held[v.journal.Active()])
	return min(halfBytesFor(logs, v.active.usedBytes, v.Clock()-v.active.since), v.HalfBytes)
}

// switchHalves goes on with the other half if nobody needs it. The worker is not busy.
//
// +checklocks:v.turn
func (v *Pipeline) switchHalves() {
	if v.Confirm() != nil { // a successor may be reading the other half
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	full := v.journal.Active()
	other := 1 - full
	if !v.free(other) {
		v.startWorker(func() { v.prepareHalf(other, 0) }) // a sync has failed; try again
		return
	}
	now, wantedBytes := v.Clock(), v.wantedBytes()
	v.journal.Turn()
	v.Counters.JournalTurns.Add(1)
	v.active = activeHalf{since: now, dueBytes: v.journal.Size(other), wantedBytes: wantedBytes}
	if v.Network { // each half grows while it is active
		v.active.dueBytes = max(v.active.dueBytes, wantedBytes)
		wantedBytes = 0
	}
	v.startWorker(func() { v.prepareHalf(full, wantedBytes) })
}

// extendActive makes the round wait for some zeros. Without space, each of its logs would need a
// sync, which would take the volume from the write-back that is late already.
//
// +checklocks:v.turn
func (v *Pipeline) extendActive() bool {
	half := v.journal.Active()
	size := v.journal.Size(half)
	more := min(max(size/4, firstHalfBytes), maxExtendBytes, v.HalfBytes-size)
	grow := v.growAtOnce
	if v.Network {
		more, grow = min(size, v.HalfBytes-size), (*journal.Journal).GrowSparse
	}
	grown := more > 0 && v.journal.HasDiskFor(size+more)
	if grown {
		err := grow(v.journal, half, more)
		v.reportGrowth(err)
		grown = err == nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.active.cannotGrow = !grown
	v.active.dueBytes = size
	if grown {
		v.active.dueBytes = max(size+more, v.active.wantedBytes)
	}
	return grown
}

// free reports whether no log needs a half, and then forgets what it holds.
//
// +checklocks:v.mu
func (v *Pipeline) free(half int) bool {
	for m, end := range v.held[half] {
		if m.log.Needs(v, end.Offset) {
			return false
		}
	}
	clear(v.held[half])
	return true
}

// filled is the used fraction of the active half.
func (v *Pipeline) filled() float64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	usable := v.active.dueBytes - min(v.active.dueBytes/2, 2*MaxEntryBytes)
	return float64(v.active.usedBytes) / float64(max(usable, 1))
}

// prepareHalf is the worker's job after a switch: it frees the inactive half, and grows it.
func (v *Pipeline) prepareHalf(half int, wantedBytes int64) {
	v.background.writeBack(v.needed(half), v.filled)
	v.mu.Lock()
	freed := v.state == JournalReady && v.free(half)
	v.mu.Unlock()
	if !freed {
		return
	}
	if v.WrittenBack != nil && !v.stopping.Load() {
		v.WrittenBack(v.journal.Size(half))
	}
	v.reportGrowth(v.growInSteps(half, wantedBytes))
}

// growInSteps grows the inactive half until it has wantedBytes or is needed.
func (v *Pipeline) growInSteps(half int, wantedBytes int64) error {
	j := v.journal
	size := j.Size(half)
	for wantedBytes > size && !j.HasDiskFor(wantedBytes) {
		wantedBytes /= 2
	}
	grown := size
	for grown < wantedBytes && !v.stopping.Load() {
		step, ok := growthStep(float64(grown)/float64(wantedBytes), v.filled())
		if !ok {
			break
		}
		bytes := min(v.meter.estimate().SliceBytes(), wantedBytes-grown)
		var err error
		v.background.runStep(step, func() { err = v.writeZeros(j, half, bytes) })
		if err != nil {
			return err
		}
		grown += bytes
	}
	if grown == size {
		return nil
	}
	return j.SyncZeros(half)
}

func (v *Pipeline) growAtOnce(j *journal.Journal, half int, bytes int64) error {
	if err := v.writeZeros(j, half, bytes); err != nil {
		return err
	}
	return j.SyncZeros(half)
}

func (v *Pipeline) writeZeros(j *journal.Journal, half int, bytes int64) error {
	return v.meter.measure(opTransfer, bytes, func() error { return j.WriteZeros(half, bytes) })
}

// reportGrowth has the journal replaced after an error on a network volume, whose client may keep
// the failed write or its error with the descriptor.
func (v *Pipeline) reportGrowth(err error) {
	if err == nil {
		return
	}
	v.Logger.Warn("cannot grow the commit journal", "dir", v.Dir, "error", err)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.Network && v.state == JournalReady {
		v.state, v.failure = JournalFailed, err
	}
}
