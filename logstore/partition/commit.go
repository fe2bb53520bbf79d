package partition

import (
	"errors"

	"kaas/internal/contain"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// Sync commits all that was appended in the log's own files, which lets the journal forget it. On a
// full volume it may leave out the active segment. A failure takes the log offline.
func (f Files) Sync() {
	defer contain.Fatal()
	l := f.log
	l.announce(l.end.Sync())
}

// SyncAll is Sync that fails unless the files then have all that was appended before.
func (f Files) SyncAll() error {
	l := f.log
	end, openCount := l.LogEndOffset(), l.OpenCount()
	f.Sync()
	if err := l.Err(); err != nil || l.Synced() >= end {
		return err
	}
	if l.OpenCount() != openCount {
		return l.Wrap(ErrReopened)
	}
	return l.Wrap(ErrNotInFiles)
}

// RequestCommit asks for a commit, whatever the flush policy is.
func (l *Log) RequestCommit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Env.Committer.Enqueue(&l.commits.Task)
}

// Commits is the log as a member of its commit pipeline.
func (l *Log) Commits() *commit.Member { return &l.commits }

// announce tells those who wait of a commit's result. The append lock is not held.
func (l *Log) announce(result commit.Result) {
	if result.Err != nil {
		// The kernel may have dropped the dirty pages, and reports that once. A second fdatasync
		// would succeed without having written them.
		l.Fail(result.Err)
	}
	commit.CompleteWaiters(result.Waiters, nil)
	if result.Moved {
		l.Env.Advanced(l)
	}
}

// WhenCommitted calls w.Done once, when the high watermark has reached w.Offset or the log has
// failed. That may be before it returns. It never waits for the volume. Set w.OpenCount before
// acknowledging records; see OpenCount.
func (l *Log) WhenCommitted(w *commit.Waiter) {
	defer contain.Fatal()
	if !l.lockNoWait() {
		l.Dir().addWaiterLater(l, w)
		return
	}
	l.markLocked()
	l.addWaiterAndUnlock(w)
}

// +checklocksrelease:l.mu
func (l *Log) addWaiterAndUnlock(w *commit.Waiter) {
	err := l.Err()
	if err == nil && w.OpenCount != 0 && w.OpenCount != l.OpenCount() {
		err = l.Wrap(ErrReopened)
	}
	queued := err == nil && l.end.Await(w)
	l.mu.Unlock()
	if !queued {
		w.Done(w, err)
	}
}

// WriteTail writes the buffered records to the active segment, without a sync. It reports whether
// the files then have every record that was committed before the call.
func (f Files) WriteTail() bool {
	l := f.log
	openCount := l.OpenCount()
	g := l.segments.active.Load() // a roll has written the segments before it
	if g == nil || l.Err() != nil || !g.Acquire() {
		return false
	}
	defer g.Release()
	if err := g.Flush(); err != nil {
		TailOwner{l}.WriteFailed(g.Buffer(), err)
		return false
	}
	// A recovery drops the buffered records, and then restores them from the journal.
	return l.Err() == nil && l.OpenCount() == openCount
}

// TailOwner is a log as the writer of its buffered bytes sees it.
type TailOwner struct{ Log *Log }

// WriteFailed implements segment.TailOwner.
func (o TailOwner) WriteFailed(b *segment.Tail, err error) {
	l := o.Log
	if g := l.segments.active.Load(); g == nil || g.Buffer() != b { // closed or recovered meanwhile
		return
	}
	if errors.Is(err, segment.ErrTailPostponed) {
		l.Env.spaceWarnings.Warn(l.Logger(), "the volume is full: some records stay in memory and "+
			"in the commit journal until it has space", "error", err)
	}
	l.writeFailed(err)
}

// commitLog is a log as its commit pipeline sees it. commit.Log has the contract.
type commitLog struct{ *Log }

func (l commitLog) Entry() journal.Entry {
	return journal.Entry{Topic: l.Topic, TopicID: l.TopicID, Partition: l.ID}
}

func (l commitLog) Pending(v *commit.Pipeline, c *commit.Commit) commit.Pending {
	log := l.Log
	log.mu.Lock()
	defer log.mu.Unlock()
	return log.end.Pending(c, log.Dir().Commits == v)
}

func (l commitLog) End() commit.Point {
	log := l.Log
	log.mu.Lock()
	defer log.mu.Unlock()
	return log.end.Point()
}

func (l commitLog) Committed(end commit.Point) commit.Result { return l.end.Journaled(end) }
func (l commitLog) Announce(result commit.Result)            { l.announce(result) }
func (l commitLog) Sync() commit.Result                      { return l.end.Sync() }
func (l commitLog) SyncTo(point commit.Point) commit.Result  { return l.end.SyncTo(point) }

func (l commitLog) Needs(v *commit.Pipeline, offset int64) bool {
	return l.Synced() < offset && l.Dir().Commits == v && !errors.Is(l.Err(), ErrClosed)
}

func (l commitLog) Unwritten() int64 {
	if g := l.segments.active.Load(); g != nil {
		return g.UnwrittenBytes()
	}
	return 0
}

// Written is true for a point in a sealed segment, because the commit after a roll syncs that. It is
// also true while the volume is too full for buffered bytes, which the sync then leaves out.
func (l commitLog) Written(point commit.Point) bool {
	g := l.segments.active.Load()
	return g == nil || l.Err() != nil || g.BaseOffset != point.Base || g.WrittenTo(point.At) ||
		g.Buffer().Failing()
}

func (l commitLog) WriteOut(needed commit.Point, maxBytes int64) int64 {
	bytes, err := l.end.WriteOut(needed, maxBytes)
	if err != nil {
		l.Fail(err)
	}
	return bytes
}

// endLog is a log as its end sees it. commit.EndLog has the contract.
type endLog struct{ log *Log }

func (l endLog) Topic() string           { return l.log.Topic }
func (l endLog) Err() error              { return l.log.Err() }
func (l endLog) Segments() *segment.List { return l.log.Segments() }
func (l endLog) SplitsSyncs() bool       { return l.log.Dir().Commits.Split }
func (l endLog) OnNetwork() bool         { return l.log.Env.Segments.Network() }
func (l endLog) SyncDir() error          { return l.log.Env.FS.SyncDir(l.log.Path()) }
func (l endLog) Confirm() error          { return l.log.Env.Fence.Confirm() }

// +checklocksignore: the caller holds mu, which checklocks cannot follow through an interface.
func (l endLog) Producers() *producer.States { return l.log.producers }
