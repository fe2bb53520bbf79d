package loopback

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// ReservePort returns a free TCP port that stays the caller's until the reservation is closed.
//
// The reservation is a socket that is bound but does not listen, so it accepts nothing. Linux gives
// its port neither to an outgoing connection nor to a listener on port 0. A listener that names the
// port gets it, any number of times, because both sockets have SO_REUSEADDR.
func ReservePort() (port int, reservation io.Closer, err error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, nil, fmt.Errorf("reserve a port: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "reserved port")
	if port, err = bindFreePort(fd); err != nil {
		return 0, nil, errors.Join(fmt.Errorf("reserve a port: %w", err), socket.Close())
	}
	return port, socket, nil
}

func bindFreePort(fd int) (int, error) {
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return 0, err
	}
	// On all addresses, because the listener may have any.
	if err := unix.Bind(fd, &unix.SockaddrInet4{}); err != nil {
		return 0, err
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	return bound.(*unix.SockaddrInet4).Port, nil
}
