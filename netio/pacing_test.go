package netio

import (
	"net/netip"
	"os"
	"strings"
	"testing"
)

// A peer on another machine has the congestion control that the system has chosen, whichever that is; one on this machine is not paced.
func TestOnlyNearPeersAreUnpaced(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	if err != nil {
		t.Skip(err)
	}
	system := strings.TrimSpace(string(text))
	near := system
	if isPaced(system) {
		near = "reno"
	}
	l, err := listen(Listener{Network: "tcp", Address: "127.0.0.1:0"}, &Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	// The connections are all of the loopback; they are only told that they have these addresses.
	for peer, want := range map[string]string{"127.0.0.9:1": near, "[::1]:1": near, "192.0.2.1:1": near, "192.0.2.2:1": system} {
		dial(t, l.Addr().String())
		socket, err := l.AcceptTCP()
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		c := &Conn{local: netip.MustParseAddrPort("192.0.2.1:9092"), remote: netip.MustParseAddrPort(peer)}
		if err := c.choosePacing(socket, l.lostControl); err != nil {
			t.Fatal(err)
		}
		raw, err := socket.SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if err := raw.Control(func(fd uintptr) { got = congestionControl(int(fd)) }); err != nil || got != want || c.paced != isPaced(want) {
			t.Errorf("%s has %q (paced: %t), want %q: %v", peer, got, c.paced, want, err)
		}
	}
}
