package coord

import "slices"

// stall ends the waits of Turn.ReplyWithin. The first one that is overdue shows that the log has
// stalled, so all of them end together.
type stall struct {
	timer Timer  // not later than the deadline of the first waiting reply
	batch uint64 // that was overdue last
}

// ReplyWithin is Reply, but gives ErrStalled once such a reply has waited for timeoutMs. What was
// emitted stays in the log, and may be committed later. All calls of a machine give the same timeout.
func (t *Turn) ReplyWithin(timeoutMs int64, reply func(err error)) {
	c, deadlineMs := t.core, t.NowMs+timeoutMs
	p := parkedReply{batch: c.batchToAwait(), reply: reply, deadlineMs: deadlineMs}
	if p.batch > c.committed && !c.stall.timer.Active() {
		c.timers.schedule(&c.stall.timer, deadlineMs)
	}
	c.awaitCommit(p)
}

// Stalled reports whether the log has yet to commit a batch for which ReplyWithin gave up, or does
// not take the queued ones. A machine then refuses what clients would repeat, because each attempt
// would add records that stay in memory.
func (t *Turn) Stalled() bool {
	c := t.core
	return c.stall.batch > c.committed || c.queue != nil && c.queue.congested(c.emittedBytes)
}

func hasDeadline(p parkedReply) bool { return p.deadlineMs != 0 }

func (c *core) expireReplies(t *Turn) {
	waiting := c.parked[c.parkedHead:]
	first := slices.IndexFunc(waiting, hasDeadline)
	if first < 0 {
		return
	}
	if waiting[first].deadlineMs > t.NowMs {
		c.timers.schedule(&c.stall.timer, waiting[first].deadlineMs)
		return
	}
	c.stall.batch = waiting[first].batch
	for i := range waiting {
		if p := waiting[i]; hasDeadline(p) {
			waiting[i].reply = func(error) {} // after a panic, end must not call it again
			p.reply(ErrStalled)
		}
	}
	c.parked = c.parked[:c.parkedHead+len(slices.DeleteFunc(waiting, hasDeadline))]
}
