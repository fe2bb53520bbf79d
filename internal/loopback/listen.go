package loopback

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"
)

// freePortAttempts bounds the search for a port that is free on both addresses.
const freePortAttempts = 10

// Listen opens the sockets of host:port with listen. That is one socket, except for localhost,
// which clients resolve to either of two addresses. It gets 127.0.0.1, and then ::1 on the same
// port if the system has that address. An error leaves no socket open.
func Listen[L net.Listener](address string, listen func(address string) (L, error)) ([]L, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !strings.EqualFold(host, "localhost") {
		only, err := listen(address)
		if err != nil {
			return nil, err
		}
		return []L{only}, nil
	}
	for attempt := 1; ; attempt++ {
		sockets, err := listenOnBoth(port, listen)
		if port != "0" || attempt == freePortAttempts || !errors.Is(err, syscall.EADDRINUSE) {
			return sockets, err
		}
	}
}

// ListenTCP is Listen with plain sockets.
func ListenTCP(address string) ([]net.Listener, error) {
	return Listen(address, func(address string) (net.Listener, error) {
		return net.Listen("tcp", address)
	})
}

// listenOnBoth fails if another process has the port on ::1, since that would get some of the clients.
func listenOnBoth[L net.Listener](port string, listen func(address string) (L, error)) ([]L, error) {
	first, err := listen(net.JoinHostPort("127.0.0.1", port))
	if err != nil {
		return nil, err
	}
	second, err := listen(net.JoinHostPort("::1", strconv.Itoa(first.Addr().(*net.TCPAddr).Port)))
	switch {
	case err == nil:
		return []L{first, second}, nil
	case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EAFNOSUPPORT), errors.Is(err, syscall.EPROTONOSUPPORT):
		return []L{first}, nil // IPv6 is off
	}
	return nil, errors.Join(err, first.Close())
}
