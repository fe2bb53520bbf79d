package partition

import (
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/contain"
	"kaas/logstore/commit"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// slowCommitMs is the age of a commit from which its volume may be frozen.
const slowCommitMs = 500

// Origin says who appends.
type Origin uint8

// The origins of an append.
const (
	OriginClient      Origin = iota
	OriginCoordinator        // may write control batches
	OriginSource             // the batches of a mirrored log, at their own offsets
	OriginPromotion          // the markers that end a mirrored log's open transactions
)

// AppendOptions go with one append.
type AppendOptions struct {
	// Guard comes from Producers.BeginVerification; see Verify.
	Guard uint64
	// Loop is the number of the event loop that has read the batches. Each counts its appends apart.
	Loop int
	// LeaderEpoch is written into the batches. It must not be lower than the log's.
	LeaderEpoch int32
	Origin      Origin
	// Verify refuses a client's batch that begins a transaction without a valid Guard. The error is
	// ErrUnverified if there is none, and ErrInvalidTxnState if its transaction has ended.
	Verify bool
	// RaisedEpoch says that a marker's epoch is above that of its transaction (transaction version
	// 2). A marker with the epoch of an open transaction then gets ErrInvalidProducerEpoch.
	RaisedEpoch bool
	// Pipelined says that the producer sends on without waiting for this commit, which may therefore
	// wait a moment for more appends.
	Pipelined bool
	// AwaitsCommit says that nobody is told of the records before WhenCommitted has answered, as with
	// acks=all. They need not outlive the process until then, so they may be buffered in memory.
	AwaitsCommit bool
	// AcknowledgesEarly says that the producer is told the offsets at once, as with acks=1.
	AcknowledgesEarly bool
	// NoWait is for event loops, and returns ErrWouldBlock instead of a likely wait for the volume.
	// The caller has just checked the batches, so that time is taken for the time of the append.
	NoWait bool
}

// AppendResult tells where the records of an append stand.
type AppendResult struct {
	BaseOffset int64
	LastOffset int64
	// LogAppendTimeMs is -1 under CreateTime. For a duplicate it is the largest timestamp of the first
	// append.
	LogAppendTimeMs int64
	LogStartOffset  int64
	OpenCount       int32 // of the log at the append; a Waiter for these records needs it
	Duplicate       bool  // the batch was appended before, at these offsets
	BeganCommit     bool  // it woke the goroutine that commits
}

// Waiter returns a waiter for the commit of the appended records.
func (r AppendResult) Waiter(done func(error)) *commit.Waiter {
	return &commit.Waiter{
		Offset:    r.LastOffset + 1,
		OpenCount: r.OpenCount,
		Done:      func(_ *commit.Waiter, err error) { done(err) },
	}
}

// Append gives offsets to checked batches, writes them and asks for their commit. They are not yet
// durable when it returns; see WhenCommitted.
//
// After an error the log has not changed, and the same batches may be appended again.
func (l *Log) Append(checked *Checked, o *AppendOptions) (AppendResult, error) {
	a := appendOp{Checked: *checked, AppendOptions: *o, log: l}
	return a.run()
}

// AppendRecords checks batches and appends them. It may decompress, so it is not for event loops.
func (l *Log) AppendRecords(records []byte, o AppendOptions) (AppendResult, error) {
	checked, err := l.Validator().Check(records, o.Origin, nil)
	if err != nil {
		return AppendResult{}, err
	}
	return l.Append(&checked, &o)
}

// TryAppend is Append for requests, of which there may be any number. It returns ErrStalled instead
// of joining many others that are blocked in the log directory.
func (l *Log) TryAppend(checked *Checked, o *AppendOptions) (AppendResult, error) {
	a := appendOp{Checked: *checked, AppendOptions: *o, log: l}
	if !o.NoWait {
		return a.runAdmitted()
	}
	if l.tooManyFiles.Load() {
		return AppendResult{}, ErrWouldBlock
	}
	return a.run()
}

// MayBuffer reports whether an append of this size with AwaitsCommit can go to the tail in memory.
func (l *Log) MayBuffer(sizeBytes int) bool {
	return l.Config().FlushMessages <= 1 && sizeBytes <= l.commits.MaxBufferedBytes()
}

// CommitIsSlow reports whether a commit has waited for so long that the volume may be frozen.
func CommitIsSlow(l *Log) bool {
	sinceMs := l.commits.WaitingSinceMs()
	return sinceMs != 0 && l.Env.UpMs()-sinceMs >= slowCommitMs
}

// appendOp is one attempt to append.
type appendOp struct {
	Checked
	AppendOptions

	log      *Log
	config   *Config
	nowMs    int64
	toMemory bool // it may put the batches into the log's tail, if that takes them now
	toFile   bool // it may open, roll and write
}

// runAdmitted is run within the log directory's bound on blocking appends. If the last roll found too
// many files open, it first syncs and closes the sealed segments. That slows down a producer that
// rolls segments faster than the janitor closes them.
func (a *appendOp) runAdmitted() (AppendResult, error) {
	defer contain.Fatal()
	l, d := a.log, a.log.Dir()
	if err := d.EnterAppend(); err != nil {
		return AppendResult{}, l.Wrap(err)
	}
	defer d.LeaveAppend()
	if l.tooManyFiles.Load() && l.tooManyFiles.Swap(false) {
		l.Files().Sync()
		l.Files().CloseIdle(true)
	}
	return a.run()
}

// route chooses where the batches may go, and reports whether there is such a place.
//
// An event loop never writes what could be buffered. It writes the rest itself, which saves handing
// each large batch to another goroutine, unless the volume is likely to make it wait.
func (a *appendOp) route() bool {
	l := a.log
	a.toMemory = a.AwaitsCommit && a.config.FlushMessages <= 1 &&
		len(a.Records) <= l.commits.MaxBufferedBytes()
	a.toFile = !a.NoWait || !a.toMemory && !l.Env.Segments.SeveralVolumes() && !CommitIsSlow(l)
	if a.Controls { // the transaction index must not get ahead of the log's file
		a.toMemory = false
	}
	return a.toMemory || a.toFile
}

func (a *appendOp) run() (result AppendResult, err error) {
	defer contain.Fatal()
	l := a.log
	a.config = l.Config()
	if !a.route() {
		return AppendResult{}, ErrWouldBlock
	}
	if err := a.announceEarlyAck(); err != nil {
		return AppendResult{}, err
	}
	contain.Point("append", l.Topic)
	a.nowMs = a.CheckedMs
	if !a.NoWait { // the batches may have waited in a queue
		a.nowMs = l.Env.NowMs()
	}
	if a.LogAppendTime {
		a.Stamp(a.nowMs)
	}
	if a.toFile {
		if err := a.openActive(); err != nil {
			return AppendResult{}, l.Wrap(StorageError(err))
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
		return AppendResult{}, ErrWouldBlock
	}
	if err != nil || result.Duplicate {
		l.mu.Unlock()
		if err != nil && err != ErrWouldBlock {
			l.writeFailed(err)
			err = l.Wrap(err)
		}
		return result, err
	}
	c := a.config
	if c.FlushMessages <= 1 {
		result.BeganCommit = l.commits.Appended(a.Loop, len(a.Records), a.Pipelined)
		l.mu.Unlock()
		return result, nil
	}
	// With a relaxed flush policy the records are visible before they are durable.
	waiters, moved := l.end.Advance(l.end.Position(), l.producers)
	switch dueMs, when := l.end.FlushDue(a.Offsets, c.FlushMessages, c.FlushMs, l.Env.UpMs); when {
	case commit.FlushNow:
		l.Env.Committer.Enqueue(&l.commits.Task)
	case commit.FlushAtDeadline:
		l.Env.Committer.Delay(&l.commits.Task, dueMs)
	}
	l.mu.Unlock()
	l.announce(commit.Result{Waiters: waiters, Moved: moved})
	return result, nil
}

// openActive opens the active segment and loads its index at the first append after a start. It
// does so without the append lock, so that reads of a cold disk keep no other request waiting.
func (a *appendOp) openActive() error {
	g := a.log.segments.active.Load() // nil: closed, which the append finds out
	if g == nil || g.IsOpen() || g.Sealed.Load() || !g.Acquire() {
		return nil
	}
	defer g.Release()
	if _, err := g.Open(); err != nil {
		return err
	}
	_, err := g.Index.LoadWritable()
	return err
}

// runLocked decides by the log's state, writes, and only then changes that state.
//
// +checklocks:a.log.mu
func (a *appendOp) runLocked() (AppendResult, error) {
	l := a.log
	result := AppendResult{
		LogStartOffset:  l.start.Load(),
		LogAppendTimeMs: -1,
		OpenCount:       l.OpenCount(),
	}
	if a.LogAppendTime {
		result.LogAppendTimeMs = a.nowMs
	}
	if err := a.admit(); err != nil {
		return result, err
	}
	if a.Producers && a.Origin != OriginSource {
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
	result.BaseOffset, result.LastOffset = end, end+a.Offsets-1
	a.assignOffsets(end)
	switch {
	case a.buffer(g):
	case !a.toFile:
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
func (a *appendOp) admit() error {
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
	case a.Origin == OriginSource:
		return a.admitCopied()
	case l.Mirror().ReadOnly(a.config) && a.Origin != OriginPromotion:
		return ErrMirrored
	case a.LeaderEpoch < l.leaderEpoch.Load():
		return fmt.Errorf("%w: epoch %d, the log has %d",
			ErrFencedLeaderEpoch, a.LeaderEpoch, l.leaderEpoch.Load())
	}
	return nil
}

// +checklocks:a.log.mu
func (a *appendOp) answerDuplicate(result AppendResult, first *producer.Batch) (AppendResult, error) {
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

func (a *appendOp) assignOffsets(offset int64) {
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
func (a *appendOp) buffer(g *segment.Segment) bool {
	if !a.toMemory {
		return false
	}
	l := a.log
	pipeline := l.commits.Pipeline()
	if !pipeline.Buffers() {
		return false
	}
	size := g.SizeBytes.Load()
	b := l.writer.OpenBuffer(pipeline.Tails, TailOwner{l}, size)
	return b != nil && b.Append(a.Records, size, l.end.CommittedIn(g))
}

// write appends the batches to the file of g, after what is buffered.
//
// +checklocks:a.log.mu
func (a *appendOp) write(g *segment.Segment) error {
	f, err := g.Open()
	if err == nil {
		err = g.Buffer().Drain()
	}
	if err != nil {
		return err
	}
	size := g.SizeBytes.Load()
	err = a.log.writer.Write(f, a.Records, size)
	if err == nil && a.Controls {
		err = a.writeAborted(g)
	}
	if err != nil {
		return a.log.end.WriteFailed(a.log.writer.TakeBack(f, size, err))
	}
	return nil
}

// apply adds the written batches to the indexes, the producers, the epochs and the log end.
//
// +checklocks:a.log.mu
func (a *appendOp) apply(g *segment.Segment) {
	l := a.log
	at := g.SizeBytes.Load()
	nextMarker := 0
	offset := int64(0)
	for rest := a.Records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		rest = after
		sinceIndex := l.writer.BytesSinceIndex()
		entryDue := sinceIndex > int64(a.config.IndexIntervalBytes) &&
			l.Env.Memory.indexEntryDue(&l.memory, a.config, at, sinceIndex)
		l.writer.AddBatch(v, at, entryDue)
		if v.HasProducerID() {
			var m producer.Marker
			if v.IsControl() {
				m = l.markers[nextMarker]
				nextMarker++
			}
			position := producer.Position{Offset: v.BaseOffset(), Base: g.BaseOffset, At: at}
			l.producers.Apply(v, m, position, l.Env.UpMs())
		}
		at += int64(len(v))
		offset = v.LastOffset() + 1
	}
	if l.epochNoted != a.LeaderEpoch+1 {
		l.noteEpoch(a.LeaderEpoch)
	}
	l.segments.appended(len(a.Records))
	l.writer.Publish(offset, at, a.nowMs)
	l.end.Appended(segment.Position{Offset: offset, Base: g.BaseOffset, At: at})
	if l.writer.PreallocationDue(at) {
		l.writer.Preallocate(at, l.Env.UpMs())
	}
}
