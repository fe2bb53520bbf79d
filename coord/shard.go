package coord

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"kaas/internal/clock"
	"kaas/internal/contain"
)

// One coordinator shard (coord). A shard holds at most the queue, plus what its machine parks itself (requests that
// wait for a rebalance: one per member), plus the replies that wait for a commit: each of those was an event of the
// queue, and a shard takes no new turn while coordParkedReplies wait.
const (
	// coordQueueEvents is the requests that wait for a shard's owner. Beyond it Submit refuses, and the client is told
	// to come again. 16,384 heartbeats are 5 s of 10,000 members, some milliseconds of work.
	coordQueueEvents = 16_384
	// coordPosted messages of the broker (a topic was deleted) wait for a shard that is loading. One that does not fit
	// leaves offsets of a deleted topic behind until their retention.
	coordPosted = 4_096
	// coordTurnEvents bounds a turn, so that the replies of its first event do not wait for an endless queue.
	coordTurnEvents = 1_024
	// coordTurnBytes of records end a turn early: a write of 1 MiB is already efficient.
	coordTurnBytes = 1 << 20
	// coordParkedReplies wait for a commit; a storage that stalls stops the intake of the shard there.
	coordParkedReplies = 65_536
	// coordLoaders replay logs at the same time; more only make the disk seek.
	coordLoaders = 2
	// coordReloadFirstMs and coordReloadMaxMs: how long a shard whose log failed waits before it is loaded again,
	// doubling in between.
	coordReloadFirstMs = 100
	coordReloadMaxMs   = 30_000
	// coordIdle is how long a shard without work keeps its buffers.
	coordIdle = time.Second
)

// shard is the owner goroutine of one partition's machines and its mailbox.
type shard[M Machine] struct {
	runtime *Runtime[M]
	index   int32
	log     Log
	logger  *slog.Logger
	box     *mailbox[M]
	ended   chan struct{} // closed when the goroutine has ended
	cancel  context.CancelFunc
	ctx     context.Context // ends a load and the waits between loads

	// lent holds the core while the goroutine sleeps; see borrow.go.
	lent chan *core

	// These belong to whoever holds the core. They are here so that they outlive a panic.
	borrowerErr error      // ends the incarnation when the goroutine wakes
	events      []Event[M] // of this turn; the first posted of them are messages of the broker
	posted      int
	next        int                   // events[next:] have not run
	request     Event[M]              // the request that runs
	suspended   map[requestKind]int64 // until when
}

// mailbox is how other goroutines reach the owner.
type mailbox[M Machine] struct {
	// wake holds a token when there may be something to do. A sender that finds it
	// full has nothing to add: the owner empties it before it looks.
	wake chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	queue []Event[M] // mu; requests; empty while not open
	// +checklocks:mu
	posted []Event[M] // mu; messages of the broker; they wait for open
	// +checklocks:mu
	open bool // mu; a machine is loaded and takes events
	// +checklocks:mu
	stopping stopKind // mu
}

type stopKind uint8

const (
	running  stopKind = iota
	draining          // no new events; end when everything is answered
	stopNow           // end, answering ErrNotCoordinator
)

func newLoaderTokens() chan struct{} { return make(chan struct{}, coordLoaders) }

// newOffloaderTokens leaves processors to the event loops.
func newOffloaderTokens() chan struct{} { return make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)) }

func newShard[M Machine](r *Runtime[M], index int32, log Log) *shard[M] {
	ctx, cancel := context.WithCancel(context.Background())
	return &shard[M]{
		runtime: r, index: index, log: log, logger: r.options.Logger.With("shard", index),
		box: &mailbox[M]{wake: make(chan struct{}, 1)}, ended: make(chan struct{}), ctx: ctx, cancel: cancel,
		lent: make(chan *core, 1),
	}
}

func (b *mailbox[M]) ring() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

func (s *shard[M]) submit(e Event[M]) error {
	b := s.box
	b.mu.Lock()
	stopping, open := b.stopping != running, b.open
	accepted := !stopping && open && len(b.queue) < coordQueueEvents
	if accepted {
		b.queue = append(b.queue, e)
		if len(b.queue) == 1 {
			b.ring()
		}
	}
	b.mu.Unlock()
	return refusal(accepted, stopping, !open)
}

func (s *shard[M]) post(e Event[M]) error {
	b := s.box
	b.mu.Lock()
	stopping := b.stopping != running
	accepted := !stopping && len(b.posted) < coordPosted
	if accepted {
		b.posted = append(b.posted, e)
		b.ring()
	}
	b.mu.Unlock()
	return refusal(accepted, stopping, false)
}

// refusal says why an event was not accepted.
func refusal(accepted, stopping, loading bool) error {
	switch {
	case accepted:
		return nil
	case stopping:
		return ErrNotCoordinator
	case loading:
		return ErrLoading
	default:
		return ErrOverloaded
	}
}

func (s *shard[M]) stop(drain bool) {
	s.box.mu.Lock()
	if drain {
		s.box.stopping = max(s.box.stopping, draining)
	} else {
		s.box.stopping = stopNow
	}
	loading := !s.box.open
	s.box.mu.Unlock()
	if !drain || loading {
		s.cancel()
	}
	s.box.ring()
}

func (s *shard[M]) stopState() stopKind {
	s.box.mu.Lock()
	defer s.box.mu.Unlock()
	return s.box.stopping
}

// own is the shard's goroutine: load, run, and after a failure again.
func (s *shard[M]) own() {
	defer close(s.ended)
	defer s.refusePosted()
	defer s.stop(false) // also when it is the log that says ErrNotCoordinator
	backoff := clock.Backoff{
		First: coordReloadFirstMs * time.Millisecond,
		Max:   coordReloadMaxMs * time.Millisecond,
	}
	for s.stopState() == running {
		core, machine, err := s.load()
		if err == nil {
			if s.runtime.options.QueueAppends {
				core.queue = &logQueue{ctx: s.ctx}
			}
			loadedMs := s.runtime.nowMs()
			err = contain.Coordinator.Run(s.logger, func() error { return s.run(core, machine) })
			s.close(core, failure(err))
			if s.runtime.nowMs()-loadedMs > coordReloadMaxMs {
				// It has worked for a while. A log that can be read and not written fails at
				// once again, and must not be read ten times a second.
				backoff.Reset()
			}
		}
		if errors.Is(err, ErrNotCoordinator) || s.ctx.Err() != nil {
			return
		}
		wait := backoff.Next()
		message := "the coordinator's log failed; the shard is loaded again"
		if errors.Is(err, contain.ErrPanic) {
			message = "the coordinator panicked; the shard is loaded again"
			wait = s.suspendCulprit(wait)
		}
		s.logger.Error(message, "error", err, "retryMs", wait.Milliseconds())
		if !clock.Sleep(s.ctx, wait) {
			return
		}
	}
}

// load replays the log into a new machine and opens the mailbox.
func (s *shard[M]) load() (*core, M, error) {
	machine := s.runtime.options.NewMachine(s.index)
	select {
	case s.runtime.loaders <- struct{}{}:
		defer func() { <-s.runtime.loaders }()
	case <-s.ctx.Done():
		notify(s.logger, machine.Unloaded, ErrNotCoordinator)
		return nil, machine, s.ctx.Err()
	}
	began := time.Now()
	l := loader{machine: machine, logger: s.logger}
	var core *core
	err := contain.Coordinator.Run(s.logger, func() error {
		endOffset, err := l.load(s.ctx, s.log)
		if err != nil {
			return err
		}
		core = newCore(machine, s.log, s.box.ring)
		core.offload = func(work func(), done func(t *Turn)) { go s.offload(core.commits, work, done) }
		core.loaded(endOffset)
		machine.Loaded(core.turn(s.runtime.nowMs(), s.runtime.wallMs()))
		return nil
	})
	if err != nil {
		notify(s.logger, machine.Unloaded, failure(err))
		return nil, machine, err
	}
	s.box.mu.Lock()
	s.box.open = true
	s.box.mu.Unlock()
	took := time.Since(began)
	if s.runtime.options.Loaded != nil {
		s.runtime.options.Loaded(s.index, l.records, took)
	}
	if l.records > 0 {
		s.logger.Info("coordinator loaded", "records", l.records, "endOffset", core.endOffset, "ms", took.Milliseconds())
	}
	return core, machine, nil
}

// offload does the work when it is its turn, unless the shard has ended by then.
func (s *shard[M]) offload(owner *commits, work func(), done func(t *Turn)) {
	select {
	case s.runtime.offloaders <- struct{}{}:
	case <-s.ended:
		return
	}
	err := contain.Coordinator.Run(s.logger, func() error {
		work()
		return nil
	})
	<-s.runtime.offloaders
	if err != nil {
		owner.fail(err)
		return
	}
	owner.finish(done)
}

// run takes turns until the log fails or the shard is stopped.
func (s *shard[M]) run(core *core, machine M) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		if err := core.flush(); err != nil { // of the turn before, or of Loaded
			return err
		}
		if err := core.release(); err != nil {
			return err
		}
		stopping := s.stopState()
		if stopping == stopNow {
			return ErrNotCoordinator
		}
		if s.waitIfHeld(timer) {
			continue
		}
		s.events, s.next = s.take(core, s.events[:0]), 0
		finished := core.commits.takeFinished()
		due := core.due(s.runtime.nowMs())
		if len(s.events) == 0 && len(finished) == 0 && !due {
			if stopping == draining && core.parkedCount() == 0 && s.idle() {
				return ErrNotCoordinator
			}
			if err := s.wait(core, timer); err != nil {
				return err
			}
			continue
		}
		turn := core.turn(s.runtime.nowMs(), s.runtime.wallMs())
		for _, done := range finished {
			done(turn)
		}
		core.fire(turn)
		for s.next < len(s.events) {
			s.runNext(machine, turn)
			if core.emittedBytes >= coordTurnBytes {
				// A long turn is cut into several appends, so that memory stays small.
				if err := core.flush(); err != nil {
					return err
				}
			}
		}
	}
}

func (s *shard[M]) runNext(machine M, turn *Turn) {
	e := s.events[s.next]
	s.events[s.next] = Event[M]{}
	s.next++
	if s.next > s.posted {
		if s.isSuspended(&e, turn.NowMs) {
			e.Refused(errSuspended)
			return
		}
		s.request = e
	}
	turn.core.answers.running = e.Refused
	contain.Point("coordinator request", e.Key)
	e.Run(machine, turn)
	turn.core.answers.running = nil
	s.request = Event[M]{}
}

// take moves at most one turn's events out of the mailbox. Nothing is taken
// while too many replies wait: the storage is slower than the clients.
func (s *shard[M]) take(core *core, into []Event[M]) []Event[M] {
	s.posted = 0
	if core.parkedCount() >= coordParkedReplies {
		return into
	}
	b := s.box
	b.mu.Lock()
	defer b.mu.Unlock()
	into = append(into, b.posted...)
	s.posted = len(b.posted)
	b.posted = nil
	n := min(len(b.queue), coordTurnEvents)
	into = append(into, b.queue[:n]...)
	rest := copy(b.queue, b.queue[n:])
	clear(b.queue[rest:])
	b.queue = b.queue[:rest]
	if rest > 0 {
		b.ring()
	} else if cap(b.queue) > coordTurnEvents {
		b.queue = nil // the memory of a burst returns
	}
	return into
}

func (s *shard[M]) idle() bool {
	s.box.mu.Lock()
	defer s.box.mu.Unlock()
	return len(s.box.queue) == 0 && len(s.box.posted) == 0
}

// wait sleeps until the mailbox rings or the next timer is due. It returns the failure of a
// turn that a borrower has taken meanwhile.
func (s *shard[M]) wait(core *core, timer *time.Timer) error {
	wait := time.Hour
	if s.events != nil || core.sealed != nil {
		wait = coordIdle
	}
	if atMs, ok := core.timers.next(); ok {
		wait = min(wait, clock.FromMillis(atMs-s.runtime.nowMs()))
	}
	timer.Reset(wait)
	idle := false
	s.lent <- core
	select {
	case <-s.box.wake:
	case <-timer.C:
		idle = wait == coordIdle
	}
	<-s.lent
	if err := s.borrowerErr; err != nil {
		s.borrowerErr = nil
		return err
	}
	if idle {
		s.events = nil
		core.releaseBuffers()
	}
	return nil
}

// close ends an incarnation: no new events, and everyone who waits gets err.
func (s *shard[M]) close(core *core, err error) {
	s.box.mu.Lock()
	s.box.open = false
	queue := s.box.queue
	s.box.queue = nil
	// Messages of the broker that have not run wait for the next machine.
	firstRequest := max(s.next, s.posted)
	s.box.posted = slices.Concat(s.events[s.next:firstRequest], s.box.posted)
	s.box.mu.Unlock()
	core.end(s.logger, err)
	s.refuse(s.events[firstRequest:], err)
	s.refuse(queue, err)
	s.events, s.next, s.posted = nil, 0, 0
	if core.queue != nil {
		core.queue.drain() // the next load must be the log's only user
	}
}

func (s *shard[M]) refusePosted() {
	s.box.mu.Lock()
	posted := s.box.posted
	s.box.posted = nil
	s.box.mu.Unlock()
	s.refuse(posted, ErrNotCoordinator)
}

func (s *shard[M]) refuse(events []Event[M], err error) {
	for _, e := range events {
		notify(s.logger, e.Refused, err)
	}
}
