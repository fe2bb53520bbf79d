package coord

import (
	"slices"
	"sort"
	"sync/atomic"

	"kaas/internal/contain"
)

// loadedBatch is the number of the batch that stands for everything that the load has replayed.
const loadedBatch = 1

// leaderCheck holds the replies of Turn.ReplyAfter until a fenced log has confirmed its leader.
// Unlike core.confirm it takes no batch number, so it does not queue behind commits.
// One confirmation runs at a time.
type leaderCheck struct {
	waiting []parkedReply
	// asked is how many of waiting were there when the running confirmation began; 0 if none runs.
	// The others need the next one, because the log may have been taken over in between.
	asked     int
	confirmed atomic.Bool // set by done, on any goroutine
	done      func(error) // made once, so that a confirmation allocates nothing
}

func (c *core) parkAfter(batch uint64, reply func(err error)) {
	p := parkedReply{batch: max(batch, loadedBatch), reply: reply}
	// Only the commit of a batch that is appended after the request confirms the leader.
	if c.checkLeader != nil && p.batch <= c.appended {
		c.leader.waiting = append(c.leader.waiting, p)
		return
	}
	c.awaitCommit(p)
}

// awaitCommit keeps the reply until its batch is committed. Replies of one batch keep their order.
func (c *core) awaitCommit(p parkedReply) {
	if p.batch <= c.committed {
		p.reply(nil)
		return
	}
	waiting := c.parked[c.parkedHead:]
	at := len(waiting)
	if at > 0 && waiting[at-1].batch > p.batch {
		at = sort.Search(at, func(i int) bool { return waiting[i].batch > p.batch })
	}
	c.parked = slices.Insert(c.parked, c.parkedHead+at, p)
}

// askLeader begins a confirmation if replies need one and none runs.
func (c *core) askLeader() {
	l := &c.leader
	if l.asked > 0 || len(l.waiting) == 0 {
		return
	}
	defer contain.Fatal()
	if l.done == nil {
		l.done = func(err error) {
			l.confirmed.Store(err == nil)
			c.commits.done(0, err) // commits no batch
		}
	}
	l.asked = len(l.waiting)
	c.checkLeader(l.done)
}

// releaseConfirmed passes on the replies whose confirmation has come, and asks for the next one.
func (c *core) releaseConfirmed() {
	l := &c.leader
	c.askLeader()
	for l.confirmed.Swap(false) {
		for i, p := range l.waiting[:l.asked] {
			l.waiting[i].reply = nil // after a panic, end must not call it again
			c.awaitCommit(p)
		}
		l.waiting = slices.Delete(l.waiting, 0, l.asked)
		l.asked = 0
		c.askLeader()
	}
}
