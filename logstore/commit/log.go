package commit

import (
	"sync/atomic"

	"kaas/logstore/journal"
	"kaas/logstore/segment"
)

// Log is what a pipeline sees of a partition. A log whose write or sync fails goes offline,
// and from then on Needs the journal until it is recovered.
type Log interface {
	// Entry returns a journal entry that has only the log's name.
	Entry() journal.Entry
	// Pending describes in c what was appended since the last commit.
	Pending(v *Pipeline, c *Commit) Pending
	// Committed says that the log is durable up to a point, thanks to the journal.
	Committed(Point) Result
	// Announce answers the waiters of a result, or takes the log offline. Each result needs it.
	Announce(Result)

	// End returns the end of what was appended.
	End() Point
	// Unwritten is how many bytes of the active segment are in memory or the page cache only.
	Unwritten() int64
	// Written reports whether WriteOut has nothing left to do before a point.
	Written(Point) bool
	// WriteOut sends up to maxBytes to the volume and returns how many. It leaves out the
	// last page, which the next append changes, unless that has bytes before the point.
	WriteOut(needed Point, maxBytes int64) int64
	// SyncTo is Sync at least up to a point. It is cheap if that is Written.
	SyncTo(Point) Result
	// Sync commits all that was appended in the log's own files.
	Sync() Result
	// Needs reports whether records below an offset are durable only in the journal of v.
	Needs(v *Pipeline, offset int64) bool
}

// Pending says what a log has to commit.
type Pending uint8

const (
	// NothingPending means that all appends are durable, or that the log is offline.
	NothingPending Pending = iota
	// BatchesPending means that the journal can commit them.
	BatchesPending
	// FilesPending means that the log needs a sync: a file has no durable name yet, or the log has
	// left the volume.
	FilesPending
)

// Point is a position in a log. A recovery or a move begins a new generation of its files.
type Point struct {
	segment.Position
	Generation int64
}

// Commit is the part of one log in a round.
type Commit struct {
	End    Point
	Pieces [2]segmentRange // the second is used if the log has rolled

	member *Member
	task   int // index in the round
	bytes  int64
	// marks are where the entries of the pieces begin and end in their block.
	marks      [3]journal.Mark
	unreadable bool
	result     Result
}

// Result is the outcome of a commit, which is announced once no lock of the commit is held.
type Result struct {
	Waiters *Waiter
	Moved   bool // a watermark has advanced
	Err     error
	// Postponed is why a sync has left records uncommitted: they are buffered, and the volume is full.
	Postponed error
}

// segmentRange is whole batches of a segment, with a reference to it that the pipeline releases.
type segmentRange struct {
	Segment   *segment.Segment
	From, To  int64
	EndOffset int64
}

func (c *Commit) release() {
	for _, piece := range c.Pieces {
		if piece.Segment != nil {
			piece.Segment.Release()
		}
	}
	c.Pieces = [2]segmentRange{}
}

// Member is the pipeline's state for one log. It is a field of the log, since each append uses it.
type Member struct {
	pipeline       atomic.Pointer[Pipeline]
	meanBatchBytes atomic.Int32
	early          atomic.Bool // it is queued for early write-back
	Task

	log       Log
	route     routeChooser // belongs to whoever runs Task
	postponed bool         // likewise; the last commit in its own files was, so the journal takes the next
	journalID uint64       // the journal that has entries of the log, or 0; guarded by Pipeline.turn
}

// Init ties m to its log, before its first Join.
func (m *Member) Init(log Log) {
	m.log = log
	m.member = m
	m.Commit = func() { m.pipeline.Load().syncAlone(m) }
}

// Join gives the log's next commits to v. A round of its former pipeline may still see it.
func (m *Member) Join(v *Pipeline) {
	m.pipeline.Store(v)
	v.Committer.setGroup(&m.Task, v.group)
}

// Log returns the log that m belongs to.
func (m *Member) Log() Log { return m.log }

// Pipeline returns the one that the log has joined.
func (m *Member) Pipeline() *Pipeline { return m.pipeline.Load() }

// MaxBufferedBytes is the largest append that may be buffered. It is 0 on a kind of volume that gets
// no journal, where each commit writes the log's file anyway.
func (m *Member) MaxBufferedBytes() int {
	switch v := m.Pipeline(); {
	case v.HalfBytes == 0:
		return 0
	case v.Network:
		return segment.MaxNetworkTailAppendBytes
	}
	return segment.MaxTailAppendBytes
}

// WaitingSinceMs is since when the log or the running round has waited for the volume, or 0.
func (m *Member) WaitingSinceMs() int64 {
	own, round := m.SinceMs.Load(), m.Pipeline().roundSinceMs.Load()
	if own == 0 || round == 0 {
		return max(own, round)
	}
	return min(own, round)
}

// Appended asks for a commit after an append of so many bytes by an event loop. pipelined says that
// the producer sends on without waiting for it. The result says whether that woke the goroutine of
// the rounds. Calls for one log must not be concurrent.
func (m *Member) Appended(loop, bytes int, pipelined bool) (woke bool) {
	m.meanBatchBytes.Store(addToMeanBatch(m.meanBatchBytes.Load(), bytes))
	v := m.pipeline.Load()
	v.spacing.count(loop, bytes)
	woke = v.Committer.Enqueue(&m.Task)
	v.spacing.wake(pipelined)
	return woke
}
