package commit

import (
	"sync"
	"time"
)

const (
	// writeOutFraction is the part of a write-back's work that is sending the bytes. The rest is syncs.
	writeOutFraction = 0.8
	// syncBatch syncs run together once their bytes are on the volume. Most have nothing to do. If an
	// append has changed a page of theirs since, they share the commit of the file system for that.
	syncBatch = 64
	// wholeSyncBytes is the slice on a file system that syncs only whole files, where each one
	// also pays for the metadata.
	wholeSyncBytes = 4 << 20
	// writeBackTime is how long WriteBack may take.
	writeBackTime = 10 * time.Second
)

// unsyncedLog is a log that is durable up to a point only thanks to the journal.
type unsyncedLog struct {
	log Log
	end Point
}

// backgroundWriter sends the logs' bytes to their own files, in steps that leave the volume to the
// commits in between.
type backgroundWriter struct {
	pipeline *Pipeline

	// stepMu makes the steps of all its goroutines take turns.
	stepMu sync.Mutex
}

// needed returns the logs that need the given halves.
func (v *Pipeline) needed(halves ...int) (unsynced []unsyncedLog) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, half := range halves {
		for m, end := range v.held[half] {
			if m.log.Needs(v, end.Offset) {
				unsynced = append(unsynced, unsyncedLog{m.log, end})
			}
		}
	}
	return unsynced
}

// WriteBack makes all that the journal has committed so far durable in the logs' own files, at a
// pace that commits can bear. Logs that fail at that go offline.
func (v *Pipeline) WriteBack() {
	began := v.Clock()
	v.background.writeBack(v.needed(0, 1), func() float64 { return (v.Clock() - began).Seconds() / writeBackTime.Seconds() })
}

// writeBack sends the bytes of all logs, and only then syncs them. filled tells how urgent that is.
func (w *backgroundWriter) writeBack(unsynced []unsyncedLog, filled func() float64) {
	v := w.pipeline
	fraction := func(count int) float64 { return float64(count) / float64(len(unsynced)) }
	if !v.Split {
		for done := 0; done < len(unsynced); {
			step := w.stepOfHalf(fraction(done), filled())
			done += w.runEach(step, unsynced[done:], step.Slices, func(d unsyncedLog) { w.writeBackWhole(d.log) })
		}
		return
	}
	for done := 0; done < len(unsynced); {
		step := w.stepOfHalf(writeOutFraction*fraction(done), filled())
		done += w.writeOutStep(step, unsynced[done:])
	}
	for done := 0; done < len(unsynced); {
		step := w.stepOfHalf(writeOutFraction+(1-writeOutFraction)*fraction(done), filled())
		done += w.runEach(step, unsynced[done:], syncBatch, func(d unsyncedLog) { d.log.Announce(d.log.SyncTo(d.end)) })
	}
}

func (w *backgroundWriter) stepOfHalf(done, filled float64) backgroundStep {
	v := w.pipeline
	if !v.committing() {
		return fullSpeedStep()
	}
	return halfStep(done, filled)
}

// writeOutStep spends a step on the first logs, and returns how many need no further step.
func (w *backgroundWriter) writeOutStep(step backgroundStep, unsynced []unsyncedLog) (done int) {
	v := w.pipeline
	sliceBytes := v.meter.estimate().SliceBytes()
	budget := int64(step.Slices) * sliceBytes
	left := budget
	count := 0
	for count < len(unsynced) && left > 0 {
		left -= max(unsynced[count].log.Unwritten(), sliceBytes)
		count++
	}
	w.runEach(step, unsynced, count, func(d unsyncedLog) {
		if !d.log.Written(d.end) {
			w.writeOut(d.log, d.end, budget)
		}
	})
	for done < len(unsynced) && unsynced[done].log.Written(unsynced[done].end) {
		done++
	}
	return done
}

func (w *backgroundWriter) writeOut(log Log, needed Point, maxBytes int64) {
	v := w.pipeline
	op := v.meter.begin(opTransfer, min(log.Unwritten(), maxBytes))
	v.meter.end(op, log.WriteOut(needed, maxBytes))
}

func (w *backgroundWriter) writeBackWhole(log Log) {
	v := w.pipeline
	result, _ := v.syncWhole(log)
	log.Announce(result)
}

// runEach is a step that works on up to count logs in parallel. It returns their number.
func (w *backgroundWriter) runEach(step backgroundStep, unsynced []unsyncedLog, count int,
	work func(unsyncedLog)) int {
	count = min(count, len(unsynced))
	w.runStep(step, func() {
		if count == 1 {
			work(unsynced[0])
			return
		}
		each(count, count, func(i int) { work(unsynced[i]) })
	})
	return count
}

// runStep does a piece of background work in its turn, and then leaves the volume to the commits.
func (w *backgroundWriter) runStep(step backgroundStep, work func()) {
	v := w.pipeline
	w.stepMu.Lock()
	// A late step would starve the readers if they had to wait for it.
	queued := step.Slices == 1 && v.enterQueue(queueSlots)
	began := v.Clock()
	work()
	rest := step.Rest(v.Clock() - began)
	if queued {
		v.queue.Release(queueSlots)
	}
	w.stepMu.Unlock()
	if rest > 0 && v.committing() {
		v.rest(rest)
	}
}

// rest sleeps without an allocation.
func (v *Pipeline) rest(d time.Duration) {
	timer, ok := v.timers.Get().(*time.Timer)
	if !ok {
		timer = time.NewTimer(d)
	}
	timer.Reset(d)
	<-timer.C
	v.timers.Put(timer)
}

func (w *backgroundWriter) earlyBytes(estimate Estimate) int64 {
	v := w.pipeline
	if !v.Split {
		return wholeSyncBytes
	}
	if v.spacing.merging.Load() {
		return estimate.GapBytes()
	}
	return estimate.SliceBytes()
}

// offerEarly queues a log that has a slice to write. Left in the page cache, its bytes would pile
// up for the kernel or the next roll, which write them all at once.
func (w *backgroundWriter) offerEarly(m *Member, earlyBytes int64) {
	v := w.pipeline
	if m.log.Unwritten() < earlyBytes || m.early.Swap(true) {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.early = append(v.early, m)
	if len(v.early) == 1 {
		v.workers.Go(func() { w.writeEarly(m) })
	}
}

// writeEarly works through the queue, whose first member is m.
func (w *backgroundWriter) writeEarly(m *Member) {
	v := w.pipeline
	for ; m != nil; m = w.nextEarly() {
		sliceBytes := w.earlyBytes(v.meter.estimate())
		bytes := m.log.Unwritten()
		if bytes < sliceBytes/2 || v.stopping.Load() {
			continue
		}
		step := earlyStep(bytes/sliceBytes, v.spacing.merging.Load())
		w.runStep(step, func() {
			if v.Split {
				w.writeOut(m.log, Point{}, int64(step.Slices)*sliceBytes)
			} else {
				w.writeBackWhole(m.log)
			}
		})
	}
}

// nextEarly removes the first member of the queue and returns the next, or nil.
func (w *backgroundWriter) nextEarly() *Member {
	v := w.pipeline
	v.mu.Lock()
	defer v.mu.Unlock()
	v.early[0].early.Store(false)
	v.early[0] = nil
	v.early = v.early[1:]
	if len(v.early) == 0 {
		return nil
	}
	return v.early[0]
}
