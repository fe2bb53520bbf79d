package broker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/codec"
	"kaas/internal/limits"
	"kaas/obs"
)

const (
	// stalledBytes is the least that a connection must hold to be closed for it.
	stalledBytes = 16 << 10
	// checksPerPatience is how often connections are checked within limits.AnswerUnreadMs.
	checksPerPatience = 10
	// slowReaderFactor extends the patience with a peer that was seen reading. TCP shows the
	// progress of a slow reader only in large steps.
	slowReaderFactor = 6
	// longPollFactor extends it for a request that waits behind a long poll of its own connection.
	longPollFactor = 12
)

// stalledReaders closes connections that hold memory and take no bytes, but only while others wait
// for that memory. A consumer may otherwise leave a response unread for minutes.
type stalledReaders struct {
	// patience replaces limits.AnswerUnreadMs in tests.
	patience time.Duration
	// waiting counts the postponed requests. The checks run while there are any.
	waiting   atomic.Int64
	checking  atomic.Bool
	longWaits obs.Limited

	mu sync.Mutex
	// watched has the open connections that have ever held counted memory.
	// +checklocks:mu
	watched map[*connection]struct{}
}

// readingState is what stalledReaders knows of one connection.
type readingState struct {
	watched     atomic.Bool
	unsentBytes atomic.Int64
	// behindBytes are the frames of postponed requests that wait for earlier responses to leave.
	behindBytes atomic.Int64

	// The event loop owns the rest. takenBytes has not changed since the given time.
	takenBytes int64
	since      time.Time
	advances   int
}

func (s *stalledReaders) watch(c *connection) {
	if c.reading.watched.Load() || c.reading.watched.Swap(true) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watched == nil {
		s.watched = map[*connection]struct{}{}
	}
	if !c.closed.Load() {
		s.watched[c] = struct{}{}
	}
}

// forget is called after c.closed is set.
func (s *stalledReaders) forget(c *connection) {
	if c.reading.watched.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watched, c)
	}
}

func (s *stalledReaders) beginWait(b *Broker) {
	s.waiting.Add(1)
	s.schedule(b)
}

func (s *stalledReaders) schedule(b *Broker) {
	if s.waiting.Load() == 0 || !s.checking.CompareAndSwap(false, true) {
		return
	}
	patience := cmp.Or(s.patience, limits.AnswerUnreadMs*time.Millisecond)
	time.AfterFunc(patience/checksPerPatience, func() {
		s.checkAll(b, patience)
		s.checking.Store(false)
		s.schedule(b)
	})
}

func (s *stalledReaders) checkAll(b *Broker, patience time.Duration) {
	responsesShort := b.dispatch.answers.LongestWait() >= patience/checksPerPatience
	requestsShort := b.memory.Requests.UsedBytes() > b.memory.Requests.LimitBytes()/2
	if !responsesShort && !requestsShort {
		return
	}
	if responsesShort {
		s.longWaits.Warn(b.Logger, "requests wait for memory for responses; "+
			"look for clients that read slowly, or raise the memory limit",
			"waiting", s.waiting.Load(), "limit_bytes", b.dispatch.answers.LimitBytes)
	}
	s.mu.Lock()
	watched := slices.Collect(maps.Keys(s.watched))
	s.mu.Unlock()
	for _, c := range watched {
		holdsFrames := requestsShort && c.reading.behindBytes.Load() >= stalledBytes
		if holdsFrames || responsesShort && c.reading.unsentBytes.Load() >= stalledBytes {
			c.conn.Post(func() { b.closeIfStalled(c, patience, holdsFrames) })
		}
	}
}

// closeIfStalled runs on the connection's event loop.
func (b *Broker) closeIfStalled(c *connection, patience time.Duration, holdsFrames bool) {
	if c.closed.Load() {
		return
	}
	state := &c.reading
	takenBytes, blocked := c.conn.SendProgress()
	switch {
	case state.since.IsZero() || takenBytes != state.takenBytes:
		state.takenBytes = takenBytes
		state.since = time.Now()
		state.advances++
		return
	case !blocked && !holdsFrames:
		return
	case !blocked:
		patience *= longPollFactor
	case state.advances > 2: // the first two may be the peer's receive buffer filling up
		patience *= slowReaderFactor
	}
	if time.Since(state.since) < patience {
		return
	}
	b.memory.Responses.CountEvictions(1)
	b.dispatch.answers.PreferNewest()
	c.conn.Close(&codec.FailedError{Cause: fmt.Errorf(
		"the client has read no response for %v while other requests waited for its memory", patience)})
}
