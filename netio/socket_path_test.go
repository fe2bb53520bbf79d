package netio

import (
	"encoding/binary"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/delaylink"
	"kaas/internal/testkit/testutil"
)

const testSendBufferBytes = 100 << 10

// distantServer is a server at one end of a delayed link. It answers each request with as many
// bytes as its first four say, after running the test's function on the event loop.
type distantServer struct {
	*Server
	t       *testing.T
	link    *delaylink.Link
	address string
	calls   chan func(*Conn)
}

func startDistant(t *testing.T, link *delaylink.Link, shareBytes int64, change func(*Config)) *distantServer {
	s := &distantServer{t: t, link: link, calls: make(chan func(*Conn), 1)}
	h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		select {
		case call := <-s.calls:
			call(c)
		default:
		}
		slot := c.Reserve()
		slot.Bytes(reply(make([]byte, binary.BigEndian.Uint32(frame.B))))
		frame.Release()
		slot.Done()
		return nil
	}}
	t.Cleanup(func() {
		if m := &s.sockets; m.windows.takenBytes.Load() != 0 || m.unsent.takenBytes.Load() != 0 {
			t.Errorf("closed connections hold %d and %d bytes", m.windows.takenBytes.Load(), m.unsent.takenBytes.Load())
		}
	})
	m := budget.Budget{Sockets: budget.NewShare("sockets", shareBytes)}
	testutil.Must(t, link.Server.Do(func() error {
		s.Server, s.address = startWithMemory(t, h, m, func(c *Config) {
			c.Listeners[0].Address = link.Server.Address(0)
			c.SocketSendBufferBytes, c.SendBufferFollowsPath = testSendBufferBytes, true
			if change != nil {
				change(c)
			}
		})
		return nil
	}))
	return s
}

func (s *distantServer) dial(from *delaylink.End) net.Conn {
	conn, err := from.Dial(s.t.Context(), "tcp", s.address)
	testutil.Must(s.t, err)
	s.t.Cleanup(func() { conn.Close() })
	return conn
}

func (s *distantServer) exchange(conn net.Conn, requestBytes, responseBytes int) {
	request := make([]byte, max(requestBytes, 4))
	binary.BigEndian.PutUint32(request, uint32(responseBytes))
	bePatient(s.t, conn)
	send(s.t, conn, frameOf(request))
	receiveFrame(s.t, conn)
}

// ask returns what f finds on the server's side of a connection.
func (s *distantServer) ask(conn net.Conn, f func(*Conn) int) int {
	result := make(chan int, 1)
	s.calls <- func(c *Conn) { result <- f(c) }
	s.exchange(conn, 0, 0)
	return <-result
}

func (s *distantServer) option(conn net.Conn, level, option int) int {
	return s.ask(conn, func(c *Conn) int {
		value, err := unix.GetsockoptInt(c.gnet.fd, level, option)
		if err != nil {
			s.t.Error(err)
		}
		return value
	})
}

func TestFixedSendBuffer(t *testing.T) {
	t.Parallel()
	link := delaylink.ForTest(t, 4*time.Millisecond)
	usual := startDistant(t, link, 64<<20, nil)
	configured := startDistant(t, link, 64<<20, func(c *Config) { c.SendBufferFollowsPath = false })
	for s, from := range map[*distantServer]*delaylink.End{usual: link.Server, configured: link.Client} {
		conn := s.dial(from)
		s.exchange(conn, 0, 1<<20)
		if got := s.option(conn, unix.SOL_SOCKET, unix.SO_SNDBUF); got != 2*testSendBufferBytes {
			t.Errorf("from %v: a send buffer of %d bytes", from.Addr, got)
		}
		if got := s.option(conn, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); got != 0 {
			t.Errorf("from %v: at most %d unsent bytes", from.Addr, got)
		}
	}
}

func TestDistantSendBufferIsTheLargestAllowed(t *testing.T) {
	t.Parallel()
	var settable int
	if !scanSysctl("core/wmem_max", &settable) {
		t.Skip("net.core.wmem_max is hidden")
	}
	const shareBytes = 64 << 20
	settable = 2 * min(settable, shareBytes/8)
	for _, tuned := range []int{settable / 2, 2 * settable} {
		link := delaylink.ForTest(t, 10*time.Millisecond)
		testutil.Must(t, link.Server.SetTCP("wmem", "4096 16384 "+itoa(tuned)))
		s := startDistant(t, link, shareBytes, nil)
		conn := s.dial(link.Client)
		first := s.option(conn, unix.SOL_SOCKET, unix.SO_SNDBUF)
		if tuned < settable {
			if first != settable {
				t.Errorf("a send buffer of %d bytes, want %d", first, settable)
			}
			continue
		}
		testutil.Await(t, "the kernel to enlarge the buffer", func() bool {
			s.exchange(conn, 0, 1<<20)
			return s.option(conn, unix.SOL_SOCKET, unix.SO_SNDBUF) > max(first, 2*testSendBufferBytes)
		})
	}
}

func TestDistantPeerThatNeverReadsHoldsLittle(t *testing.T) {
	t.Parallel()
	link := delaylink.ForTest(t, 2*time.Millisecond)
	conns := make(chan *Conn, 1)
	s := startDistant(t, link, 64<<20, nil)
	s.calls <- func(c *Conn) { conns <- c }
	send(t, s.dial(link.Client), frameOf(binary.BigEndian.AppendUint32(nil, 4<<20)))
	c := <-conns
	held := make(chan int64)
	var bytes int64
	testutil.Await(t, "a full socket", func() bool {
		c.Post(func() {
			if !c.blocked {
				held <- 0
				return
			}
			held <- bufferedBytes(c.gnet.fd)
		})
		bytes = <-held
		return bytes > 0
	})
	if bytes > 1<<20 {
		t.Errorf("the socket holds %d bytes", bytes)
	}
}

func TestUnsentBytesFollowThePathWithinTheShare(t *testing.T) {
	t.Parallel()
	const shareBytes, usual = 8 << 20, 2 * testSendBufferBytes
	const most = usual + shareBytes/unsentParts/allowanceParts
	link := delaylink.ForTest(t, 10*time.Millisecond)
	s := startDistant(t, link, shareBytes, nil)
	conn := s.dial(link.Client)
	unsent := func() int { return s.option(conn, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) }
	if got := unsent(); got != usual {
		t.Errorf("a path that has carried nothing may have %d unsent bytes", got)
	}
	testutil.Await(t, "all that the share allows", func() bool {
		s.exchange(conn, 0, 4<<20)
		return unsent() == most
	})
	testutil.Await(t, "an idle connection to give it back", func() bool {
		for _, l := range s.loops {
			l.tick.Store(true)
			l.wake()
		}
		return unsent() == usual
	})
}

// The share has one place of socket_tuning.go, so only granted windows let all of them grow.
func TestDistantProducersShareTheWindows(t *testing.T) {
	t.Parallel()
	const producers, shareBytes = 3, tunedSocketBytes
	link := delaylink.ForTest(t, 10*time.Millisecond)
	s := startDistant(t, link, shareBytes, nil)
	var conns []net.Conn
	for range producers {
		conns = append(conns, s.dial(link.Client))
	}
	const even = defaultReceiveBufferBytes + shareBytes/(producers+allowanceParts-1)
	testutil.Await(t, "even windows", func() bool {
		areEven := true
		for _, conn := range conns {
			s.exchange(conn, 2<<20, 0)
			window := s.option(conn, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP)
			areEven = areEven && window > even*9/10 && window < even*11/10
		}
		return areEven
	})
	for _, conn := range conns[1:] {
		testutil.Must(t, conn.Close())
	}
	testutil.Await(t, "the last one to get more", func() bool {
		s.exchange(conns[0], 2<<20, 0)
		return s.option(conns[0], unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP) == defaultReceiveBufferBytes+shareBytes/4
	})
}

func TestDistantWindowShrinksWhileTheShareIsShort(t *testing.T) {
	t.Parallel()
	const shareBytes = 2 << 20
	link := delaylink.ForTest(t, 10*time.Millisecond)
	s := startDistant(t, link, shareBytes, quickReviews)
	conn := s.dial(link.Client)
	await := func(what string, holds func(window int) bool) {
		testutil.Await(t, what, func() bool {
			s.exchange(conn, 1<<20, 0)
			return holds(s.option(conn, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP))
		})
	}
	isWhole := func(window int) bool { return window == defaultReceiveBufferBytes+shareBytes/4 }
	await("the whole window", isWhole)
	s.sockets.share.Take(shareBytes)
	s.tighten()
	await("a smaller window", func(window int) bool {
		return window > shareBytes/16 && window <= defaultReceiveBufferBytes+shareBytes/16
	})
	s.sockets.share.Release(shareBytes)
	await("the whole window again", isWhole)
}

func TestConfiguredReceiveBufferStays(t *testing.T) {
	t.Parallel()
	link := delaylink.ForTest(t, time.Millisecond)
	s := startDistant(t, link, 64<<20, func(c *Config) { c.SocketReceiveBufferBytes = 100 << 10 })
	conn := s.dial(link.Client)
	s.exchange(conn, 4<<20, 0)
	if got := s.option(conn, unix.SOL_SOCKET, unix.SO_RCVBUF); got != 200<<10 || s.sockets.windows.takenBytes.Load() != 0 {
		t.Errorf("a receive buffer of %d bytes, and %d are granted", got, s.sockets.windows.takenBytes.Load())
	}
}
