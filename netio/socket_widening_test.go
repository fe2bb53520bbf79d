package netio

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/delaylink"
	"kaas/internal/testkit/testutil"
)

// crowdedServer has four places, and its next connections start narrow.
func crowdedServer(t *testing.T) *distantServer {
	const places = 4
	link := delaylink.ForTest(t, time.Millisecond)
	s := startDistant(t, link, places*defaultReceiveBufferBytes, func(c *Config) { c.NumNetworkThreads = 1 })
	for range places + 1 {
		s.exchange(s.dial(link.Server), 0, 0)
	}
	return s
}

// widens sends in bulk, and reports whether the connection then has the usual buffer.
func (s *distantServer) widens(conn net.Conn) bool {
	for range 3 {
		s.exchange(conn, 30_000, 0)
	}
	return s.option(conn, unix.SOL_SOCKET, unix.SO_RCVBUF) == defaultReceiveBufferBytes
}

func (s *distantServer) dialWidened(from *delaylink.End) net.Conn {
	conn := s.dial(from)
	testutil.Await(s.t, "a place", func() bool { return s.widens(conn) })
	return conn
}

func TestOnlySomeNarrowSocketsAreWidened(t *testing.T) {
	t.Parallel()
	s := crowdedServer(t)
	near, distant := s.link.Server, s.link.Client
	consumer := s.dial(near)
	s.exchange(consumer, 0, 50_000)
	if got := s.option(consumer, unix.SOL_SOCKET, unix.SO_RCVBUF); got != narrowReceiveBufferBytes {
		t.Errorf("a consumer has a receive buffer of %d bytes", got)
	}
	first := s.dialWidened(near)
	late := s.dial(near)
	if s.widens(late) {
		t.Error("a near connection has a place beyond the first quarter")
	}
	for _, conn := range []net.Conn{first, s.dialWidened(distant), s.dialWidened(distant), s.dialWidened(distant)} {
		testutil.Must(t, conn.Close())
	}
	testutil.Await(t, "a freed place", func() bool { return s.widens(late) })
}

func TestDistantProducerOfSmallRequestsIsWidened(t *testing.T) {
	t.Parallel()
	s := crowdedServer(t)
	conn := s.dial(s.link.Client)
	testutil.Await(t, "the usual buffer", func() bool {
		s.exchange(conn, 1000, 0)
		return s.option(conn, unix.SOL_SOCKET, unix.SO_RCVBUF) == defaultReceiveBufferBytes
	})
}

func TestIdleSocketGivesItsPlaceToADistantOne(t *testing.T) {
	t.Parallel()
	s := crowdedServer(t)
	var idle []net.Conn
	for range 4 {
		idle = append(idle, s.dialWidened(s.link.Client))
	}
	late := s.dial(s.link.Client)
	if s.widens(late) {
		t.Fatal("there are more widened sockets than places")
	}
	testutil.Await(t, "the place of an idle connection", func() bool {
		s.nowMs.Add(widenedIdleMs)
		s.loops[0].tick.Store(true)
		s.loops[0].wake()
		return s.widens(late)
	})
	narrowed := 0
	for _, conn := range idle {
		if !s.widens(conn) {
			narrowed++
		}
	}
	if narrowed != 1 {
		t.Errorf("%d connections gave up their places", narrowed)
	}
}
