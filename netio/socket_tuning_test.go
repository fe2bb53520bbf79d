package netio

import (
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/delaylink"
	"kaas/internal/testkit/testutil"
)

func TestOnlySomeReceiveBuffersMayGrow(t *testing.T) {
	t.Parallel()
	var fixed, unsupported atomic.Bool
	h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		locks, err := unix.GetsockoptInt(c.gnet.fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
		unsupported.Store(err != nil)
		fixed.Store(locks&unix.SOCK_RCVBUF_LOCK != 0)
		return echo(c, frame)
	}}
	m := budget.Budget{Sockets: budget.NewShare("sockets", tunedSocketBytes)}
	s, addr := startWithMemory(t, h, m, nil)
	first, second, payload := dial(t, addr), dial(t, addr), make([]byte, 100_000)
	expectEchoOf(t, first, payload)
	if unsupported.Load() {
		t.Skip("this kernel has no SO_BUF_LOCK")
	}
	if fixed.Load() {
		t.Error("the first socket may not grow")
	}
	expectEchoOf(t, second, payload)
	if !fixed.Load() {
		t.Error("the second socket may grow beyond the share")
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	testutil.Await(t, "a free place", func() bool { return s.sockets.tuned.Load() == 0 })
	expectEchoOf(t, second, payload)
	if fixed.Load() {
		t.Error("the second socket did not get the free place")
	}
}

func bufferedBytes(fd int) int64 {
	queuedBytes, _ := socketBytes(fd)
	return queuedBytes
}

func TestGrownSocketKeepsItsPlaceUnderPressure(t *testing.T) {
	t.Parallel()
	link := delaylink.ForTest(t, time.Millisecond)
	s := startDistant(t, link, tunedSocketBytes, nil)
	conn := s.dial(link.Server)
	s.exchange(conn, 100_000, 0)
	s.ask(conn, func(c *Conn) int {
		c.limitSocket(leastPortionBytes)
		return 0
	})
	if tuned := s.sockets.tuned.Load(); tuned != 1 {
		t.Errorf("%d places are taken", tuned)
	}
}

// The buffers start large here, so that the test does not depend on the kernel's tuning.
func TestLargeBufferStopsGrowingAndTakesItsPlaces(t *testing.T) {
	t.Parallel()
	link := delaylink.ForTest(t, time.Millisecond)
	testutil.Must(t, link.Server.SetTCP("rmem", "4096 "+itoa(3*tunedSocketBytes)+" "+itoa(8*tunedSocketBytes)))
	s := startDistant(t, link, 8*tunedSocketBytes, nil)
	conn := s.dial(link.Server)
	s.exchange(conn, 10_000, 0)
	locks := s.ask(conn, func(c *Conn) int {
		c.loop.measureSockets()
		locks, err := unix.GetsockoptInt(c.gnet.fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
		if err != nil {
			return unix.SOCK_RCVBUF_LOCK // this kernel cannot stop the tuning
		}
		return locks
	})
	if tuned := s.sockets.tuned.Load(); tuned != 3 || locks&unix.SOCK_RCVBUF_LOCK == 0 {
		t.Errorf("%d places are taken, and SO_BUF_LOCK is %d", tuned, locks)
	}
	testutil.Must(t, conn.Close())
	testutil.Await(t, "free places", func() bool { return s.sockets.tuned.Load() == 0 })
}
