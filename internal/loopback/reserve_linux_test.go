package loopback

import (
	"errors"
	"net"
	"strconv"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestReservedPortIsHeldBetweenListeners(t *testing.T) {
	t.Parallel()
	port, reservation, err := ReservePort()
	testutil.Must(t, err)
	defer reservation.Close()
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	for range 2 {
		listener, err := net.Listen("tcp", address)
		testutil.Must(t, err)
		testutil.Must(t, listener.Close())
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("without a listener, a connection gets %v", err)
		}
		// An outgoing connection binds without SO_REUSEADDR.
		dialer := net.Dialer{LocalAddr: listener.Addr()}
		if _, err := dialer.Dial("tcp", address); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a client that asks for the port gets %v", err)
		}
	}
}
