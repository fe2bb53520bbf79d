package server

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

func TestLocalRenoKey(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	system := strings.TrimSpace(string(text))
	if err != nil || !strings.HasPrefix(system, "bbr") {
		t.Skipf("the key matters only where the default is BBR; it is %q (%v)", system, err)
	}
	for want, overrides := range map[string][]string{"reno": nil, system: {"socket.local.reno.enable=false"}} {
		c := startIn(t, t.TempDir(), overrides...)
		client, err := net.Dial("tcp", c.Addr("PLAINTEXT").String())
		testutil.Must(t, err)
		defer client.Close()
		testutil.Eventually(t, func() error {
			if got, err := acceptedCongestionControl(client); err != nil || got != want {
				return fmt.Errorf("with %v the broker's socket uses %q, want %q (%v)", overrides, got, want, err)
			}
			return nil
		})
	}
}

// acceptedCongestionControl finds the other end of a connection among the descriptors of this process.
func acceptedCongestionControl(client net.Conn) (string, error) {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return "", err
	}
	is := func(address unix.Sockaddr, err error, want net.Addr) bool {
		v4, ok := address.(*unix.SockaddrInet4)
		return err == nil && ok && v4.Port == want.(*net.TCPAddr).Port
	}
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil {
			return "", err
		}
		peer, peerErr := unix.Getpeername(fd)
		local, localErr := unix.Getsockname(fd)
		if is(peer, peerErr, client.LocalAddr()) && is(local, localErr, client.RemoteAddr()) {
			return unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		}
	}
	return "", fmt.Errorf("the connection from %s was not accepted", client.LocalAddr())
}
