package netio

import (
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/base/budget"
	"kaas/internal/base/bufpool"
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
