package commit

import (
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/storage/policy"
	"kaas/logstore/groupcommit"
	"kaas/logstore/journal"
)

// maxBlockBytes bounds what one write of the journal commits.
const maxBlockBytes = 2 << 20

// round commits the logs of tasks, or hands them to the workers.
func (v *Pipeline) round(tasks []*groupcommit.Task) {
	now := v.Clock()
	v.committedAt.Store(int64(now))
	v.roundSinceMs.Store(tasks[0].SinceMs.Load())
	defer v.roundSinceMs.Store(0)
	estimate := v.meter.estimate()
	for next := 0; next < len(tasks); {
		v.turn.Lock()
		if !v.ready() {
			v.turn.Unlock()
			for i := next; i < len(tasks); i++ {
				v.Committer.Direct(tasks, i)
			}
			return
		}
		v.watchSpace(now)
		next = v.gather(tasks, next, estimate)
		err := v.commitBlock()
		if len(v.commits) > 0 {
			v.spacing.beforeAnswers(v.Clock(), v.block.Len(), estimate)
		}
		v.turn.Unlock()
		for i := range v.commits {
			c := &v.commits[i]
			switch {
			case leavesLogsIntact(err):
				v.Committer.Direct(tasks, c.task)
			case err != nil:
				c.member.log.Announce(Result{Err: fmt.Errorf("commit up to offset %d: %w", c.End.Offset, err)})
			default:
				c.member.log.Announce(c.result)
				v.offerEarly(c.member, estimate)
			}
		}
		clear(v.commits)
	}
}

// gather fills the block from tasks[from] on, and returns where the next block begins.
//
// +checklocks:v.turn
func (v *Pipeline) gather(tasks []*groupcommit.Task, from int, estimate policy.Estimate) (next int) {
	breakEvenBytes := estimate.BreakEvenBytes(len(tasks) + estimate.Syncs)
	if v.Network {
		breakEvenBytes = policy.MaxBreakEvenBytes
	}
	v.block.Reset()
	v.commits = v.commits[:0]
	spaceBytes := min(v.makeSpace(), maxBlockBytes)
	for i := from; i < len(tasks); i++ {
		count := len(v.commits)
		v.commits = append(v.commits, Commit{member: tasks[i].Owner.(*Member), task: i})
		result := v.add(&v.commits[count], spaceBytes, breakEvenBytes)
		if result == added {
			continue
		}
		v.commits[count] = Commit{}
		v.commits = v.commits[:count]
		if result == blockFull && count > 0 {
			return i
		}
		switch result {
		case tooLarge, blockFull:
			v.toOwnFiles(tasks, i, estimate)
		case needsWholeSync:
			v.toWholeSync(tasks, i, estimate)
		}
	}
	return len(tasks)
}

type addResult uint8

const (
	added addResult = iota
	nothingToAdd
	needsWholeSync
	tooLarge
	blockFull
)

// add copies all pending batches of a log into the block, or none.
//
// +checklocks:v.turn
func (v *Pipeline) add(c *Commit, spaceBytes, breakEvenBytes int64) addResult {
	m := c.member
	switch m.log.Pending(v, c) {
	case Nothing:
		m.SinceMs.Store(0)
		return nothingToAdd
	case Files:
		return needsWholeSync
	}
	defer c.release()
	bytes := c.bytes()
	if bytes <= 0 || m.route.OwnFiles(bytes, m.meanBatchBytes.Load(), breakEvenBytes) && !m.postponed {
		return tooLarge
	}
	entry := m.log.Entry()
	if v.block.Room(entry.Topic, int(bytes)) > spaceBytes {
		return blockFull
	}
	before := v.block.Mark()
	for _, piece := range c.Pieces {
		if piece.From < piece.To && !v.copyPiece(&entry, piece) {
			v.block.Rewind(before)
			return needsWholeSync // which reports what is wrong with the file
		}
	}
	m.route.Committed(bytes)
	m.postponed = false
	return added
}

// +checklocks:v.turn
func (v *Pipeline) copyPiece(entry *journal.Entry, piece Piece) bool {
	f, err := piece.Segment.Open()
	if err != nil {
		return false
	}
	entry.BaseOffset = piece.Segment.BaseOffset
	entry.Position = piece.From
	entry.EndOffset = piece.EndOffset
	batches := v.block.Add(entry, int(piece.To-piece.From))
	if _, err := f.ReadAt(batches, piece.From); err != nil {
		return false
	}
	return !v.Network || intactBatches(batches, piece.EndOffset)
}

// commitBlock makes the block durable and tells its logs.
//
// +checklocks:v.turn
func (v *Pipeline) commitBlock() error {
	if len(v.commits) == 0 {
		return nil
	}
	err := v.write(&v.block, v.commits)
	if leavesLogsIntact(err) {
		return err
	}
	if err == nil {
		err = v.Confirm()
	}
	for i := range v.commits {
		c := &v.commits[i]
		c.member.SinceMs.Store(0)
		if err == nil {
			c.result = c.member.log.Committed(c.End)
		}
	}
	return err
}

// write appends a block to the journal, and notes what the active half holds now.
//
// +checklocks:v.turn
func (v *Pipeline) write(b *journal.Block, commits []Commit) error {
	err := v.meter.measure(policy.JournalWrite, b.Len(), func() error { return v.journal.Write(b) })
	if err == nil {
		err = v.checkLinked()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		v.state, v.failure = Failed, err
		v.Logger.Error("commit journal failed", "dir", v.Dir, "error", err)
		return err
	}
	v.Counters.JournalBytes.Add(b.Len())
	v.active.usedBytes += b.Len()
	v.lastBlock = v.journal.Sequence()
	held := v.held[v.journal.Active()]
	for i := range commits {
		c := &commits[i]
		c.member.journalID = v.journal.ID()
		held[c.member] = c.End
	}
	return nil
}

// checkLinked fails if a start would not find the last block.
func (v *Pipeline) checkLinked() error {
	linked, err := v.journal.Linked()
	if err == nil && !linked {
		return errRemoved
	}
	return err
}

// intactBatches reports whether b is a run of valid batches that ends at an offset.
func intactBatches(b []byte, endOffset int64) bool {
	next := int64(-1)
	for len(b) > 0 {
		v, rest, err := batch.Next(b)
		if err != nil || v.Validate() != nil || next >= 0 && v.BaseOffset() != next {
			return false
		}
		next, b = v.LastOffset()+1, rest
	}
	return next == endOffset
}
