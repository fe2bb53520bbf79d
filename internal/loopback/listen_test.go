package loopback

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
)

// fakeSocket keeps the test independent of the machine's IPv6.
type fakeSocket struct {
	net.Listener
	address string
	open    map[string]bool
}

func (f fakeSocket) Addr() net.Addr { return &net.TCPAddr{Port: 7} }

func (f fakeSocket) Close() error {
	delete(f.open, f.address)
	return nil
}

func TestLocalhostIsBothAddresses(t *testing.T) {
	for _, c := range []struct {
		address   string
		firstIPv6 error // what the first attempt on ::1 returns
		want      string
		wantErr   error
	}{
		{"localhost:7", nil, "127.0.0.1:7 [::1]:7", nil},
		{"localhost:7", syscall.EADDRNOTAVAIL, "127.0.0.1:7", nil},
		{"localhost:7", syscall.EAFNOSUPPORT, "127.0.0.1:7", nil},
		{"localhost:7", syscall.EADDRINUSE, "", syscall.EADDRINUSE},
		{"localhost:0", syscall.EADDRINUSE, "127.0.0.1:0 [::1]:7", nil},
		{"127.0.0.1:7", nil, "127.0.0.1:7", nil},
		{":7", nil, ":7", nil},
	} {
		open, next := map[string]bool{}, c.firstIPv6
		sockets, err := Listen(c.address, func(address string) (fakeSocket, error) {
			if err := next; err != nil && strings.HasPrefix(address, "[::1]") {
				next = nil
				return fakeSocket{}, err
			}
			open[address] = true
			return fakeSocket{address: address, open: open}, nil
		})
		var got []string
		for _, socket := range sockets {
			got = append(got, socket.address)
			testutil.Must(t, socket.Close())
		}
		if strings.Join(got, " ") != c.want || !errors.Is(err, c.wantErr) || len(open) > 0 {
			t.Errorf("%+v: got %v, %v, and %v left open", c, got, err, open)
		}
	}
}
