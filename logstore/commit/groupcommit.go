package commit

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
)

// The values of Task.state. Enqueue changes idle to queued and running to again, without a lock. The
// other changes are made under Committer.mu.
const (
	idle    uint32 = iota
	queued         // waits for a worker
	running        // a worker syncs it
	again          // running, and appended to meanwhile
)

// Task is one log that is committed. Its owner sets Commit, Owner and Group before the first Enqueue.
type Task struct {
	SinceMs atomic.Int64 // since when a commit is queued or runs; the commit sets it to 0 when the disk has answered. First: appends look at it
	Commit  func()       // commits this log alone; runs on a worker, one at a time
	Owner   any          // for the Commit of the group

	group atomic.Pointer[Group] // nil: Commit is called for each
	state atomic.Uint32
	share int32 // number of the group in whose share of the workers it is counted, 0: none; owner: Committer.mu
	next  *Task // owner: whoever queues the task, then Committer.mu
}

// Group are logs that are committed together: those of one volume.
type Group struct {
	// BeforeRound may delay a round, which then also takes what was queued meanwhile. It runs on the
	// group's goroutine with no lock held. Set it before the first Enqueue, or leave it nil.
	BeforeRound func()
	// OwnFiles counts each task of its rounds as one that was committed alone. Set it likewise.
	OwnFiles bool

	commit func(tasks []*Task)
	// newest is the top of the queued tasks. They are pushed by compare-and-swap, and taken all at once.
	newest atomic.Pointer[Task]
	// awake promises that the group's goroutine looks at newest before it parks. It clears awake and
	// then loads newest, and a push is followed by a load of awake. So one of the two sees the other.
	awake  atomic.Bool
	work   *sync.Cond // something was queued, or closed; uses Committer.mu
	parked bool       // its goroutine waits for work; owner: Committer.mu
	begun  bool       // it has a goroutine; owner: Committer.mu
	tasks  []*Task    // scratch; owner: the group's goroutine

	number   int32 // its place in Committer.groups, from 1; immutable
	direct   int   // tasks that workers run or are about to; owner: Committer.mu
	held     *Task // queue of those beyond the group's share of the workers; owner: Committer.mu
	lastHeld *Task // owner: Committer.mu
}

// Committer is the group commit: appenders queue their partition. The partitions of a group are committed together by one
// call, which hands those that it would rather not take to workers, which commit each alone and in parallel. While a
// partition is being committed all its appends gather for the next commit, so one sync serves every producer that waits.
//
// Workers are started on demand, at most limit for each group, and park when nothing is queued. Each group also has one
// goroutine of its own. So a volume that hangs keeps no other waiting.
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
	groups []*Group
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

// NewCommitter makes one with at most limit workers for each group; now is the clock, in milliseconds.
func NewCommitter(limit int, now func() int64, counters *Counters) *Committer {
	c := &Committer{limit: limit, counters: counters, delayed: map[*Task]int64{}, now: now}
	c.work, c.parkedAll = sync.NewCond(&c.mu), sync.NewCond(&c.mu)
	c.settled = sync.NewCond(&c.mu)
	return c
}

// NewGroup makes a group. commit gets everything of the group that was queued, on the group's goroutine, and returns when it
// is committed; it may hand over some of it (Direct). The slice is the Committer's.
func (c *Committer) NewGroup(commit func(tasks []*Task)) *Group {
	g := &Group{commit: commit}
	g.work = sync.NewCond(&c.mu)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.groups = append(c.groups, g)
	g.number = int32(len(c.groups))
	return g
}

// SetGroup puts t into a group from its next Enqueue on. A round of the old one may still get it.
func (c *Committer) SetGroup(t *Task, g *Group) {
	t.group.Store(g)
}

// Enqueue asks for a commit of everything that was appended to p before the call. woke: the goroutine of p's group had nothing to do.
//
// Every append calls it. It takes no lock unless it wakes that goroutine, and it writes to memory
// that other logs use only once for each commit.
func (c *Committer) Enqueue(p *Task) (woke bool) {
	if c.delays.Load() > 0 {
		c.undelay(p)
	}
	for {
		state := p.state.Load()
		if state == queued {
			return false
		}
		// From here on somebody waits for the disk, even if a round that is running hangs. The state
		// changes afterwards, so that a commit is certain to follow, which resets SinceMs.
		if p.SinceMs.Load() == 0 {
			p.SinceMs.CompareAndSwap(0, c.now())
		}
		if state == idle && p.state.CompareAndSwap(idle, queued) {
			break
		}
		if state != idle && p.state.CompareAndSwap(state, again) {
			return false
		}
	}
	g := p.group.Load()
	if g != nil && g.push(p) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if g == nil {
		c.pushDirect(p)
		return false
	}
	return c.wake(g)
}

func (c *Committer) undelay(p *Task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.delayed, p)
	c.delays.Store(int64(len(c.delayed)))
}

// AskedWithin says whether a commit waits or runs, or was queued in the last so many milliseconds.
func (c *Committer) AskedWithin(ms int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now()-c.askedMs < ms || c.working()
}

// push queues a task, and reports whether the group's goroutine will find it without a wake.
func (g *Group) push(p *Task) (awake bool) {
	for {
		p.next = g.newest.Load()
		if g.newest.CompareAndSwap(p.next, p) {
			return g.awake.Load()
		}
	}
}

// +checklocks:c.mu
func (c *Committer) pushTo(g *Group, p *Task) {
	if !g.push(p) {
		c.wake(g)
	}
}

// wake makes the goroutine of a group look at its queue, and reports whether it was parked.
//
// +checklocks:c.mu
func (c *Committer) wake(g *Group) (parked bool) {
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
func (c *Committer) pushDirect(p *Task) {
	c.askedMs = c.now()
	if g := p.group.Load(); g != nil {
		if g.direct == c.limit {
			if g.held == nil {
				g.held = p
			} else {
				g.lastHeld.next = p
			}
			g.lastHeld = p
			return
		}
		g.direct++
		p.share = g.number
	}
	if c.tail == nil {
		c.head = p
	} else {
		c.tail.next = p
	}
	c.tail = p
	c.unfinished++
	switch {
	case c.unfinished <= c.workers-c.parked: // one that is awake has yet to look at the queue
	case c.parked > 0:
		c.parked-- // counted out here, so that the next push does not wake the same worker
		c.work.Signal()
	case c.workers < c.limit*max(len(c.groups), 1):
		c.workers++
		go c.run()
	}
}

// Direct hands tasks[i] of a round to the workers; the round has no more to do with it.
func (c *Committer) Direct(tasks []*Task, i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pushDirect(tasks[i])
	tasks[i] = nil
}

// Pass hands tasks[i] of a round to the next round of another group, for this one commit.
func (c *Committer) Pass(tasks []*Task, i int, to *Group) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pushTo(to, tasks[i])
	tasks[i] = nil
}

// TakeMore adds what was queued meanwhile to the running round of g, which calls it, and returns
// all tasks of that round.
func (c *Committer) TakeMore(g *Group) []*Task {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.take(g)
	return g.tasks
}

// take moves the queue into the round, oldest first.
//
// +checklocks:c.mu
func (c *Committer) take(g *Group) {
	c.askedMs = c.now()
	from := len(g.tasks)
	for p := g.newest.Swap(nil); p != nil; {
		older := p.next
		p.next = nil
		p.state.CompareAndSwap(queued, running) // one that was passed on is running, or wanted again, already
		g.tasks = append(g.tasks, p)
		p = older
	}
	slices.Reverse(g.tasks[from:])
}

// mayPark reports whether the queue is empty, and then withdraws the promise of awake.
func (g *Group) mayPark() bool {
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
func (c *Committer) runGroup(g *Group) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for g.mayPark() {
			g.parked = true
			c.parkedAll.Broadcast()
			if c.closed {
				g.begun, g.parked = false, false
				c.parked = 0 // woken without being counted out; who finds nothing to do counts itself in again, or ends
				c.work.Broadcast()
				return
			}
			g.work.Wait()
			g.parked = false
		}
		if g.BeforeRound != nil {
			c.mu.Unlock()
			g.BeforeRound()
			c.mu.Lock()
		}
		g.tasks = g.tasks[:0]
		c.take(g)
		c.mu.Unlock()
		began := time.Now()
		g.commit(g.tasks)
		if g.OwnFiles {
			for range g.tasks {
				observe(&c.counters.TaskSeconds, began)
			}
		} else {
			c.counters.round(g.tasks, began)
		}
		c.mu.Lock()
		nowMs := c.now()
		for i, p := range g.tasks {
			if g.tasks[i] = nil; p != nil {
				c.finish(p, nowMs)
			}
		}
	}
}

// +checklocks:c.mu
func (c *Committer) finish(p *Task, nowMs int64) {
	if p.state.CompareAndSwap(running, idle) {
		c.settled.Broadcast()
		return
	}
	p.SinceMs.CompareAndSwap(0, nowMs)
	p.state.Store(queued)
	if g := p.group.Load(); g != nil {
		c.pushTo(g, p)
	} else {
		c.pushDirect(p)
	}
}

// run is a worker.
func (c *Committer) run() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for c.head == nil {
			if c.closed && !c.grouped() {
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
		p := c.head
		c.head, p.next = p.next, nil
		if c.head == nil {
			c.tail = nil
		}
		p.state.CompareAndSwap(queued, running) // handed over by a round it is running, or wanted again, already
		c.mu.Unlock()
		began := time.Now()
		p.Commit()
		observe(&c.counters.TaskSeconds, began)
		c.mu.Lock()
		c.unfinished--
		c.freeShare(p)
		c.finish(p, c.now())
	}
}

// freeShare gives the worker that p had to the next tasks of its group.
//
// +checklocks:c.mu
func (c *Committer) freeShare(p *Task) {
	if p.share == 0 {
		return
	}
	g := c.groups[p.share-1]
	p.share = 0
	g.direct--
	for g.held != nil && g.direct < c.limit { // more than once if a task has moved to another group
		next := g.held
		g.held, next.next = next.next, nil
		c.pushDirect(next)
	}
}

// grouped says that a group has work, or may hand some over.
//
// +checklocks:c.mu
func (c *Committer) grouped() bool {
	for _, g := range c.groups {
		if g.begun && !g.parked || g.newest.Load() != nil {
			return true
		}
	}
	return false
}

// working says that something is queued or running.
//
// +checklocks:c.mu
func (c *Committer) working() bool { return c.grouped() || c.head != nil || c.parked < c.workers }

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
	for c.workers > 0 || c.begun() {
		c.parkedAll.Wait()
	}
}

// begun says that a group has a goroutine.
//
// +checklocks:c.mu
func (c *Committer) begun() bool {
	for _, g := range c.groups {
		if g.begun {
			return true
		}
	}
	return false
}

// Delay asks for a commit of p at dueMs (flush.ms).
func (c *Committer) Delay(p *Task, dueMs int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delayed[p] = dueMs
	c.delays.Store(int64(len(c.delayed)))
	if c.timer == nil {
		c.timer = time.AfterFunc(clock.FromMillis(dueMs-c.now()), c.due)
		c.timerMs = dueMs
	} else if dueMs < c.timerMs || c.timerMs == 0 {
		c.timerMs = dueMs
		c.timer.Reset(clock.FromMillis(dueMs - c.now()))
	}
}

// due queues every delayed partition whose time has come.
func (c *Committer) due() {
	now := c.now()
	var ready []*Task
	c.mu.Lock()
	c.timerMs = 0
	for p, dueMs := range c.delayed {
		if dueMs <= now {
			ready = append(ready, p)
			delete(c.delayed, p)
		} else if c.timerMs == 0 || dueMs < c.timerMs {
			c.timerMs = dueMs
		}
	}
	c.delays.Store(int64(len(c.delayed)))
	if c.timerMs != 0 {
		c.timer.Reset(clock.FromMillis(c.timerMs - now))
	}
	c.mu.Unlock()
	for _, p := range ready {
		c.Enqueue(p)
	}
}

// Settle returns when p is neither queued nor running.
func (c *Committer) Settle(p *Task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p.state.Load() != idle {
		c.settled.Wait()
	}
}
