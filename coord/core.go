package coord

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"kaas/codec/batch"
	"kaas/internal/contain"
)

// coordBufferKept is what a shard keeps of its append buffer from turn to turn: 3.2 MiB for 50 busy shards.
const coordBufferKept = 64 << 10

// builders are shared by all shards, because few of them are in a turn at the same time. A request
// that writes to every shard would otherwise grow a buffer for each.
var builders = sync.Pool{New: func() any { return new(batch.Builder) }}

// core is one incarnation of a shard: from a load to the failure or unload that
// ends it. It has no goroutine, no lock and no clock: whoever calls its methods
// owns it (the shard's goroutine or a borrower; a test directly).
type core struct {
	machine Machine
	log     Log
	timers  timerHeap
	commits *commits
	answers answers
	leader  leaderCheck
	stall   stall
	queue   *logQueue // nil: the owner calls the log itself

	// checkLeader is the log's, or nil. unconfirmed is set while replies wait for batch
	// filling although it is empty. endOffset is the end of the log; it belongs to the queue, if any.
	checkLeader LeaderCheck
	unconfirmed bool
	endOffset   int64

	// Batches are numbered from 1. filling is the number of the batch that Emit
	// adds to; appended and committed are the last ones that were appended or queued, and
	// committed. committed ≤ appended < filling always.
	filling, appended, committed uint64

	builder      *batch.Builder // of batch filling; nil while that is empty
	sealed       []byte         // finished batches from appended+1 to filling-1, not yet appended
	maxBatch     int
	parked       []parkedReply // by rising batch
	parkedHead   int           // parked[:parkedHead] have left
	emittedBytes int           // in this turn
	producers    producerEpochs
	failure      error // of an append in the middle of a turn
	// offload runs work elsewhere and then done in a turn of this incarnation. Set before
	// the first turn.
	offload func(work func(), done func(t *Turn))
	admit   func(part any) bool // set during Turn.WithAdmission
	now     Turn                // what turn returns
}

// parkedReply leaves when the batch is committed.
type parkedReply struct {
	batch      uint64
	reply      func(err error)
	deadlineMs int64 // 0: none
}

// commits is where the log's callbacks and offloaded work, on any goroutine, leave
// their word for the owner. Every incarnation has its own, so a late callback reaches nobody.
type commits struct {
	wake func() // immutable; makes the owner look

	mu sync.Mutex
	// +checklocks:mu
	committed uint64 // mu; the last committed batch
	// +checklocks:mu
	err error // mu; the first failure
	// +checklocks:mu
	finished []func(t *Turn) // mu; of Turn.Offload, at most one for each call
}

func (c *commits) done(batchNumber uint64, err error) {
	c.mu.Lock()
	if err == nil {
		c.committed = max(c.committed, batchNumber)
	} else if c.err == nil {
		c.err = fmt.Errorf("%w: commit: %w", ErrLogFailed, err)
	}
	c.mu.Unlock()
	c.wake()
}

// fail ends the incarnation, because offloaded work has panicked or a queued append has failed.
func (c *commits) fail(err error) {
	c.mu.Lock()
	c.err = cmp.Or(c.err, err)
	c.mu.Unlock()
	c.wake()
}

// finish leaves what a turn has to do now that offloaded work is done.
func (c *commits) finish(done func(t *Turn)) {
	c.mu.Lock()
	c.finished = append(c.finished, done)
	c.mu.Unlock()
	c.wake()
}

func (c *commits) takeFinished() []func(t *Turn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	finished := c.finished
	c.finished = nil
	return finished
}

func (c *commits) look() (committed uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.committed, c.err
}

func (c *commits) failed() bool {
	_, err := c.look()
	return err != nil
}

func newCore(machine Machine, log Log, wake func()) *core {
	c := &core{
		machine: machine, log: log, checkLeader: log.LeaderCheck(), filling: loadedBatch,
		maxBatch: log.MaxBatchBytes(), commits: &commits{wake: wake},
	}
	c.stall.timer.Fire = c.expireReplies
	return c
}

// recordOverheadBytes bounds what a record costs in a batch besides key and
// value: five varints of at most 5 or 10 bytes, attributes and the header count.
const recordOverheadBytes = 40

// batchOverheadBytes leaves room for the batch header.
const batchOverheadBytes = batch.HeaderBytes

func (c *core) emit(t *Turn, records []Record) error {
	size, err := c.size(records)
	if err != nil {
		return err
	}
	if c.builder != nil && c.builder.SizeBytes()+size > c.maxBatch {
		c.seal()
	}
	c.emittedBytes += size
	for i := range records {
		r := &records[i]
		r.Offset = -1
		r.Batch = c.filling
		c.openBatch().Append(t.WallMs, r.Key, r.Value)
		if err := c.machine.Replay(r); err != nil {
			panic(fmt.Sprintf("coord: the machine cannot replay its own record %x: %v", r.Key, err))
		}
	}
	return nil
}

// size of the records in a batch of their own, without its header.
func (c *core) size(records []Record) (int, error) {
	size := 0
	for i := range records {
		size += records[i].Bytes()
	}
	if size+batchOverheadBytes > c.maxBatch {
		return 0, fmt.Errorf("%w: %d records of %d bytes, largest batch %d bytes", ErrTooLarge, len(records), size, c.maxBatch)
	}
	return size, nil
}

// openBatch returns the builder, to which the caller must add a record.
func (c *core) openBatch() *batch.Builder {
	if c.builder == nil {
		c.builder = builders.Get().(*batch.Builder)
	}
	return c.builder
}

// seal ends the batch that is being filled.
func (c *core) seal() {
	sealed, err := c.builder.Build(slices.Grow(c.sealed, c.builder.SizeBytes()))
	if err != nil {
		panic(fmt.Sprintf("coord: a plain batch cannot be built: %v", err))
	}
	c.sealed = sealed
	c.builder.Reset()
	c.builder.Transactional, c.builder.HasProducer = false, false
	builders.Put(c.builder)
	c.builder = nil
	c.filling++
}

// park keeps the reply until everything emitted so far is committed.
func (c *core) park(reply func(err error)) {
	c.awaitCommit(parkedReply{batch: c.batchToAwait(), reply: reply})
}

// batchToAwait returns the batch that a reply given now waits for. On a fenced log it may ask for
// a confirmation.
func (c *core) batchToAwait() uint64 {
	last := c.filling - 1
	if c.builder != nil {
		last = c.filling
	} else if c.checkLeader != nil && len(c.sealed) == 0 {
		last, c.unconfirmed = c.filling, true
	}
	return last
}

// parkedCount is how many replies wait.
func (c *core) parkedCount() int { return len(c.parked) - c.parkedHead + len(c.leader.waiting) }

// turn is the Turn at this time; there is one at a time.
func (c *core) turn(nowMs, wallMs int64) *Turn {
	c.now = Turn{NowMs: nowMs, WallMs: wallMs, core: c}
	return &c.now
}

// release lets go the replies that have nothing left to wait for.
func (c *core) release() error {
	committed, err := c.commits.look()
	if err != nil {
		return err
	}
	c.releaseConfirmed()
	if committed <= c.committed {
		return nil
	}
	c.committed = committed
	for c.parkedHead < len(c.parked) && c.parked[c.parkedHead].batch <= committed {
		reply := c.parked[c.parkedHead].reply
		c.parked[c.parkedHead].reply = nil
		c.parkedHead++
		reply(nil)
	}
	if c.parkedHead == len(c.parked) {
		c.parked, c.parkedHead = c.parked[:0], 0
		if cap(c.parked) > coordTurnEvents*4 {
			c.parked = nil
		}
	} else if c.parkedHead > len(c.parked)/2 {
		n := copy(c.parked, c.parked[c.parkedHead:])
		clear(c.parked[n:])
		c.parked, c.parkedHead = c.parked[:n], 0
	}
	return nil
}

// fire runs the timers that are due. A timer that re-arms itself into the past
// runs again in the next turn, not in this one for ever.
func (c *core) fire(t *Turn) {
	for n := len(c.timers.timers); n > 0; n-- {
		timer := c.timers.popDue(t.NowMs)
		if timer == nil {
			return
		}
		timer.Fire(t)
	}
}

// flush appends what the turn has emitted: one append, one wait for its commit.
func (c *core) flush() error {
	defer contain.Fatal()
	if c.failure != nil {
		return c.failure
	}
	c.emittedBytes = 0
	clear(c.producers)
	if c.builder != nil {
		c.seal()
	}
	unconfirmed := c.unconfirmed
	c.unconfirmed = false
	if len(c.sealed) == 0 {
		if unconfirmed {
			c.confirm()
		}
		return nil
	}
	c.appended = c.filling - 1
	if c.queue != nil {
		c.queueAppend(c.sealed, c.appended)
		c.sealed = nil
		return nil
	}
	err := c.append(c.sealed, c.appended)
	if cap(c.sealed) > coordBufferKept {
		c.sealed = nil // one huge turn is not remembered for ever
	}
	c.sealed = c.sealed[:0]
	return err
}

// append gives the log the batches up to this number, and asks for their commit.
func (c *core) append(batches []byte, number uint64) error {
	endOffset, err := c.log.Append(batches)
	if err != nil {
		return fmt.Errorf("%w: append: %w", ErrLogFailed, err)
	}
	c.endOffset = endOffset
	commits := c.commits
	c.log.WhenCommitted(endOffset, func(err error) { commits.done(number, err) })
	return nil
}

// confirm ends a turn that has replies and no records. Its empty batch counts as committed when all
// earlier ones are, and the log is known to be still this broker's.
func (c *core) confirm() {
	number := c.filling
	c.appended = number
	c.filling++
	if c.queue != nil {
		c.queue.add(func() { c.confirmAtEnd(number) })
		return
	}
	c.confirmAtEnd(number)
}

func (c *core) confirmAtEnd(number uint64) {
	commits, checkLeader := c.commits, c.checkLeader
	c.log.WhenCommitted(c.endOffset, func(err error) {
		if err != nil {
			commits.done(number, err)
			return
		}
		checkLeader(func(err error) { commits.done(number, err) })
	})
}

// end gives err to everyone who waits. The core is dead afterwards.
func (c *core) end(logger *slog.Logger, err error) {
	for _, p := range c.parked[c.parkedHead:] {
		notify(logger, p.reply, err)
	}
	c.parked, c.parkedHead = nil, 0
	for _, p := range c.leader.waiting {
		if p.reply != nil {
			notify(logger, p.reply, err)
		}
	}
	c.leader.waiting = nil
	notify(logger, c.machine.Unloaded, err)
	for _, refused := range c.answers.takeAll() {
		notify(logger, refused, err)
	}
}

// releaseBuffers frees what a busy shard reuses. It runs between turns, when the buffers are empty.
func (c *core) releaseBuffers() {
	c.sealed, c.producers = nil, nil
	c.answers.open = Shrunk(c.answers.open)
	if c.parkedCount() == 0 {
		c.parked, c.parkedHead = nil, 0
		c.leader.waiting = nil
	}
}

// loaded makes replies wait until what was replayed is committed: the tail of the
// log may have been appended and not yet be durable.
func (c *core) loaded(endOffset int64) {
	defer contain.Fatal()
	number, commits := c.filling, c.commits
	c.appended, c.endOffset = number, endOffset
	c.filling++
	c.log.WhenCommitted(endOffset, func(err error) { commits.done(number, err) })
}

// due says whether a timer wants a turn now.
func (c *core) due(nowMs int64) bool {
	atMs, ok := c.timers.next()
	return ok && atMs <= nowMs
}
