package netio

import (
	"cmp"
	"errors"
	"slices"
)

// What a connection counts in the Connections share, besides its TLS buffers. The figures include
// gnet's and the handler's state.
const (
	connectionBytes    = 5 << 10
	tlsConnectionBytes = connectionBytes + 3<<10
	handshakeBytes     = 48 << 10
)

var errDescriptorNeeded = errors.New("the connection was idle, and new partitions need its file " +
	"descriptor; raise the open file limit")

// watchPressure makes the janitor start reviews. Any goroutine.
func (s *Server) watchPressure() {
	select {
	case s.pressure <- struct{}{}:
	default:
	}
}

// review lets the event loops review their connections. It returns whether something is still short.
func (s *Server) review() bool {
	s.frames.serve() // for memory that other users of the share have released
	s.sockets.review()
	for _, l := range s.loops {
		l.reviewDue.Store(true)
		l.wake()
	}
	return s.frames.waiting.Load() > 0 || s.sockets.portionBytes.Load() != 0 || s.quota.excess() > 0
}

func (l *loop) review() {
	for c := l.first; c != nil; {
		following := c.following
		c.reviewFrame()
		c = following
	}
	l.measureSockets()
	l.shed()
}

// LimitDescriptors replaces Config.MaxDescriptors. If more connections are open, those that have
// been idle longest are closed. Any goroutine.
func (s *Server) LimitDescriptors(connections int) {
	s.quota.limitDescriptors(connections)
	if s.quota.excess() == 0 {
		return
	}
	for _, l := range s.loops {
		l.reviewDue.Store(true)
		l.wake()
	}
	s.watchPressure()
}

// shed closes this loop's part of the connections above the limit of descriptors. Those that never
// sent a request go first, and those with a request in progress stay.
func (l *loop) shed() {
	s := l.server
	if s.quota.excess() == 0 {
		return
	}
	var idle []*Conn
	for c := l.first; c != nil; c = c.following {
		if c.head == nil && c.rest == nil && c.claim.lane == nil && !c.isEnding() {
			idle = append(idle, c)
		}
	}
	slices.SortStableFunc(idle, func(a, b *Conn) int {
		return cmp.Or(
			cmp.Compare(min(a.sequence, 1), min(b.sequence, 1)),
			cmp.Compare(a.lastActiveMs, b.lastActiveMs))
	})
	part := l.connections - s.quota.descriptorLimit()/len(s.loops)
	for _, c := range idle[:max(min(part, len(idle), s.quota.excess()), 0)] {
		s.config.Memory.Connections.CountEvictions(1)
		s.memoryFaults.warn("closed a connection", "peer", c.remote.String(), "error", errDescriptorNeeded)
		c.shut(errDescriptorNeeded)
	}
}
