package logstore

import (
	"errors"

	"kaas/logstore/internal/commit"
	"kaas/logstore/journal"
	"kaas/logstore/segment"
)

// commitLog is a partition as its volume's commit pipeline sees it; commit.Log has the contract.
type commitLog struct{ p *Partition }

func (l commitLog) Entry() journal.Entry {
	return journal.Entry{Topic: l.p.topic, TopicID: l.p.topicID, Partition: l.p.id}
}

func (l commitLog) Pending(v *commit.Pipeline, c *commit.Commit) commit.Pending {
	p := l.p
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unflushed, p.flushDueMs = 0, 0
	unnamed := p.dirUnsynced || p.dirSyncing
	if p.failure.Load() != nil || p.end.Offset() == p.durable.Load() && !unnamed {
		return commit.Nothing
	}
	segments, from := p.segments.Load().From(p.committedTo)
	if unnamed || p.logDir().commits != v || len(segments) == 0 || len(segments) > len(c.Pieces) {
		return commit.Files
	}
	c.End = commit.Point{Position: p.end.Load(), Generation: p.generation}
	for i, g := range segments {
		if !g.Acquire() {
			panic("logstore: a segment of the list has no reference") // the list holds one, and mu is held
		}
		c.Pieces[i] = commit.Piece{Segment: g, To: g.SizeBytes.Load(), EndOffset: g.EndOffset.Load()}
	}
	c.Pieces[0].From = from
	return commit.Batches
}

func (l commitLog) Committed(end commit.Point) commit.Result {
	return l.p.committed(end.Position, end.Generation, false)
}

func (l commitLog) Announce(result commit.Result) { l.p.endCommit(result) }

func (l commitLog) Sync() commit.Result { return l.p.syncInTurn(nil) }

func (l commitLog) Needs(v *commit.Pipeline, offset int64) bool {
	return l.p.synced.Load() < offset && l.p.logDir().commits == v && !errors.Is(l.p.Err(), ErrClosed)
}

func (l commitLog) Unwritten() int64 {
	if g := l.p.active.Load(); g != nil {
		return g.UnwrittenBytes()
	}
	return 0
}

// Written is true for a point in a sealed segment, because the commit after a roll syncs that.
func (l commitLog) Written(point commit.Point) bool {
	g := l.p.active.Load()
	return g == nil || l.p.Err() != nil || g.BaseOffset != point.Base || g.WrittenTo(point.At)
}

func (l commitLog) WriteOut(needed commit.Point, maxBytes int64) (bytes int64) {
	l.onActiveFile(func(g *segment.Segment) (err error) {
		if err = l.writeOutBefore(g); err == nil {
			bytes, err = g.WriteOut(needed.At, maxBytes)
		}
		return err
	})
	return bytes
}

// writeOutBefore writes the ends of the segments that were sealed since the last sync. If the
// active one survived a power failure without them, the recovery would report a gap.
func (l commitLog) writeOutBefore(active *segment.Segment) (err error) {
	synced := l.p.synced.Load()
	if active.BaseOffset <= synced {
		return nil
	}
	for _, g := range l.p.segments.Load().All {
		if err == nil && g.BaseOffset < active.BaseOffset && g.EndOffset.Load() > synced && g.Acquire() {
			size := g.SizeBytes.Load()
			_, err = g.WriteOut(size, size)
			g.Release()
		}
	}
	return err
}

func (l commitLog) End() commit.Point {
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	return commit.Point{Position: l.p.end.Load(), Generation: l.p.generation}
}

func (l commitLog) SyncTo(point commit.Point) commit.Result {
	p := l.p
	p.mu.Lock()
	done := p.synced.Load() >= point.Offset && !p.dirUnsynced
	p.mu.Unlock()
	if done {
		return commit.Result{}
	}
	return p.syncInTurn(&point)
}

// onActiveFile runs part of a sync on the active segment. Its error counts as that of a whole sync,
// since the kernel reports a lost page only once.
func (l commitLog) onActiveFile(work func(g *segment.Segment) error) {
	p := l.p
	p.syncMu.Lock()
	p.mu.Lock()
	g, generation, err := p.active.Load(), p.generation, p.syncErr
	usable := err == nil && p.failure.Load() == nil && g.Acquire()
	p.mu.Unlock()
	if usable {
		if err = work(g); err != nil {
			err = p.syncFailed(generation, p.durable.Load(), err)
		}
		g.Release()
	}
	p.syncMu.Unlock()
	if err != nil {
		p.fail(err)
	}
}
