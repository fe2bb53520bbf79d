package compaction

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/logstore/partition"
)

// maxRolled bounds the rolls that wait for a thread. Further ones wait for the end of the backoff.
const maxRolled = 64

// Compactor runs the cleaner threads (log.cleaner.threads) of a store.
type Compactor struct {
	jobs     iter.Seq[*Job]
	memory   *budget.Share
	totals   *Totals
	throttle *clock.Throttle
	ctx      context.Context
	cancel   context.CancelFunc
	threads  sync.WaitGroup
	rolled   chan *Job // see Rolled

	mu    sync.Mutex
	ended *sync.Cond // a round has ended; uses mu
	// +checklocks:mu
	options Options
	// +checklocks:mu
	running int // threads
	// +checklocks:mu
	changed chan struct{} // closed when the options change
}

// Job is the compaction of one log.
type Job struct {
	log         *partition.Log
	goal        atomic.Int64 // a round whose map was full is continued up to this offset
	uncleanable atomic.Bool
	compactedMs atomic.Int64 // Env.UpMs at the end of a thread's last successful round, or 0

	// These are guarded by Compactor.mu.
	cancel     context.CancelFunc // of the running round, or nil
	held       bool               // no round may begin
	toldRemote bool               // it was logged that remote segments prevent compaction
	// exceededLimit is a max.decompressed.message.bytes that a stored record was above, or 0. No
	// round begins while it is in force.
	exceededLimit int32
}

// Init ties j to its log, before any other call.
func (j *Job) Init(l *partition.Log) { j.log = l }

// Uncleanable reports whether compaction has stopped until the next start, because it cannot read
// the log or has panicked on it.
func (j *Job) Uncleanable() bool { return j.uncleanable.Load() }

// NewCompactor returns a compactor for the jobs that the iterator yields each time. Its rounds take their
// buffers from memory, and are counted in totals.
func NewCompactor(o Options, jobs iter.Seq[*Job], memory *budget.Share, totals *Totals) *Compactor {
	o.setDefaults()
	c := &Compactor{
		jobs:     jobs,
		memory:   memory,
		totals:   totals,
		throttle: clock.NewThrottle(o.IOMaxBytesPerSecond),
		rolled:   make(chan *Job, maxRolled),
		options:  o,
		changed:  make(chan struct{}),
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.ended = sync.NewCond(&c.mu)
	return c
}

// Start brings the number of threads up to what is configured.
func (c *Compactor) Start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.options.Disabled && c.running < c.options.Threads && c.ctx.Err() == nil {
		c.running++
		c.threads.Go(c.run)
	}
}

// Stop tells the threads to end.
func (c *Compactor) Stop() { c.cancel() }

// Wait returns when all threads have ended.
func (c *Compactor) Wait() { c.threads.Wait() }

// SetOptions changes all options except Disabled. A running round obeys only the new I/O rate.
func (c *Compactor) SetOptions(o Options) {
	o.setDefaults()
	c.throttle.SetRate(o.IOMaxBytesPerSecond)
	c.mu.Lock()
	o.Disabled = c.options.Disabled
	c.options = o
	close(c.changed)
	c.changed = make(chan struct{})
	c.mu.Unlock()
	c.Start()
}

// Options returns those in force, with their defaults.
func (c *Compactor) Options() Options {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.options
}

// Status returns the number of threads, and whether a round of j is running.
func (c *Compactor) Status(j *Job) (threads int, inRound bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running, j.cancel != nil
}

// Interrupt ends a running round of j and waits for it, so call it outside an edit. The log may
// get other segments then, so a record that was too large no longer prevents rounds.
func (c *Compactor) Interrupt(j *Job) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for j.cancel != nil {
		j.cancel()
		c.ended.Wait()
	}
	j.exceededLimit = 0
}

// Hold interrupts j, and lets no round of it begin until resume is called.
func (c *Compactor) Hold(j *Job) (resume func()) {
	set := func(held bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		j.held = held
	}
	set(true)
	c.Interrupt(j)
	return func() { set(false) }
}

// Rolled says that the log of j has a new sealed segment. The backoff is for a cleaner without
// work, so it ends early if a log that was compacted less than a backoff ago is due again.
func (c *Compactor) Rolled(j *Job) {
	compactedMs := j.compactedMs.Load()
	if compactedMs == 0 || j.log.Env.UpMs()-compactedMs >= c.Options().BackoffMs {
		return
	}
	select {
	case c.rolled <- j:
	default:
	}
}

// run is one thread. It ends with the store, or when there are more than are configured.
func (c *Compactor) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		c.mu.Lock()
		if c.running > c.options.Threads || c.ctx.Err() != nil {
			c.running--
			c.mu.Unlock()
			return
		}
		backoffMs, changed := c.options.BackoffMs, c.changed
		c.mu.Unlock()
		if c.CleanDirtiest() {
			continue
		}
		timer.Reset(clock.FromMillis(backoffMs))
		c.sleep(timer.C, changed)
	}
}

// sleep returns at the end of the backoff, or when there is a reason not to wait for that.
func (c *Compactor) sleep(backoffEnd <-chan time.Time, changed <-chan struct{}) {
	for {
		select {
		case j := <-c.rolled:
			if plan, ok := c.Plan(j); !ok || !plan.Due {
				continue
			}
		case <-c.ctx.Done():
		case <-changed:
		case <-backoffEnd:
		}
		return
	}
}

// CleanDirtiest runs a round for the log that needs it most. It returns false if none does, or if
// the round has failed.
func (c *Compactor) CleanDirtiest() bool {
	var best *Job
	var bestPlan Plan
	for j := range c.jobs {
		plan, ok := c.Plan(j)
		if ok && plan.Due && (best == nil || plan.DirtyRatio > bestPlan.DirtyRatio) {
			best, bestPlan = j, plan
		}
	}
	if best == nil {
		return false
	}
	ctx, ok := c.Begin(best)
	if !ok {
		return true // another thread was faster
	}
	defer c.End(best)
	limit := best.log.Config().MaxDecompressedBytes
	err := best.contain(func() error { return c.Round(ctx, best, bestPlan) })
	if unreadable(err) {
		best.uncleanable.Store(true)
	}
	if err == nil {
		best.compactedMs.Store(best.log.Env.UpMs())
	}
	logger := best.log.Logger()
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, partition.ErrClosed):
	case errors.Is(err, batch.ErrRecordTooLarge):
		c.mu.Lock()
		best.exceededLimit = limit
		c.mu.Unlock()
		logger.Error("log not compacted until max.decompressed.message.bytes is raised", "error", err)
	case best.Uncleanable():
		logger.Error("log not compacted until the next restart", "error", err)
	default:
		logger.Warn("log not compacted; retrying later", "error", err)
	}
	return err == nil
}

// Begin reserves j for one round, which Interrupt cancels through ctx. After a success, call End.
func (c *Compactor) Begin(j *Job) (ctx context.Context, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !j.idle() {
		return nil, false
	}
	ctx, j.cancel = context.WithCancel(c.ctx)
	return ctx, true
}

// End follows a round of j.
func (c *Compactor) End(j *Job) {
	c.mu.Lock()
	defer c.mu.Unlock()
	j.cancel()
	j.cancel = nil
	c.ended.Broadcast()
}

// idle reports whether a round may begin. The caller holds Compactor.mu.
func (j *Job) idle() bool { return j.cancel == nil && !j.held && !j.Uncleanable() }

// contain turns a panic of work into an error, and stops the compaction of the log.
func (j *Job) contain(work func() error) error {
	l := j.log
	err := contain.Cleaner.Run(l.Env.Logger, work, "topic", l.Topic, "partition", l.ID)
	if errors.Is(err, contain.ErrPanic) {
		j.uncleanable.Store(true)
	}
	return err
}
