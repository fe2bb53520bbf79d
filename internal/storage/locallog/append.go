package locallog

import (
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/base/contain"
	"kaas/internal/storage/commit"
	"kaas/internal/storage/logend"
	"kaas/logstore/index"
	"kaas/logstore/mark"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
	"kaas/logstore/validate"
)

// slowCommitMs is the age of a commit from which its volume may be frozen.
const slowCommitMs = 500

// Origin says who appends.
type Origin uint8

// The origins of an append.
const (
	FromClient      Origin = iota
	FromCoordinator        // may write control batches
	FromSource             // the batches of a mirrored log, at their own offsets
	FromPromotion          // the markers that end a mirrored log's open transactions
)

// Append is one append. The caller fills in the first fields and calls Begin. It then checks what
// needs no state of the log, sets Info, and calls Run. logstore.AppendOptions describes the options.
type Append struct {
	Records      []byte // whole batches, which get their offsets and leader epoch in place
	Origin       Origin
	LeaderEpoch  int32
	Verify       bool
	Guard        uint64
	RaisedEpoch  bool
	Loop         int
	Pipelined    bool
	AwaitsCommit bool
	NoWait       bool

	Info validate.Info

	// Begin sets the rest.
	Config *Config
	NowMs  int64

	log      *Log
	toMemory bool // it may put the batches into the log's tail, if that takes them now
	toFile   bool // it may open, roll and write
}

// Result tells where the records of an append stand.
type Result struct {
	BaseOffset      int64
	LastOffset      int64
	LogAppendTimeMs int64
	LogStartOffset  int64
	OpenCount       int32
	Duplicate       bool // the batch was appended before, at these offsets
	BeganCommit     bool // it woke the goroutine that commits
}

// Begin chooses where the batches may go, or returns ErrWouldBlock.
//
// An event loop never writes what could be buffered. It writes the rest itself, which saves handing
// each large batch to another goroutine, unless the volume is likely to make it wait.
func (a *Append) Begin(l *Log) error {
	a.log, a.Config = l, l.Config()
	a.toMemory = a.AwaitsCommit && a.Config.FlushMessages <= 1 &&
		len(a.Records) <= l.commits.MaxBufferedBytes()
	a.toFile = !a.NoWait || !a.toMemory && !l.Env.Segments.SeveralVolumes() && !CommitIsSlow(l)
	if !a.toMemory && !a.toFile {
		return ErrWouldBlock
	}
	a.NowMs = l.Env.NowMs()
	return nil
}

// CommitIsSlow reports whether a commit has waited for so long that the volume may be frozen.
func CommitIsSlow(l *Log) bool {
	sinceMs := l.commits.WaitingSinceMs()
	return sinceMs != 0 && l.Env.UpMs()-sinceMs >= slowCommitMs
}

// Rules returns what the batches of an append to l are validated by.
func Rules(l *Log, c *Config, origin Origin) validate.Rules {
	return validate.Rules{
		Topic:                l.Topic,
		Partition:            l.ID,
		FromClient:           origin == FromClient,
		SegmentBytes:         c.SegmentBytes,
		MaxMessageBytes:      c.MaxMessageBytes,
		MaxRecordBytes:       c.MaxDecompressedBytes,
		LogAppendTime:        c.LogAppendTime,
		TimestampBeforeMaxMs: c.TimestampBeforeMaxMs,
		TimestampAfterMaxMs:  c.TimestampAfterMaxMs,
		Compacted:            c.CleanupCompact,
		TrustCompressed:      c.TrustCompressed,
	}
}

// Run appends the batches and asks for their commit. After an error nothing has changed.
func (a *Append) Run() (result Result, err error) {
	defer contain.Fatal()
	l := a.log
	contain.Point("append", l.Topic)
	if a.Info.Controls { // the transaction index must not get ahead of the log's file
		a.toMemory = false
	}
	if a.toFile {
		if err := a.openActive(); err != nil {
			return Result{}, l.Wrap(StorageError(err))
		}
	}
	switch {
	case !a.NoWait:
		l.volumeMu.Lock()
		l.mu.Lock()
		result, err = a.runLocked()
		l.volumeMu.Unlock()
	case l.lockNoWait():
		l.markLocked()
		result, err = a.runLocked()
	default:
		return Result{LogAppendTimeMs: a.Info.AppendTimeMs}, ErrWouldBlock
	}
	if err != nil || result.Duplicate {
		l.mu.Unlock()
		if err != nil && err != ErrWouldBlock {
			l.writeFailed(err)
			err = l.Wrap(err)
		}
		return result, err
	}
	c := a.Config
	if c.FlushMessages <= 1 {
		result.BeganCommit = l.commits.Appended(a.Loop, len(a.Records), a.Pipelined)
		l.mu.Unlock()
		return result, nil
	}
	// With a relaxed flush policy the records are visible before they are durable.
	waiters, moved := l.end.Advance(l.end.Position(), l.producers)
	switch dueMs, when := l.end.FlushDue(a.Info.Records, c.FlushMessages, c.FlushMs, l.Env.UpMs); when {
	case logend.FlushNow:
		l.Env.Committer.Enqueue(&l.commits.Task)
	case logend.FlushAtDeadline:
		l.Env.Committer.Delay(&l.commits.Task, dueMs)
	}
	l.mu.Unlock()
	l.announce(commit.Result{Waiters: waiters, Moved: moved})
	return result, nil
}

// openActive opens the active segment and loads its index at the first append after a start. It
// does so without the append lock, so that reads of a cold disk keep no other request waiting.
func (a *Append) openActive() error {
	g := a.log.segments.active.Load() // nil: closed, which the append finds out
	if g == nil || g.IsOpen() || g.Sealed.Load() || !g.Acquire() {
		return nil
	}
	defer g.Release()
	if _, err := g.Open(); err != nil {
		return err
	}
	_, err := g.MemIndex()
	return err
}

// runLocked decides by the log's state, writes, and only then changes that state.
//
// +checklocks:a.log.mu
func (a *Append) runLocked() (Result, error) {
	l := a.log
	result := Result{
		LogStartOffset:  l.start.Load(),
		LogAppendTimeMs: a.Info.AppendTimeMs,
		OpenCount:       l.OpenCount(),
	}
	if err := a.admit(); err != nil {
		return result, err
	}
	if a.Info.Producers && a.Origin != FromSource {
		repeated, err := a.checkProducers()
		if err != nil {
			return result, err
		}
		if repeated != nil {
			return a.answerDuplicate(result, repeated)
		}
	}
	g, err := a.segment()
	if err == ErrWouldBlock {
		return result, err
	}
	if err != nil {
		return result, StorageError(err)
	}
	end := l.LogEndOffset()
	result.BaseOffset, result.LastOffset = end, end+a.Info.Records-1
	sentOffset := batch.View(a.Records).BaseOffset()
	a.assignOffsets(end)
	switch {
	case a.buffer(g):
	case !a.toFile:
		a.assignOffsets(sentOffset) // the batches will be validated again
		return result, ErrWouldBlock
	default:
		if err := a.write(g); err != nil {
			return result, StorageError(err)
		}
	}
	a.apply(g)
	a.wantSpare(g)
	return result, nil
}

// admit returns why the log takes no append of this origin and leader epoch now.
//
// +checklocks:a.log.mu
func (a *Append) admit() error {
	l := a.log
	if err := l.Err(); err != nil {
		return err
	}
	switch {
	case l.paused:
		return errPaused
	case l.Stalled():
		return fmt.Errorf("%w: a commit has not returned for %d ms; check the volume of %s",
			ErrStalled, l.Env.UpMs()-l.commits.SinceMs.Load(), l.Dir().Path)
	case a.Origin == FromSource:
		return a.admitCopied()
	case l.Mirror().ReadOnly(a.Config) && a.Origin != FromPromotion:
		return ErrMirrored
	case a.LeaderEpoch < l.leaderEpoch.Load():
		return fmt.Errorf("%w: epoch %d, the log has %d",
			ErrFencedLeaderEpoch, a.LeaderEpoch, l.leaderEpoch.Load())
	}
	return nil
}

// +checklocks:a.log.mu
func (a *Append) answerDuplicate(result Result, first *producer.Batch) (Result, error) {
	l := a.log
	if !a.AwaitsCommit { // this answer promises that the first append outlives the process
		if err := l.segments.active.Load().Flush(); err != nil {
			return result, StorageError(err)
		}
	}
	l.producers.Seen(batch.View(a.Records).ProducerID(), l.Env.UpMs())
	result.BaseOffset, result.LastOffset = first.FirstOffset(), first.LastOffset
	result.LogAppendTimeMs, result.Duplicate = first.TimestampMs, true
	return result, nil
}

func (a *Append) assignOffsets(offset int64) {
	for rest := a.Records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		v.SetBaseOffset(offset)
		v.SetPartitionLeaderEpoch(a.LeaderEpoch)
		offset, rest = v.LastOffset()+1, after
	}
}

// buffer copies the batches into the tail of g, and reports whether that took them.
//
// +checklocks:a.log.mu
func (a *Append) buffer(g *segment.Segment) bool {
	if !a.toMemory {
		return false
	}
	l := a.log
	pipeline := l.commits.Pipeline()
	if !pipeline.Buffers() {
		return false
	}
	size := g.SizeBytes.Load()
	b := g.OpenBuffer(pipeline.Tails, TailOwner{l}, size)
	return b != nil && b.Append(a.Records, size, l.end.CommittedIn(g))
}

// write appends the batches to the file of g, after what is buffered.
//
// +checklocks:a.log.mu
func (a *Append) write(g *segment.Segment) error {
	f, err := g.Open()
	if err == nil {
		err = g.Buffer().Drain()
	}
	if err != nil {
		return err
	}
	size := g.SizeBytes.Load()
	err = g.Append(f, a.Records, size)
	if err == nil && a.Info.Controls {
		err = a.writeAborted(g)
	}
	if err != nil {
		return a.log.end.WriteFailed(g.TakeBack(f, size, err))
	}
	return nil
}

// apply adds the written batches to the indexes, the producers, the epochs and the log end.
//
// +checklocks:a.log.mu
func (a *Append) apply(g *segment.Segment) {
	l := a.log
	at := g.SizeBytes.Load()
	entries := g.Writable() // a.segment has loaded it
	nextMarker := 0
	offset := int64(0)
	for rest := a.Records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		rest = after
		if g.FirstTimestampMs == segment.UnknownTimestamp && at == 0 {
			g.FirstTimestampMs = v.MaxTimestamp()
		}
		if ts := v.MaxTimestamp(); ts > g.MaxTimestampMs {
			g.MaxTimestampMs, g.MaxTimestampAt = ts, v.LastOffset()
		}
		if IsUntimed(v) {
			g.Age.AllTimed, g.Age.SomeUntimed = false, true
		}
		if g.BytesSinceIndex > int64(a.Config.IndexIntervalBytes) &&
			l.Env.Memory.indexEntryDue(&l.memory, a.Config, at, g.BytesSinceIndex) {
			relative := int32(v.LastOffset() - g.BaseOffset)
			entries.Offsets.Append(index.OffsetEntry{RelativeOffset: relative, Position: int32(at)})
			index.AppendTime(entries, g.MaxTimestampMs, g.MaxTimestampAt, g.BaseOffset)
			g.BytesSinceIndex = 0
		}
		g.BytesSinceIndex += int64(len(v))
		if v.HasProducerID() {
			var m producer.Marker
			if v.IsControl() {
				m = l.markers[nextMarker]
				nextMarker++
			}
			position := producer.Position{Offset: v.BaseOffset(), Base: g.BaseOffset, At: at}
			l.producers.Apply(v, m, position, l.Env.UpMs())
		}
		g.AddRecent(v.BaseOffset(), at)
		at += int64(len(v))
		offset = v.LastOffset() + 1
	}
	if l.epochNoted != a.LeaderEpoch+1 {
		l.noteEpoch(a.LeaderEpoch)
	}
	g.Unsynced, g.Age.AppendedMs = true, a.NowMs
	l.segments.appended(len(a.Records))
	g.EndOffset.Store(offset)
	g.SizeBytes.Store(at)
	l.end.Appended(mark.Position{Offset: offset, Base: g.BaseOffset, At: at})
	if at >= g.AheadAt {
		g.AskAhead(at, l.Env.UpMs())
	}
}
