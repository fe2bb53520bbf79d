package netio

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

// A slowStart is a connection whose first request stops the others, which need no response. These
// are more than one read takes, so some wait in the server and some in its socket.
type slowStart struct {
	t      *testing.T
	server *Server
	peer   net.Conn
	tcp    *net.TCPConn
	conn   *Conn
	first  *Slot

	handled atomic.Int64
	closes  atomic.Int64
}

const slowStartRequests = 45

func newSlowStart(t *testing.T, stop func(*Conn)) *slowStart {
	s := &slowStart{t: t}
	started := make(chan struct{})
	handler := &testHandler{close: func(*Conn, error) { s.closes.Add(1) }}
	handler.frame = func(c *Conn, frame *bufpool.Buf) error {
		defer frame.Release()
		if s.conn == nil {
			s.conn, s.first = c, c.Reserve()
			stop(c)
			close(started)
			return nil
		}
		if want := s.handled.Add(1) - 1; int64(frame.B[0]) != want {
			t.Errorf("request %d came as number %d", frame.B[0], want)
		}
		c.Reserve().Drop()
		return nil
	}
	var address string
	s.server, address = startServer(t, handler, nil)
	s.peer = dial(t, address)
	s.tcp = tcpOf(s.peer)
	send(t, s.peer, frameOf([]byte("slow")))
	<-started
	return s
}

// sendRequests returns when they have all arrived.
func (s *slowStart) sendRequests(bytes int) {
	var frames []byte
	for i := range byte(slowStartRequests) {
		frames = append(frames, frameOf(append([]byte{i}, make([]byte, bytes)...))...)
	}
	send(s.t, s.peer, frames)
	testutil.Await(s.t, "the server's socket has all bytes", func() bool {
		var unsent int
		testutil.Must(s.t, withDescriptor(s.tcp, func(fd int) (err error) {
			unsent, err = unix.IoctlGetInt(fd, unix.SIOCOUTQ)
			return err
		}))
		return unsent == 0
	})
}

func (s *slowStart) reset() {
	testutil.Must(s.t, s.tcp.SetLinger(0))
	testutil.Must(s.t, s.tcp.Close())
}

func (s *slowStart) awaitOnClose() {
	testutil.Await(s.t, "OnClose", func() bool { return s.closes.Load() > 0 })
}

func (s *slowStart) expectAllHandled() {
	testutil.Await(s.t, "the connection is released", func() bool {
		stats := s.server.Stats()
		return stats.Connections == 0 && stats.OpenSlots == 0 && stats.OutboundBytes == 0 && s.closes.Load() > 0
	})
	if handled, closes := s.handled.Load(), s.closes.Load(); handled != slowStartRequests || closes != 1 {
		s.t.Errorf("%d of %d requests were handled, and OnClose came %d times", handled, slowStartRequests, closes)
	}
}

func TestArrivedRequestsOutliveTheirPeer(t *testing.T) {
	t.Parallel()
	stops := map[string]struct{ stop, resume func(*Conn) }{
		"held":      {(*Conn).Hold, (*Conn).Unhold},
		"throttled": {func(c *Conn) { c.Mute(time.Hour) }, func(c *Conn) { c.Mute(0) }},
		"backlog":   {func(c *Conn) { c.AddBacklog(netBacklogBytes) }, func(c *Conn) { c.AddBacklog(-netBacklogBytes) }},
	}
	// Each end also completes the first request.
	ends := map[string]func(*slowStart){
		"a reset": func(s *slowStart) {
			s.reset()
			s.awaitOnClose()
			end(s.first, []byte("late"))
		},
		"a response to a closed socket": func(s *slowStart) {
			testutil.Must(s.t, s.peer.Close())
			end(s.first, []byte("late"))
		},
		"a failed send": func(s *slowStart) {
			testutil.Must(s.t, s.peer.Close())
			end(s.first, make([]byte, 8<<20))
			s.awaitOnClose()
		},
		"a close with an unread response": func(s *slowStart) {
			end(s.first, make([]byte, 8<<20))
			testutil.Await(s.t, "a part has left", func() bool { return s.server.Stats().SentBytes > 0 })
			testutil.Must(s.t, s.peer.Close())
			s.awaitOnClose()
		},
		"a close without a response": func(s *slowStart) {
			testutil.Must(s.t, s.peer.Close())
			s.first.Drop()
		},
	}
	for how, stop := range stops {
		for name, endPeer := range ends {
			for _, bytes := range []int{10, 1000} {
				t.Run(how+", "+name+", "+itoa(bytes), func(t *testing.T) {
					s := newSlowStart(t, stop.stop)
					s.sendRequests(bytes)
					endPeer(s)
					if handled := s.handled.Load(); handled > 0 {
						t.Errorf("%d requests did not wait", handled)
					}
					stop.resume(s.conn)
					s.expectAllHandled()
				})
			}
		}
	}
}

func TestDrainFinishesEndedPeers(t *testing.T) {
	t.Parallel()
	for _, resets := range []bool{false, true} {
		s := newSlowStart(t, func(c *Conn) { c.Mute(time.Hour) })
		s.sendRequests(1000)
		s.first.Drop()
		if resets {
			s.reset()
		} else {
			testutil.Must(t, s.tcp.CloseWrite())
		}
		testutil.Await(t, "the end has arrived", func() bool {
			ended := make(chan bool)
			s.conn.Post(func() { ended <- s.conn.peerEnded() })
			return <-ended
		})
		testutil.Must(t, s.server.Drain(t.Context()))
		if handled := s.handled.Load(); handled != slowStartRequests {
			t.Errorf("reset %v: Drain returned after %d requests", resets, handled)
		}
		s.expectAllHandled()
	}
}
