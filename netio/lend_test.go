package netio

import (
	"bytes"
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

// lender is a server of one loop and one connection, whose replies the test ends. No janitor wakes the loop.
type lender struct {
	t      *testing.T
	server *Server
	client net.Conn
	slots  chan *Slot
	closed chan error
}

// firstSend lets a function make the first send of a socket.
type firstSend struct {
	socket
	first func(s socket, b []byte) (int, error)
}

func (s *firstSend) send(vectors [][]byte, more bool) (int, error) {
	if first := s.first; first != nil {
		s.first = nil
		return first(s.socket, vectors[0])
	}
	return s.socket.send(vectors, more)
}

func newLender(t *testing.T, maxInFlight int, first func(socket, []byte) (int, error)) *lender {
	x := &lender{t: t, slots: make(chan *Slot, 2), closed: make(chan error, 1)}
	server, addr := startServer(t, &testHandler{
		open:  func(c *Conn) { c.socket = &firstSend{c.socket, first} },
		frame: func(c *Conn, frame *bufpool.Buf) error { frame.Release(); x.slots <- c.Reserve(); return nil },
		close: func(_ *Conn, err error) { x.closed <- err },
	}, func(c *Config) { c.NumNetworkThreads, c.MaxInFlightPerConnection, c.neverRest = 1, maxInFlight, true })
	x.server, x.client = server, dial(t, addr)
	x.ask().Drop() // gnet's task that brought the connection is over with this
	testutil.Await(t, "nothing is owed", func() bool { return server.Stats().OpenSlots == 0 })
	return x
}

// ask returns the slot of a new request when the loop sleeps.
func (x *lender) ask() *Slot {
	send(x.t, x.client, frameOf([]byte("?")))
	testutil.Await(x.t, "the request is read", func() bool { return len(x.slots) > 0 })
	testutil.Await(x.t, "the loop sleeps", x.server.loops[0].lending.offered.Load)
	return <-x.slots
}

func (x *lender) expect(want []byte) {
	x.t.Helper()
	if got := receiveFrame(x.t, x.client); !bytes.Equal(got, want) {
		x.t.Fatalf("reply %.20q, want %.20q", got, want)
	}
}

func finish(s *Slot, payload []byte) {
	s.Bytes(reply(payload))
	s.Done()
}

// TestWhoSendsAReply: a short one leaves without a wake of its loop; whatever is left over, the loop is woken for.
func TestWhoSendsAReply(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		bytes, maxInFlight int
		first              func(socket, []byte) (int, error)
		wakes              bool
	}{
		"short":  {bytes: netShortReplyBytes - 4},
		"long":   {bytes: netShortReplyBytes, wakes: true},
		"paused": {bytes: 10, maxInFlight: 1, wakes: true},
		"full":   {bytes: 10, wakes: true, first: func(socket, []byte) (int, error) { return 0, errWouldBlock }},
		"a part": {bytes: 10, wakes: true, first: func(s socket, b []byte) (int, error) { return s.send([][]byte{b[:7]}, false) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newLender(t, c.maxInFlight, c.first)
			s, payload := x.ask(), bytes.Repeat([]byte("abc"), c.bytes)[:c.bytes]
			before := x.server.Stats().Wakes
			finish(s, payload)
			x.expect(payload)
			next := x.ask()
			defer next.Drop()
			if got := x.server.Stats(); (got.Wakes > before) != c.wakes || got.OpenSlots != 1 || got.OutboundBytes != 0 || got.SentBytes != int64(4+c.bytes) {
				t.Errorf("%+v after %d wakes; want one more: %v", got, before, c.wakes)
			}
		})
	}
}

func TestLentLoopKeepsTheOrder(t *testing.T) {
	t.Parallel()
	x := newLender(t, 0, nil)
	first, second := x.ask(), x.ask()
	finish(second, []byte("second"))
	finish(first, []byte("first"))
	x.expect([]byte("first"))
	x.expect([]byte("second"))
}

func TestFailedSendForALoopCloses(t *testing.T) {
	t.Parallel()
	x := newLender(t, 0, func(socket, []byte) (int, error) { return 0, unix.ECONNRESET })
	finish(x.ask(), nil)
	expectClosed(t, x.client)
	if err := <-x.closed; !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("closed for %v", err)
	}
}
