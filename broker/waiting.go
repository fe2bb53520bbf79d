package broker

import (
	"context"
	"time"

	"kaas/codec"
	"kaas/netio"
)

const (
	// poolWait is how long a request waits for a place in a full worker pool before it gets a
	// retriable error. A change must not start after its client has given up, usually at 30 s.
	poolWait = 20 * time.Second
	// Of the Produce requests in a deep pipeline, one in producesCounted is counted for them all,
	// at pipelinedProduceBytes each. That keeps the counting off the common path.
	producesCounted       = 16
	pipelinedProduceBytes = 1 << 10
)

// newAnswerBudget connects the share for responses to the connections.
func (b *Broker) newAnswerBudget() *codec.AnswerBudget {
	return &codec.AnswerBudget{
		LimitBytes: b.memory.Responses.PlannedBytes(),
		Share:      b.memory.Responses,
		Postpone:   b.postpone,
		Refused: func(r *codec.Request, err *codec.AnswerError) {
			b.refused("memory of answers")
			b.dispatch.refusedAnswers.Warn(b.Logger, "request refused",
				"api", r.API.Name, "remote", r.Session.RemoteHost, "error", err)
		},
		Evict: func(s *codec.Session, err error) { s.Context.(*connection).conn.Close(err) },
		Unsent: func(s *codec.Session, bytes int64) {
			c := s.Context.(*connection)
			c.reading.unsentBytes.Add(bytes)
			b.dispatch.readers.watch(c)
		},
	}
}

// admit reserves the estimate for a new request, on the event loop. After false the request waits.
func (b *Broker) admit(c *connection, r *codec.Request) bool {
	switch depth := c.conn.InFlight(); {
	case depth == 1:
	case r.Key != produceKey:
		r.CountPipelined()
	case depth >= producesCounted:
		c.deepProduces++
		if c.deepProduces%producesCounted == 0 {
			r.CountPipelined()
			r.ReservedBytes = producesCounted * pipelinedProduceBytes
		}
	}
	// Estimates are for the worst case. A handler that needs more than this reserves it.
	estimate := min(int64(r.API.Estimate(r.Header, len(r.Body))), r.Answers.LimitBytes/4)
	return r.Need(max(estimate, r.ReservedBytes))
}

// postpone lets a request wait for memory, and stops reading its connection meanwhile. It joins the
// queue when the responses before it have left, so each connection has at most one place there.
func (b *Broker) postpone(r *codec.Request) {
	c := connectionOf(r)
	frameBytes := int64(r.FrameBytes())
	c.conn.Hold()
	c.reading.behindBytes.Add(frameBytes)
	b.dispatch.readers.watch(c)
	b.dispatch.readers.beginWait(b)
	resume := func() {
		defer c.conn.Unhold()
		b.dispatch.readers.waiting.Add(-1)
		if !c.dropIfClosed(r) {
			b.handle(c, r)
		}
	}
	r.Sink.(*netio.Slot).WhenFirst(func() {
		c.reading.behindBytes.Add(-frameBytes)
		r.AwaitMemory(func() { c.conn.Post(resume) })
	})
}

// givenUp reports whether a request that has not started is dropped because its client is gone. A
// Produce stays, because a producer with acks=0 may close its connection without waiting.
func (c *connection) givenUp(key int16) bool { return key != produceKey && c.closed.Load() }

// dropIfClosed ends a request that has waited, if it is given up.
func (c *connection) dropIfClosed(r *codec.Request) bool {
	if !c.givenUp(r.Key) {
		return false
	}
	r.Sink.Drop()
	r.Finish()
	return true
}

// awaitPool takes over a request whose worker pool is full.
func (b *Broker) awaitPool(r *codec.Request) {
	pool := b.poolOf(r)
	if pool == nil {
		b.refuse(r, "worker pool")
		return
	}
	r.ReleaseAnswer() // a resource store that hangs must not keep memory from fetches
	go func() {
		defer r.Guard().Recover(b.Logger)
		ctx, cancel := context.WithTimeout(context.Background(), poolWait)
		defer cancel()
		if !pool.SubmitWait(ctx, codec.Guarded(r, b.Logger, handlePooled)) {
			b.refuse(r, "worker pool")
		}
	}()
}
