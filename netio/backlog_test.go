package netio

import (
	"testing"

	"golang.org/x/sys/unix"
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
