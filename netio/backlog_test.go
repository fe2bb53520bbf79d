package netio

import (
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/bufpool"
)

func TestListenBacklog(t *testing.T) {
	t.Parallel()
	l, err := listen(Listener{Name: "PLAINTEXT", Network: "tcp", Address: "127.0.0.1:0"}, &Config{ListenBacklog: 7})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	raw, err := l.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var info *unix.TCPInfo
	if controlErr := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
	if info.Sacked != 7 { // of a listening socket, the length of the accept queue
		t.Errorf("the backlog is %d, want 7", info.Sacked)
	}
}

// A connection whose requests the handler has queued is not read until they are done.
func TestBacklogPausesReading(t *testing.T) {
	t.Parallel()
	const requests = 50
	queued := make(chan *Conn, requests)
	_, addr := startServer(t, &testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		frame.Release()
		if backlog := c.backlog.Load(); backlog != 0 {
			t.Errorf("a request was read with a backlog of %d bytes", backlog)
		}
		c.AddBacklog(netBacklogBytes)
		queued <- c
		return nil
	}}, nil)
	var all []byte
	for range requests {
		all = append(all, frameOf([]byte("request"))...)
	}
	if _, err := dial(t, addr).Write(all); err != nil {
		t.Fatal(err)
	}
	for range requests {
		(<-queued).AddBacklog(-netBacklogBytes)
	}
}
