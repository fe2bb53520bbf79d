package commit

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/segment"
)

// PipelineOptions configure a Pipeline.
type PipelineOptions struct {
	FS        vfs.FS
	Dir       string
	Logger    *slog.Logger
	Clock     func() time.Duration // does not jump
	Committer *Committer
	Counters  *Counters
	// Confirm fails if another broker has taken the directory over.
	Confirm func() error
	// HalfBytes bounds a half of the journal. With 0 there is no journal.
	HalfBytes int64
	// Split says that a sync can be made in two steps; see vfs.SplitsSyncs.
	Split bool
	Waves Waves
	// Workers bounds the syncs of a wave that run at once.
	Workers int
	// Network says that the volume may drop dirty pages, which then read as zeros.
	Network bool
	// Tails writes the buffered bytes of the logs. Stop stops it.
	Tails *segment.TailWriter
	// WrittenBack is called by the worker after the write-back of a half of this size. It may be nil.
	WrittenBack func(halfBytes int64)
}

// Pipeline commits the logs of one log directory. The package comment explains it.
type Pipeline struct {
	PipelineOptions
	group       *taskGroup
	meter       meter
	spacing     spacing
	space       space
	background  backgroundWriter
	waves       waves
	rolls       waves
	cohort      cohort
	fileWriters chan struct{}
	queue       *semaphore.Weighted
	timers      sync.Pool
	workers     sync.WaitGroup
	stopping    atomic.Bool
	// committedAt is when the last round began, or 0.
	committedAt atomic.Int64
	// roundSinceMs is Task.SinceMs of the first log in the running round, or 0.
	roundSinceMs atomic.Int64
	// keptFor is what KeepUntilSynced waits for. It belongs to the goroutine that Start starts.
	keptFor []unsyncedLog

	// blocks belong to the goroutine of the rounds. One is written while the other is prepared.
	blocks [2]*block

	// turn is held while a block is prepared, and from its write until its logs know that their
	// records are durable. Appends, reads and watermarks never wait for it. All but the round take
	// it with takeTurn.
	turn sync.Mutex
	// prepared says that the round's next block was made in its last turn, and is still valid.
	// +checklocks:turn
	prepared bool
	// notedUntil is the time up to which noteBlock has used its intervals.
	// +checklocks:turn
	notedUntil time.Duration

	mu sync.Mutex
	// +checklocks:mu
	state JournalState
	// +checklocks:mu
	kept *journal.Contents // a journal that the start could not apply whole; see Keep
	// journal is set while the state is ready or failed. The pointer is written under mu, the active
	// half under turn, and the other half by the worker.
	journal *journal.Journal
	// +checklocks:mu
	failure error // why the state is JournalFailed
	// +checklocks:mu
	retryAt time.Duration // when a journal may be made or removed again
	// +checklocks:mu
	lastBlock uint64 // the last one that was written without an error
	// +checklocks:mu
	held [2]map[*Member]Point // where the entries of each log end in each half
	// +checklocks:mu
	active activeHalf
	// +checklocks:mu
	busy bool // the worker makes or removes the journal, or prepares the inactive half
	// +checklocks:mu
	early []*Member // the queue of the early write-back; its goroutine runs while it is not empty
}

// NewPipeline returns a pipeline. Its first commit has the journal made.
func NewPipeline(o PipelineOptions) *Pipeline {
	state := JournalMissing
	if o.HalfBytes == 0 {
		state = JournalOff
	}
	v := &Pipeline{
		PipelineOptions: o,
		meter:           meter{clock: o.Clock},
		queue:           semaphore.NewWeighted(queueSlots),
		fileWriters:     make(chan struct{}, fileWriters),
		state:           state,
		blocks:          [2]*block{newBlock(o.Network), newBlock(o.Network)},
		held:            [2]map[*Member]Point{{}, {}},
	}
	v.background.pipeline, v.waves.pipeline, v.rolls.pipeline = v, v, v
	v.group = o.Committer.newGroup(v.round)
	v.group.beforeRound = func() { v.spacing.beforeRound(o.Clock) }
	v.waves.group = o.Committer.newGroup(v.waves.commit)
	v.waves.group.ownFiles = true
	v.rolls.group = o.Committer.newGroup(v.rolls.commitRolls)
	v.rolls.group.beforeRound = v.rolls.beforeRolls
	v.rolls.group.ownFiles = true
	return v
}

// Status describes the journal.
type Status struct {
	State     JournalState
	Busy      bool // background work is in progress
	ID        uint64
	LastBlock uint64
	UsedBytes int64 // of the active half
}

// Status never waits for the volume.
func (v *Pipeline) Status() Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := Status{
		State:     v.state,
		Busy:      v.busy || len(v.early) > 0,
		LastBlock: v.lastBlock,
		UsedBytes: v.active.usedBytes,
	}
	if v.journal != nil {
		s.ID = v.journal.ID()
	}
	return s
}

// BetweenRounds runs f while no block is gathered or written.
func (v *Pipeline) BetweenRounds(f func()) {
	v.takeTurn()
	defer v.turn.Unlock()
	f()
}

// takeTurn locks turn, and has the round drop a block that it has prepared. The caller may change
// the journal or the files of a log, after which the block's entries would be wrong.
//
// +checklocksacquire:v.turn
func (v *Pipeline) takeTurn() {
	v.turn.Lock()
	v.prepared = false
}

// startWorker runs work in the background. The worker is not busy.
//
// +checklocks:v.mu
func (v *Pipeline) startWorker(work func()) {
	v.busy = true
	v.workers.Go(func() {
		work()
		v.mu.Lock()
		v.busy = false
		v.mu.Unlock()
	})
}

// committingWithin is for how long after a round another one is expected.
const committingWithin = 250 * time.Millisecond

// committing reports whether there are commits that background work could delay.
func (v *Pipeline) committing() bool {
	last := time.Duration(v.committedAt.Load())
	return last != 0 && v.Clock()-last < committingWithin && !v.stopping.Load()
}
