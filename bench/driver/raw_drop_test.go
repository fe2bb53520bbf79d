package driver

import (
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

// The second descriptor stands for that of a child process between its fork and its exec.
func TestDroppedConnectionHasNoEvents(t *testing.T) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	testutil.Must(t, err)
	defer unix.Close(epoll)
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	testutil.Must(t, err)
	second, err := unix.FcntlInt(uintptr(pair[0]), unix.F_DUPFD_CLOEXEC, 0)
	testutil.Must(t, err)
	defer unix.Close(second)
	c := &rawConn{fd: pair[0]}
	s := &rawServer{epoll: epoll, conns: map[int]*rawConn{c.fd: c}}
	testutil.Must(t, s.watch(unix.EPOLL_CTL_ADD, c.fd, unix.EPOLLIN))
	testutil.Must(t, unix.Close(pair[1]))

	s.drop(c)
	if n, err := unix.EpollWait(epoll, make([]unix.EpollEvent, 1), 0); n != 0 {
		t.Errorf("%d events, %v", n, err)
	}
}
