package commit

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
)

// The values of Task.state. Enqueue changes idle to queued and running to requeued, without a lock.
// The other changes are made under Committer.mu.
const (
	taskIdle     uint32 = iota
	taskQueued          // waits for a worker
	taskRunning         // a worker syncs it
	taskRequeued        // running, and appended to meanwhile
)

// Task is the entry of one log in the queues of a Committer.
type Task struct {
	// SinceMs is since when a commit is queued or running. The commit sets it to 0 when the disk has
	// answered. It is the first field because each append reads it.
	SinceMs atomic.Int64
	Commit  func() // commits this log alone; runs on a worker, one at a time

	member *Member                   // that has this task
	group  atomic.Pointer[taskGroup] // nil: Commit is called for each
	state  atomic.Uint32
	share  int32 // the group whose worker it uses, or 0; guarded by Committer.mu
	next   *Task // set by the goroutine that queues the task, then guarded by Committer.mu
}

// taskGroup is a queue of logs that are committed together, in rounds, by one goroutine.
type taskGroup struct {
	// beforeRound may delay a round, which then also takes what was queued meanwhile. It runs on the
	// group's goroutine with no lock held. Set it before the first Enqueue, or leave it nil.
	beforeRound func()
	// ownFiles counts each task of its rounds as one that was committed alone. Set it likewise.
	ownFiles bool

	commit func(tasks []*Task)
	// newest is the top of the queued tasks. They are pushed by compare-and-swap, and taken all at once.
	newest atomic.Pointer[Task]
	// awake promises that the group's goroutine looks at newest before it parks. It clears awake and
	// then loads newest, and a push is followed by a load of awake. So one of the two sees the other.
	awake  atomic.Bool
	work   *sync.Cond // something was queued, or closed; uses Committer.mu
	parked bool       // its goroutine waits for work; guarded by Committer.mu
	begun  bool       // it has a goroutine; guarded by Committer.mu
	tasks  []*Task    // of the running round; belongs to the group's goroutine

	number   int32 // its place in Committer.groups, from 1; immutable
	direct   int   // tasks that workers run or are about to; guarded by Committer.mu
	held     *Task // queue of those beyond the group's share of the workers; guarded by Committer.mu
	lastHeld *Task // guarded by Committer.mu
}

// Committer schedules the commits of all logs. An append queues the Task of its log. A log has at
// most one commit running, and all appends that arrive meanwhile go into the next, so one sync
// serves every producer that waits.
//
// One call commits all queued tasks of a group. It may hand some of them to workers, which commit
// each log alone and in parallel. Each group has its own goroutine and its own share of the
// workers, so a volume that hangs delays no other. Workers start on demand, and park when idle.
//
// Committer.mu may be taken under the lock of a log.
type Committer struct {
	limit    int
	counters *Counters

	mu sync.Mutex
	// +checklocks:mu
	head *Task // queue of the workers
	// +checklocks:mu
	tail *Task
	// +checklocks:mu
	workers int // started
	// +checklocks:mu
	parked int // of them waiting for work
	// +checklocks:mu
	groups []*taskGroup
	// +checklocks:mu
	closed    bool
	work      *sync.Cond // something was queued, or closed; uses mu
	parkedAll *sync.Cond // a group parked, or the last worker with an empty queue; uses mu
	// +checklocks:mu
	unfinished int // tasks that workers run or that are in their queue
	// +checklocks:mu
	delayed map[*Task]int64
	// delays is len(delayed), for those who do not hold mu.
	delays atomic.Int64
	// +checklocks:mu
	timer *time.Timer // for the earliest of delayed
	// +checklocks:mu
	timerMs int64      // its deadline
	settled *sync.Cond // some task became idle; uses mu
	// +checklocks:mu
	askedMs int64 // when a task was last given to a round or to the workers
	now     func() int64
}

// NewCommitter returns a Committer with at most limit workers for each group. now is the clock, in
// milliseconds.
func NewCommitter(limit int, now func() int64, counters *Counters) *Committer {
	c := &Committer{limit: limit, counters: counters, delayed: map[*Task]int64{}, now: now}
	c.work, c.parkedAll = sync.NewCond(&c.mu), sync.NewCond(&c.mu)
	c.settled = sync.NewCond(&c.mu)
	return c
}

// newGroup adds a group. Its goroutine calls commit with all queued tasks. commit returns when each
// is committed or handed over by direct or pass. It must not keep the slice.
func (c *Committer) newGroup(commit func(tasks []*Task)) *taskGroup {
	g := &taskGroup{commit: commit}
	g.work = sync.NewCond(&c.mu)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.groups = append(c.groups, g)
	g.number = int32(len(c.groups))
	return g
}

// setGroup puts t into a group from its next Enqueue on. A round of the old one may still get it.
func (c *Committer) setGroup(t *Task, g *taskGroup) {
	t.group.Store(g)
}

// Enqueue requests a commit of all that was appended to the log of t before the call. It reports
// whether it has woken the goroutine of the group.
//
// Every append calls it. It takes no lock unless it wakes that goroutine, and it writes to memory
// that other logs use only once for each commit.
func (c *Committer) Enqueue(t *Task) (woke bool) {
	if c.delays.Load() > 0 {
		c.undelay(t)
	}
	for {
		state := t.state.Load()
		if state == taskQueued {
			return false
		}
		// From here on somebody waits for the disk, even if a round that is running hangs. The state
		// changes afterwards, so that a commit is certain to follow, which resets SinceMs.
		if t.SinceMs.Load() == 0 {
			t.SinceMs.CompareAndSwap(0, c.now())
		}
		if state == taskIdle && t.state.CompareAndSwap(taskIdle, taskQueued) {
			break
		}
		if state != taskIdle && t.state.CompareAndSwap(state, taskRequeued) {
			return false
		}
	}
	g := t.group.Load()
	if g != nil && g.push(t) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if g == nil {
		c.pushDirect(t)
		return false
	}
	return c.wake(g)
}

func (c *Committer) undelay(t *Task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.delayed, t)
	c.delays.Store(int64(len(c.delayed)))
}

// AskedWithin says whether a commit waits or runs, or was queued in the last so many milliseconds.
func (c *Committer) AskedWithin(ms int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now()-c.askedMs < ms || c.working()
}

// push queues a task, and reports whether the group's goroutine will find it without a wake.
func (g *taskGroup) push(t *Task) (awake bool) {
	for {
		t.next = g.newest.Load()
		if g.newest.CompareAndSwap(t.next, t) {
			return g.awake.Load()
		}
	}
}

// +checklocks:c.mu
func (c *Committer) pushTo(g *taskGroup, t *Task) {
	if !g.push(t) {
		c.wake(g)
	}
}

// wake makes the goroutine of a group look at its queue, and reports whether it was parked.
//
// +checklocks:c.mu
func (c *Committer) wake(g *taskGroup) (parked bool) {
	g.awake.Store(true)
	switch {
	case g.parked:
		g.parked = false
		g.work.Signal()
		return true
	case !g.begun:
		g.begun = true
		go c.runGroup(g)
	}
	return false
}

// +checklocks:c.mu
func (c *Committer) pushDirect(t *Task) {
	c.askedMs = c.now()
	if g := t.group.Load(); g != nil {
		if g.direct == c.limit {
			if g.held == nil {
				g.held = t
			} else {
				g.lastHeld.next = t
			}
			g.lastHeld = t
			return
		}
		g.direct++
		t.share = g.number
	}
	if c.tail == nil {
		c.head = t
	} else {
		c.tail.next = t
	}
	c.tail = t
	c.unfinished++
	switch {
	case c.unfinished <= c.workers-c.parked: // a worker that is awake will find it
	case c.parked > 0:
		c.parked-- // here, so that the next push does not count on the same worker
		c.work.Signal()
	case c.workers < c.limit*max(len(c.groups), 1):
		c.workers++
		go c.run()
	}
}

// direct hands tasks[i] of a round to the workers, and sets it to nil.
func (c *Committer) direct(tasks []*Task, i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pushDirect(tasks[i])
	tasks[i] = nil
}

// pass hands tasks[i] of a round to the next round of another group, for this one commit.
func (c *Committer) pass(tasks []*Task, i int, to *taskGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pushTo(to, tasks[i])
	tasks[i] = nil
}

// takeMore adds what was queued meanwhile to the running round of g, which calls it, and returns
// all tasks of that round.
func (c *Committer) takeMore(g *taskGroup) []*Task {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.take(g)
	return g.tasks
}

// take moves the queue into the round, oldest first.
//
// +checklocks:c.mu
func (c *Committer) take(g *taskGroup) {
	c.askedMs = c.now()
	from := len(g.tasks)
	for t := g.newest.Swap(nil); t != nil; {
		older := t.next
		t.next = nil
		t.state.CompareAndSwap(taskQueued, taskRunning) // one that another group has passed on is not queued
		g.tasks = append(g.tasks, t)
		t = older
	}
	slices.Reverse(g.tasks[from:])
}

// mayPark reports whether the queue is empty, and then withdraws the promise of awake.
func (g *taskGroup) mayPark() bool {
	if g.newest.Load() == nil {
		g.awake.Store(false)
		if g.newest.Load() == nil {
			return true
		}
	}
	if !g.awake.Load() {
		g.awake.Store(true)
	}
	return false
}

// runGroup is the goroutine of a group.
func (c *Committer) runGroup(g *taskGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for g.mayPark() {
			g.parked = true
			c.parkedAll.Broadcast()
			if c.closed {
				g.begun, g.parked = false, false
				c.parked = 0 // all workers wake up, and each one parks again or ends
				c.work.Broadcast()
				return
			}
			g.work.Wait()
			g.parked = false
		}
		if g.beforeRound != nil {
			c.mu.Unlock()
			g.beforeRound()
			c.mu.Lock()
		}
		g.tasks = g.tasks[:0]
		c.take(g)
		c.mu.Unlock()
		began := time.Now()
		g.commit(g.tasks)
		if g.ownFiles {
			for range g.tasks {
				observe(&c.counters.TaskSeconds, began)
			}
		} else {
			c.counters.round(g.tasks, began)
		}
		c.mu.Lock()
		nowMs := c.now()
		for i, t := range g.tasks {
			if g.tasks[i] = nil; t != nil {
				c.finish(t, nowMs)
			}
		}
	}
}

// +checklocks:c.mu
func (c *Committer) finish(t *Task, nowMs int64) {
	if t.state.CompareAndSwap(taskRunning, taskIdle) {
		c.settled.Broadcast()
		return
	}
	t.SinceMs.CompareAndSwap(0, nowMs)
	t.state.Store(taskQueued)
	if g := t.group.Load(); g != nil {
		c.pushTo(g, t)
	} else {
		c.pushDirect(t)
	}
}

// run is a worker.
func (c *Committer) run() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for c.head == nil {
			if c.closed && !c.groupsBusy() {
				c.workers--
				c.parkedAll.Broadcast()
				return
			}
			c.parked++
			if c.parked == c.workers {
				c.parkedAll.Broadcast()
			}
			c.work.Wait()
		}
		t := c.head
		c.head, t.next = t.next, nil
		if c.head == nil {
			c.tail = nil
		}
		t.state.CompareAndSwap(taskQueued, taskRunning) // one that a round has handed over is not queued
		c.mu.Unlock()
		began := time.Now()
		t.Commit()
		observe(&c.counters.TaskSeconds, began)
		c.mu.Lock()
		c.unfinished--
		c.freeShare(t)
		c.finish(t, c.now())
	}
}

// freeShare gives the worker of t to the next held tasks of its group.
//
// +checklocks:c.mu
func (c *Committer) freeShare(t *Task) {
	if t.share == 0 {
		return
	}
	g := c.groups[t.share-1]
	t.share = 0
	g.direct--
	for g.held != nil && g.direct < c.limit { // more than once if a task has moved to another group
		next := g.held
		g.held, next.next = next.next, nil
		c.pushDirect(next)
	}
}

// groupsBusy reports whether a group has work, and so may still hand some to the workers.
//
// +checklocks:c.mu
func (c *Committer) groupsBusy() bool {
	for _, g := range c.groups {
		if g.begun && !g.parked || g.newest.Load() != nil {
			return true
		}
	}
	return false
}

// working reports whether a task is queued or running.
//
// +checklocks:c.mu
func (c *Committer) working() bool { return c.groupsBusy() || c.head != nil || c.parked < c.workers }

// Wait returns when nothing is queued or running.
func (c *Committer) Wait() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.working() {
		c.parkedAll.Wait()
	}
}

// Close ends the goroutines when the queues are empty, and waits for them.
func (c *Committer) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.timer != nil {
		c.timer.Stop()
	}
	for _, g := range c.groups {
		g.work.Broadcast()
	}
	c.parked = 0
	c.work.Broadcast()
	for c.workers > 0 || c.groupsStarted() {
		c.parkedAll.Wait()
	}
}

// groupsStarted reports whether a group has a goroutine.
//
// +checklocks:c.mu
func (c *Committer) groupsStarted() bool {
	for _, g := range c.groups {
		if g.begun {
			return true
		}
	}
	return false
}

// Delay asks for a commit of t at dueMs (flush.ms).
func (c *Committer) Delay(t *Task, dueMs int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delayed[t] = dueMs
	c.delays.Store(int64(len(c.delayed)))
	if c.timer == nil {
		c.timer = time.AfterFunc(clock.FromMillis(dueMs-c.now()), c.due)
		c.timerMs = dueMs
	} else if dueMs < c.timerMs || c.timerMs == 0 {
		c.timerMs = dueMs
		c.timer.Reset(clock.FromMillis(dueMs - c.now()))
	}
}

// due queues the delayed tasks whose deadline has passed.
func (c *Committer) due() {
	now := c.now()
	var ready []*Task
	c.mu.Lock()
	c.timerMs = 0
	for t, dueMs := range c.delayed {
		if dueMs <= now {
			ready = append(ready, t)
			delete(c.delayed, t)
		} else if c.timerMs == 0 || dueMs < c.timerMs {
			c.timerMs = dueMs
		}
	}
	c.delays.Store(int64(len(c.delayed)))
	if c.timerMs != 0 {
		c.timer.Reset(clock.FromMillis(c.timerMs - now))
	}
	c.mu.Unlock()
	for _, t := range ready {
		c.Enqueue(t)
	}
}

// Settle returns when t is neither queued nor running.
func (c *Committer) Settle(t *Task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for t.state.Load() != taskIdle {
		c.settled.Wait()
	}
}
