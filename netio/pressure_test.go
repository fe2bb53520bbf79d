package netio

import (
	"bytes"
	"crypto/tls"
	"net"
	"runtime"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

func TestConnectionsWaitForMemory(t *testing.T) {
	t.Parallel()
	share := budget.NewShare("connections", connectionBytes)
	_, addr := startWithMemory(t, &testHandler{frame: echo}, budget.Budget{Connections: share}, nil)
	first, second := dial(t, addr), dial(t, addr)
	awaitWaiting(t, share, 1)
	expectEcho(t, first)
	first.Close()
	expectEcho(t, second)
}

func TestUnusedConnectionsGiveDescriptorsBack(t *testing.T) {
	t.Parallel()
	server, addr := startServer(t, &testHandler{frame: echo}, func(c *Config) {
		c.MaxDescriptors = 2
		c.NumNetworkThreads = 1
	})
	used, leaked, waiting := dial(t, addr), dial(t, addr), dial(t, addr)
	expectEcho(t, used)
	testutil.Await(t, "the third to wait", func() bool { return server.Stats().AwaitedRoom == 1 })
	server.LimitDescriptors(1)
	expectClosed(t, leaked)
	expectEcho(t, used)
	server.LimitDescriptors(2)
	expectEcho(t, waiting)
}

// Not parallel: it measures the heap. The clients' TCP connections stand in for a handler's state.
func TestIdleTLSConnectionsGiveMemoryBack(t *testing.T) {
	const count = 100
	m := budget.New(1 << 30)
	server, addr := startWithMemory(t, &testHandler{frame: echo}, m, func(c *Config) {
		withTLS(c)
		c.NumNetworkThreads = 1
	})
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc) - bufpool.Idle()
	}
	config := clientTLS()
	config.DynamicRecordSizingDisabled = true
	use := func() { expectEchoOf(t, tls.Client(dial(t, addr), config), make([]byte, 40_000)) }
	use()
	before := heap()
	for range count {
		use()
	}
	testutil.Await(t, "the buffers to be freed", func() bool {
		server.nowMs.Add(1)
		server.loops[0].tick.Store(true)
		server.loops[0].wake()
		return m.Connections.UsedBytes() == (count+1)*(tlsConnectionBytes+int64(len(config.ServerName)))
	})
	testutil.Await(t, "the heap to be within the estimate", func() bool {
		each := (heap() - before) / count
		t.Logf("%d bytes for each connection", each)
		return each <= tlsConnectionBytes
	})
}

func TestUnreadResponsesFitTheSocketsShare(t *testing.T) {
	t.Parallel()
	const limit, count = 24 << 20, 60
	payload := randomBytes(testutil.Rand(t), 1<<20)
	sockets := make(chan int, count)
	h := &testHandler{
		frame: func(c *Conn, frame *bufpool.Buf) error {
			frame.Release()
			s := c.Reserve()
			s.Bytes(reply(payload))
			s.Done()
			c.Post(func() { sockets <- c.gnet.fd })
			return nil
		},
	}
	m := budget.Budget{Sockets: budget.NewShare("sockets", limit)}
	server, addr := startWithMemory(t, h, m, func(c *Config) {
		quickReviews(c)
		c.SocketSendBufferBytes = 640 << 10
	})
	var conns []net.Conn
	for range count {
		conns = append(conns, dial(t, addr))
	}
	for _, c := range conns {
		send(t, c, frameOf(nil))
	}
	var buffered int64
	for range count {
		buffered += bufferedBytes(<-sockets)
	}
	if buffered == 0 || buffered > limit {
		t.Errorf("the sockets hold %d bytes, and their share is %d", buffered, limit)
	}
	var group sync.WaitGroup
	for _, c := range conns {
		group.Go(func() {
			if !bytes.Equal(receiveFrame(t, c), payload) {
				t.Error("a response arrived changed")
			}
		})
	}
	group.Wait()
	testutil.Await(t, "the limits to be lifted", func() bool { return server.sockets.portionBytes.Load() == 0 })
}

func TestLateConnectionsStartNarrow(t *testing.T) {
	t.Parallel()
	const wide = 8
	buffers := make(chan int, 1)
	h := &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		size, err := unix.GetsockoptInt(c.gnet.fd, unix.SOL_SOCKET, unix.SO_RCVBUF)
		if err != nil {
			t.Error(err)
		}
		buffers <- size
		return echo(c, frame)
	}}
	m := budget.Budget{Sockets: budget.NewShare("sockets", wide*defaultReceiveBufferBytes-1)}
	server, addr := startWithMemory(t, h, m, nil)
	isNarrow := func(c net.Conn, requestBytes int) bool {
		expectEchoOf(t, c, make([]byte, requestBytes))
		return <-buffers == narrowReceiveBufferBytes
	}
	var conns []net.Conn
	for i := range wide + 1 {
		conns = append(conns, dial(t, addr))
		if got := isNarrow(conns[i], 1); got != (i == wide) {
			t.Errorf("connection %d: narrow is %v", i, got)
		}
	}
	testutil.Await(t, "a busy connection to be widened", func() bool { return !isNarrow(conns[wide], 50_000) })
	for _, c := range conns {
		c.Close()
	}
	testutil.Await(t, "all to close", func() bool { return server.Stats().Connections == 0 })
	server.sizeFirstWindows(server.listeners[0])
	if isNarrow(dial(t, addr), 1) {
		t.Error("a connection starts narrow after the crowd has gone")
	}
	testutil.Must(t, withDescriptor(server.listeners[0], func(fd int) error {
		locks, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
		if locks != 0 {
			t.Errorf("SO_BUF_LOCK is %d, so the kernel does not tune new connections", locks)
		}
		return err
	}))
}
