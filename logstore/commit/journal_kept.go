package commit

import (
	"fmt"
	"math"
	"time"

	"kaas/logstore/journal"
)

// keptRetry is the pause between two attempts to sync the logs that a kept journal waits for.
const keptRetry = 100 * time.Millisecond

// Keep leaves a journal in place, unused, that has entries of a log which the start could not
// recover. Call it before the first commit.
func (v *Pipeline) Keep(c *journal.Contents) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.kept = c
	v.state = JournalOff
	v.lastBlock = math.MaxUint64 // the start has applied all of them
}

// KeepUntilSynced is Keep for logs that are served, but whose last entries found no space in their
// files. Once they are synced or deleted, the journal is removed, and the next commit makes a new one.
func (v *Pipeline) KeepUntilSynced(c *journal.Contents, logs []Log) {
	v.Keep(c)
	for _, log := range logs {
		v.keptFor = append(v.keptFor, unsyncedLog{log, log.End()})
	}
}

// Resume goes on with the journal that a start has replayed. members are all logs that it has
// entries of. Call it before the first commit.
//
// Each of them counts as needing the older half up to its end. That half is the next to be reused,
// so this protects their entries in both.
func (v *Pipeline) Resume(j *journal.Journal, members []*Member) {
	v.takeTurn()
	defer v.turn.Unlock()
	held := make(map[*Member]Point, len(members))
	for _, m := range members {
		m.journalID = j.ID()
		held[m] = m.log.End()
	}
	size := j.Size(j.Active())
	v.mu.Lock()
	v.state, v.journal, v.lastBlock = JournalReady, j, j.Sequence()
	v.held[1-j.Active()] = held
	v.active = activeHalf{since: v.Clock(), usedBytes: size - j.Room(), dueBytes: size}
	v.mu.Unlock()
	v.checkSpace(0)
}

// Start begins the background work of KeepUntilSynced or Resume, when the store has opened.
func (v *Pipeline) Start() {
	if len(v.keptFor) > 0 {
		v.workers.Go(v.outliveKept)
	}
	v.takeTurn()
	defer v.turn.Unlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.state == JournalReady && !v.busy {
		older := 1 - v.journal.Active()
		v.startWorker(func() { v.prepareHalf(older, 0) })
	}
}

func (v *Pipeline) outliveKept() {
	for !v.stopping.Load() {
		if !v.syncKept() {
			v.rest(keptRetry)
			continue
		}
		err := v.removeKept()
		if err == nil {
			return
		}
		v.Logger.Warn("commit journal not yet replaced", "dir", v.Dir, "error", err)
		v.rest(removeRetry)
	}
}

// syncKept reports whether no log needs the kept journal any more. It gives up at the first one
// that does, since the others would find the volume full too.
func (v *Pipeline) syncKept() bool {
	for _, d := range v.keptFor {
		if d.log.Needs(v, d.end.Offset) {
			d.log.Announce(d.log.Sync())
		}
		if d.log.Needs(v, d.end.Offset) {
			return false
		}
	}
	return true
}

func (v *Pipeline) removeKept() error {
	v.turn.Lock() // a recovery may be reading it
	defer v.turn.Unlock()
	if err := v.Confirm(); err != nil { // so may a successor
		return err
	}
	if err := v.keptJournal().Remove(); err != nil {
		return err
	}
	v.Logger.Info("commit journal applied", "dir", v.Dir)
	v.keptFor = nil
	v.mu.Lock()
	defer v.mu.Unlock()
	v.kept, v.lastBlock = nil, 0
	if v.HalfBytes > 0 {
		v.state = JournalMissing
	}
	return nil
}

func (v *Pipeline) keptJournal() *journal.Contents {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.kept
}

// CheckKept fails if a kept journal has entries of the log that entry names. They cannot be
// cancelled, so no other bytes may take their place.
func (v *Pipeline) CheckKept(entry journal.Entry) error {
	c := v.keptJournal()
	if c == nil || c.Of(entry.Topic, entry.Partition, entry.TopicID).EndOffset() == 0 {
		return nil
	}
	return fmt.Errorf("the commit journal of %s has records of it, "+
		"and of a partition that could not be recovered or waits for space", v.Dir)
}
