package logstore

import (
	"errors"

	"kaas/internal/storage/commit"
	"kaas/logstore/journal"
	"kaas/logstore/producer"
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
	return p.end.Pending(c, p.logDir().commits == v)
}

func (l commitLog) Committed(end commit.Point) commit.Result {
	return l.p.end.Journaled(end)
}

func (l commitLog) Announce(result commit.Result) { l.p.endCommit(result) }

func (l commitLog) Sync() commit.Result { return l.p.end.Sync() }

func (l commitLog) Needs(v *commit.Pipeline, offset int64) bool {
	return l.p.end.Synced() < offset && l.p.logDir().commits == v && !errors.Is(l.p.Err(), ErrClosed)
}

func (l commitLog) Unwritten() int64 {
	if g := l.p.active.Load(); g != nil {
		return g.UnwrittenBytes()
	}
	return 0
}

// Written is true for a point in a sealed segment, because the commit after a roll syncs that. It is
// also true while the volume is too full for buffered bytes, which the sync then leaves out.
func (l commitLog) Written(point commit.Point) bool {
	g := l.p.active.Load()
	return g == nil || l.p.Err() != nil || g.BaseOffset != point.Base || g.WrittenTo(point.At) ||
		g.Buffer().Failing()
}

func (l commitLog) WriteOut(needed commit.Point, maxBytes int64) int64 {
	bytes, err := l.p.end.WriteOut(needed, maxBytes)
	if err != nil {
		l.p.fail(err)
	}
	return bytes
}

func (l commitLog) End() commit.Point {
	p := l.p
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.end.Point()
}

func (l commitLog) SyncTo(point commit.Point) commit.Result { return l.p.end.SyncTo(point) }

// endLog is a partition as its end sees it; logend.Log has the contract.
type endLog struct{ p *Partition }

func (l endLog) Topic() string           { return l.p.topic }
func (l endLog) Err() error              { return l.p.Err() }
func (l endLog) Segments() *segment.List { return l.p.segments.Load() }
func (l endLog) SplitsSyncs() bool       { return l.p.logDir().commits.Split }
func (l endLog) OnNetwork() bool         { return l.p.store.segments.Network() }
func (l endLog) SyncDir() error          { return l.p.store.fs.SyncDir(l.p.path()) }
func (l endLog) Confirm() error          { return l.p.store.fence.Confirm() }

// +checklocksignore: the caller holds mu, which checklocks cannot follow through an interface.
func (l endLog) Producers() *producer.States { return l.p.producers }
