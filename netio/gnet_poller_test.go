package netio

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"

	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

func TestGnetVersion(t *testing.T) {
	t.Parallel()
	const reviewed = "v2.10.2"
	mod, err := os.ReadFile("../go.mod")
	testutil.Must(t, err)
	const module = "github.com/panjf2000/gnet/v2 "
	if strings.Count(string(mod), module) != 1 || !strings.Contains(string(mod), module+reviewed+"\n") {
		t.Errorf("gnet_poller.go was reviewed for gnet %s, and go.mod has another. Compare it with gnet's "+
			"pkg/netpoll/poller_epoll_default.go and eventloop_unix.go, then update this test and docs/dev/network.md.", reviewed)
	}
}

func TestChangedGnetFieldsAreErrors(t *testing.T) {
	t.Parallel()
	type poller struct{ fd int }
	conn := &struct{ poller, missing *poller }{poller: &poller{fd: 7}}
	if fd, err := privateField[int](conn, "poller", "fd"); err != nil || fd != &conn.poller.fd {
		t.Errorf("got %p, %v, want %p", fd, err, &conn.poller.fd)
	}
	for want, path := range map[string][]string{
		"fd is a int":       {"poller", "fd"},
		"no field efd":      {"poller", "efd"},
		"cannot look up x":  {"poller", "fd", "x"},
		"cannot look up fd": {"missing", "fd"},
	} {
		if _, err := privateField[int32](conn, path...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", path, err, want)
		}
	}
}

// A loop that serves events itself must see that gnet has a task, or it could wait forever.
func TestGnetFlagsItsTasks(t *testing.T) {
	t.Parallel()
	conns := make(chan *Conn, 1)
	_, addr := startServer(t, &testHandler{open: func(c *Conn) { conns <- c }, frame: echo}, nil)
	dial(t, addr)
	e := &(<-conns).loop.engine
	testutil.Await(t, "the flag is cleared", func() bool { return !e.hasTasks() })
	// 80002000 is EPOLLET and EPOLLRDHUP. rearmTasks must leave the registration as gnet made it.
	for range 2 {
		if got := registration(t, e.epollFD, e.taskFD); !strings.Contains(got, "events: 8000201b data:") {
			t.Errorf("the eventfd for tasks is registered as %q", got)
		}
		testutil.Must(t, e.rearmTasks())
	}
	flagged := make(chan bool, 1)
	task := gnet.RunnableFunc(func(context.Context) error {
		flagged <- e.hasTasks()
		return nil
	})
	// A loop that was woken by rearmTasks can run the task before gnet has set the flag.
	testutil.Await(t, "the flag is set while a task runs", func() bool {
		testutil.Must(t, e.eventLoop.Execute(t.Context(), task))
		return <-flagged
	})
}

// What netio relies on inside gnet: its unexported fields, the descriptor as epoll data, level-triggered reading. When
// gnet changes, this test says so before anything subtle does.
func TestGnetInside(t *testing.T) {
	t.Parallel()
	conns := make(chan *Conn, 1)
	h := &testHandler{
		open:  func(c *Conn) { conns <- c },
		frame: echo,
	}
	server, addr := startServer(t, h, func(c *Config) { c.NumNetworkThreads = 3 })
	testutil.Await(t, "nothing of gnet's pools ticks", func() bool {
		stacks := make([]byte, 4<<20)
		return !strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "panjf2000/ants")
	})
	seen := map[int]bool{}
	for _, l := range server.loops {
		link, err := os.Readlink(filepath.Join("/proc/self/fd", itoa(l.engine.epollFD)))
		if err != nil || link != "anon_inode:[eventpoll]" {
			t.Errorf("descriptor %d of a loop is %q, %v, not an epoll instance", l.engine.epollFD, link, err)
		}
		if seen[l.engine.epollFD] {
			t.Error("two loops have the same epoll instance")
		}
		seen[l.engine.epollFD] = true
	}
	client := dial(t, addr)
	c := <-conns
	fd, epollFD := c.gnet.fd, c.loop.engine.epollFD

	// /proc says what the kernel has.
	if got := registration(t, epollFD, fd); !strings.Contains(got, "events:       1b data:") || !strings.HasSuffix(got, hex16(fd)) {
		t.Errorf("gnet registers a connection as %q, wanted events 1b (IN|PRI, and ERR|HUP that are always there) and the descriptor %d as data", got, fd)
	}
	c.Mute(time.Hour)
	testutil.Await(t, "the registration waits for nothing", func() bool {
		// EPOLLERR (8) and EPOLLHUP (10) are always reported.
		return strings.Contains(registration(t, epollFD, fd), "events:       18 data:")
	})
	send(t, client, frameOf([]byte("x")))
	if n := pending(t, fd, 5); n != 5 {
		t.Errorf("%d bytes wait in the socket of a muted connection, want 5: it was read", n)
	}
	c.Mute(0)
	if got := string(receiveFrame(t, client)); got != "x" {
		t.Errorf("got %q", got)
	}
	if got := registration(t, epollFD, fd); !strings.Contains(got, "events:       1b data:") {
		t.Errorf("after a pause the registration is %q", got)
	}
}

// A muted connection whose peer resets is closed at once.
func TestResetOfAMutedConnection(t *testing.T) {
	t.Parallel()
	closed := make(chan error, 1)
	h := &testHandler{
		frame: func(c *Conn, frame *bufpool.Buf) error {
			c.Mute(time.Hour)
			return echo(c, frame)
		},
		close: func(_ *Conn, err error) { closed <- err },
	}
	_, addr := startServer(t, h, nil)
	c := dial(t, addr)
	send(t, c, frameOf(nil))
	receiveFrame(t, c)
	reset(t, c)
	<-closed
}

func registration(t *testing.T, epollFD, fd int) string {
	t.Helper()
	info, err := os.ReadFile("/proc/self/fdinfo/" + itoa(epollFD))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(info)) {
		if fields := strings.Fields(line); len(fields) > 5 && fields[0] == "tfd:" && fields[1] == itoa(fd) {
			line, _, _ = strings.Cut(line, "  pos:")
			return strings.TrimRight(line, "\n")
		}
	}
	return "none"
}

// pending waits until so many bytes wait in the socket.
func pending(t *testing.T, fd, want int) (n int) {
	t.Helper()
	testutil.Await(t, "bytes wait", func() bool {
		var err error
		n, err = unix.IoctlGetInt(fd, unix.TIOCINQ)
		return err == nil && n >= want
	})
	return n
}
