package commit

import (
	"fmt"
	"time"

	"kaas/logstore/journal"
)

// maxBlockBytes bounds what one write of the journal commits.
const maxBlockBytes = 2 << 20

// round commits the logs of tasks, or hands them to the workers.
func (v *Pipeline) round(tasks []*Task) {
	now := v.Clock()
	v.committedAt.Store(int64(now))
	v.roundSinceMs.Store(tasks[0].SinceMs.Load())
	defer v.roundSinceMs.Store(0)
	r := round{Pipeline: v, tasks: tasks, estimate: v.meter.estimate()}
	r.run(now)
}

// round is the state of one call of Pipeline.round. A task that was handed over is nil.
type round struct {
	*Pipeline
	tasks    []*Task
	estimate Estimate
}

// run commits the tasks block by block.
//
// A round that needs several blocks prepares each while the one before is written. It does not look
// ahead into the next round: a block that is filled early lacks what arrives during the write, and
// those producers would wait for one write more.
func (r *round) run(now time.Duration) {
	b, ahead := r.blocks[0], r.blocks[1]
	for next := 0; next < len(r.tasks); b, ahead = ahead, b {
		r.turn.Lock()
		prepared := r.prepared
		r.prepared = false
		if !r.ready() {
			r.turn.Unlock()
			b.reset()
			r.syncFrom(next)
			return
		}
		r.watchSpace(now)
		if !prepared {
			r.prepare(b, next)
		}
		next = b.nextTask
		err := r.commitAndPrepare(b, ahead)
		r.turn.Unlock()
		r.announce(b, err)
		b.reset()
	}
}

// syncFrom hands the tasks from an index on to the workers.
func (r *round) syncFrom(from int) {
	for i := from; i < len(r.tasks); i++ {
		if r.tasks[i] != nil {
			r.Committer.direct(r.tasks, i)
		}
	}
}

// prepare makes the block that begins with tasks[from].
//
// +checklocks:r.Pipeline.turn
func (r *round) prepare(b *block, from int) {
	for {
		r.gather(b, from, r.makeSpace())
		b.fill()
		if r.readable(b) {
			return
		}
	}
}

// commitAndPrepare commits b. Meanwhile it prepares the next block, if there is one and the active
// half has space for it.
//
// +checklocks:r.Pipeline.turn
func (r *round) commitAndPrepare(b, ahead *block) error {
	if len(b.commits) == 0 {
		return nil
	}
	spaceBytes := r.journal.Room() - ForgetBytes - b.Len()
	looksAhead := b.nextTask < len(r.tasks) && spaceBytes >= r.leastSpaceBytes()
	if looksAhead {
		r.gather(ahead, b.nextTask, spaceBytes)
		ahead.startFill()
	}
	err := r.commitBlock(b)
	r.spacing.beforeAnswers(r.Clock(), b.Len(), r.estimate)
	if looksAhead {
		ahead.awaitFill()
		r.prepared = r.readable(ahead)
	}
	return err
}

// readable reports whether a filled block can be written. If not, it hands the logs that it could
// not read to a sync, which reports what is wrong with their files.
func (r *round) readable(b *block) bool {
	readable := true
	for i := range b.commits {
		if c := &b.commits[i]; c.unreadable {
			r.toWholeSync(r.tasks, c.task, r.estimate)
			readable = false
		}
	}
	return readable
}

// gather reserves entries for the logs from tasks[from] on, until the block is full.
func (r *round) gather(b *block, from int, spaceBytes int64) {
	breakEvenBytes := r.estimate.BreakEvenBytes(len(r.tasks) + r.estimate.Syncs)
	if r.Network {
		breakEvenBytes = maxBreakEvenBytes
	}
	spaceBytes = min(spaceBytes, maxBlockBytes)
	b.reset()
	for i := from; i < len(r.tasks); i++ {
		if r.tasks[i] == nil {
			continue
		}
		count := len(b.commits)
		b.commits = append(b.commits, Commit{member: r.tasks[i].member, task: i})
		result := r.add(b, spaceBytes, breakEvenBytes)
		if result == added {
			continue
		}
		b.commits[count].release()
		b.commits[count] = Commit{}
		b.commits = b.commits[:count]
		if result == blockFull && count > 0 {
			b.nextTask = i
			return
		}
		switch result {
		case tooLarge, blockFull:
			r.toOwnFiles(r.tasks, i, r.estimate)
		case needsWholeSync:
			r.toWholeSync(r.tasks, i, r.estimate)
		}
	}
	b.nextTask = len(r.tasks)
}

type addResult uint8

const (
	added addResult = iota
	nothingToAdd
	needsWholeSync
	tooLarge
	blockFull
)

// add reserves entries for all pending batches of the block's last commit, or for none.
func (v *Pipeline) add(b *block, spaceBytes, breakEvenBytes int64) addResult {
	c := &b.commits[len(b.commits)-1]
	m := c.member
	switch m.log.Pending(v, c) {
	case NothingPending:
		m.SinceMs.Store(0)
		return nothingToAdd
	case FilesPending:
		return needsWholeSync
	}
	c.bytes = c.Pieces[0].To - c.Pieces[0].From + c.Pieces[1].To - c.Pieces[1].From
	if c.bytes <= 0 || m.route.OwnFiles(c.bytes, m.meanBatchBytes.Load(), breakEvenBytes) && !m.postponed {
		return tooLarge
	}
	entry := m.log.Entry()
	if b.Room(entry.Topic, int(c.bytes)) > spaceBytes {
		return blockFull
	}
	b.reserve(&entry)
	return added
}

// commitBlock makes the block durable and publishes the watermarks of its logs.
//
// +checklocks:v.turn
func (v *Pipeline) commitBlock(b *block) error {
	for i := range b.commits {
		c := &b.commits[i]
		c.member.route.Committed(c.bytes)
		c.member.postponed = false
	}
	err := v.write(&b.Block, b.commits)
	if leavesLogsIntact(err) {
		return err
	}
	if err == nil {
		err = v.Confirm()
	}
	b.forEach(outcome{err: err}, publish)
	return err
}

// outcome is what the logs of a block are told after its write.
type outcome struct {
	err        error
	pipeline   *Pipeline
	earlyBytes int64
}

func publish(c *Commit, o outcome) {
	c.member.SinceMs.Store(0)
	if o.err == nil {
		c.result = c.member.log.Committed(c.End)
	}
}

// announce tells the logs of a block how its write has ended. No lock is held.
func (r *round) announce(b *block, err error) {
	if leavesLogsIntact(err) {
		for i := range b.commits {
			r.Committer.direct(r.tasks, b.commits[i].task)
		}
		return
	}
	b.forEach(outcome{err: err, pipeline: r.Pipeline, earlyBytes: r.background.earlyBytes(r.estimate)}, announce)
}

func announce(c *Commit, o outcome) {
	if o.err != nil {
		c.member.log.Announce(Result{Err: fmt.Errorf("commit up to offset %d: %w", c.End.Offset, o.err)})
		return
	}
	c.member.log.Announce(c.result)
	o.pipeline.background.offerEarly(c.member, o.earlyBytes)
}

// write appends a block to the journal, and notes what the active half holds now.
//
// +checklocks:v.turn
func (v *Pipeline) write(b *journal.Block, commits []Commit) error {
	err := v.meter.measure(opJournalWrite, b.Len(), func() error { return v.journal.Write(b) })
	if err == nil {
		v.noteBlock()
		err = v.checkLinked()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil {
		v.state, v.failure = JournalFailed, err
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

// The journal's witness is told of each block, up to noteBurst in a row, and then of one in each
// noteInterval. On a network volume that can be a request to the server, so it is rarer.
const (
	noteBurst           = 64
	noteInterval        = 50 * time.Millisecond
	networkNoteInterval = time.Second
)

// +checklocks:v.turn
func (v *Pipeline) noteBlock() {
	interval, credit := noteInterval, noteBurst*noteInterval
	if v.Network {
		interval, credit = networkNoteInterval, 0
	}
	if now := v.Clock(); now >= v.notedUntil-credit {
		v.notedUntil = max(v.notedUntil, now) + interval
		v.journal.Note()
	}
}

// checkLinked fails if a start would not find the last block.
func (v *Pipeline) checkLinked() error {
	linked, err := v.journal.Linked()
	if err == nil && !linked {
		return errRemoved
	}
	return err
}
