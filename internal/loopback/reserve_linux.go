package loopback

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// ReservePort returns a free TCP port that stays the caller's until the reservation is closed.
//
// The reservation is a socket that is bound but does not listen, so it accepts nothing. Linux gives
// its port neither to an outgoing connection nor to a listener on port 0. A listener that names the
// port gets it, any number of times, because both sockets have SO_REUSEADDR.
func ReservePort() (port int, reservation io.Closer, err error) {
	// On all addresses, because the listener may have any.
	return reserve(&unix.SockaddrInet4{})
}

func reserve(address *unix.SockaddrInet4) (port int, reservation io.Closer, err error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, nil, fmt.Errorf("reserve a port: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "reserved port")
	if port, err = bind(fd, address); err != nil {
		return 0, nil, errors.Join(fmt.Errorf("reserve a port: %w", err), socket.Close())
	}
	return port, socket, nil
}

func bind(fd int, address *unix.SockaddrInet4) (int, error) {
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return 0, err
	}
	if err := unix.Bind(fd, address); err != nil {
		return 0, err
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	return bound.(*unix.SockaddrInet4).Port, nil
}

// probe returns host:port if a listener could have it. For port 0 the kernel chooses one.
//
// It must not listen. A child that another goroutine forks meanwhile keeps a copy of the socket
// until its exec, and a listening copy would make the address busy after probe has returned.
func probe(host string, port int) (string, error) {
	ip := net.ParseIP(host).To4()
	if ip == nil {
		return "", fmt.Errorf("%q is not an IPv4 address", host)
	}
	port, reservation, err := reserve(&unix.SockaddrInet4{Addr: [4]byte(ip), Port: port})
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), reservation.Close()
}
