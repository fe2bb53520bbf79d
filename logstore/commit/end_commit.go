package commit

import (
	"kaas/internal/clock"
	"kaas/internal/contain"
)

// FlushDue counts appended records against flush.messages and flush.ms. It says whether to commit
// now, or else returns a deadline if these records are the first to have one. upMs is the clock.
//
// +checklocks:e.mu
func (e *End) FlushDue(records, flushMessages, flushMs int64, upMs func() int64) (dueMs int64, when Flush) {
	e.unflushed += records
	if e.unflushed >= flushMessages {
		return 0, FlushNow
	}
	if flushMs >= clock.NeverMs || e.flushDueMs != 0 {
		return 0, FlushUnchanged
	}
	e.flushDueMs = upMs() + flushMs
	return e.flushDueMs, FlushAtDeadline
}

// Flush is the commit that an append has to schedule.
type Flush uint8

// The results of FlushDue.
const (
	FlushUnchanged Flush = iota
	FlushNow
	FlushAtDeadline
)

// Point is the log end in the current generation.
//
// +checklocks:e.mu
func (e *End) Point() Point {
	return Point{Position: e.end.Load(), Generation: e.generation}
}

// Pending begins a commit, and describes in c what was appended since the last one. onVolume says
// that the log is still on the volume of the journal that asks.
//
// +checklocks:e.mu
func (e *End) Pending(c *Commit, onVolume bool) Pending {
	e.unflushed, e.flushDueMs = 0, 0
	unnamed := e.dirUnsynced || e.dirSyncing
	if e.log.Err() != nil || e.Offset() == e.Durable() && !unnamed {
		return NothingPending
	}
	segments, from := e.log.Segments().From(e.committedTo)
	if unnamed || !onVolume || len(segments) == 0 || len(segments) > len(c.Pieces) {
		return FilesPending
	}
	c.End = e.Point()
	for i, g := range segments {
		if !g.Acquire() {
			panic("logstore: a segment of the list has no reference") // the list holds one, and mu is held
		}
		c.Pieces[i] = segmentRange{Segment: g, To: g.SizeBytes.Load(), EndOffset: g.EndOffset.Load()}
	}
	c.Pieces[0].From = from
	return BatchesPending
}

// Journaled ends a commit that the journal has made durable.
func (e *End) Journaled(end Point) Result { return e.committed(end, false) }

// committed records that all records below end are durable. inFiles says that they are so in the
// log's own files, and not only in the journal.
func (e *End) committed(end Point, inFiles bool) Result {
	contain.Point("commit", e.log.Topic())
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.generation != end.Generation {
		return Result{}
	}
	if end.Offset >= e.Durable() {
		e.durable.Store(end.Offset)
		e.committedTo = end.Position
	}
	if inFiles {
		e.synced.Store(max(e.Synced(), end.Offset))
	}
	if e.log.Err() != nil {
		return Result{} // its waiters know; the recovery keeps what is durable
	}
	waiters, moved := e.Advance(end.Position, e.log.Producers())
	return Result{Waiters: waiters, Moved: moved}
}
