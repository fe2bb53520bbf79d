package netio

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/clock"
)

// netHandshakeGraceAtLimit is netHandshakeGrace at max.connections. It is longer because that limit
// may be small and reached all the time, and distant clients must still get in.
const netHandshakeGraceAtLimit = 2 * time.Second

// netEnrollments sockets may be enrolled at once. Each has a second descriptor meanwhile.
const netEnrollments = 8

// listener is a socket that listens.
type listener struct {
	*net.TCPListener
	name        string
	lostControl string      // see unpace
	tls         *tls.Config // nil: plaintext

	// See sizeFirstWindows.
	wasNarrow atomic.Bool
	mu        sync.Mutex
	// +checklocks:mu
	narrow bool
	// +checklocks:mu
	usualBytes int // SO_RCVBUF before it was narrowed
	// +checklocks:mu
	bufferLocks int // SO_BUF_LOCK before that
}

// listen opens a listener's socket. What accepted sockets inherit on Linux (buffers, keep-alive) is set here once.
func listen(l Listener, config *Config) (*listener, error) {
	var lost string
	listenConfig := net.ListenConfig{
		KeepAlive: -1, // Go's own 15 s probing off: SO_KEEPALIVE with the system's times, as Kafka
		Control: func(_, _ string, raw syscall.RawConn) error {
			var err error
			controlErr := raw.Control(func(fd uintptr) {
				if !config.KeepCongestionControl {
					lost = unpace(int(fd))
				}
				err = setSocketOptions(int(fd), config)
			})
			return errors.Join(controlErr, err)
		},
	}
	// Go's default, Multipath TCP, refuses the SO_BUF_LOCK of restoreBuffer.
	listenConfig.SetMultipathTCP(false)
	socket, err := listenConfig.Listen(context.Background(), l.Network, l.Address)
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	tcp, ok := socket.(*net.TCPListener)
	if !ok {
		return nil, errors.Join(fmt.Errorf("listener %s: network %q is not served, only tcp, tcp4 and tcp6", l.Name, l.Network), socket.Close())
	}
	if config.ListenBacklog > 0 {
		if err := setBacklog(tcp, config.ListenBacklog); err != nil {
			return nil, errors.Join(fmt.Errorf("listener %s: socket.listen.backlog.size=%d: %w", l.Name, config.ListenBacklog, err), tcp.Close())
		}
	}
	return &listener{TCPListener: tcp, name: l.Name, lostControl: lost, tls: l.TLS}, nil
}

// setBacklog calls listen(2) again, which on Linux only changes the length of the accept queue. Package net has no option for it.
func setBacklog(l *net.TCPListener, backlog int) error {
	return withDescriptor(l, func(fd int) error { return unix.Listen(fd, backlog) })
}

func withDescriptor(socket syscall.Conn, use func(fd int) error) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = use(int(fd)) })
	return errors.Join(controlErr, err)
}

func setSocketOptions(fd int, config *Config) error {
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1); err != nil {
		return fmt.Errorf("SO_KEEPALIVE: %w", err)
	}
	if config.SocketSendBufferBytes > 0 && !config.SendBufferFollowsPath {
		if err := setSendBuffer(fd, config.SocketSendBufferBytes); err != nil {
			return err
		}
	}
	if config.SocketReceiveBufferBytes > 0 {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, config.SocketReceiveBufferBytes); err != nil {
			return fmt.Errorf("socket.receive.buffer.bytes=%d: %w", config.SocketReceiveBufferBytes, err)
		}
	}
	return nil
}

// accept runs one listener until it is closed. Being out of descriptors or memory is waited for, never fatal.
func (s *Server) accept(name string, listener *listener) {
	defer s.acceptors.Done()
	backoff := clock.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		socket, err := listener.AcceptTCP() // sets TCP_NODELAY
		switch {
		case err == nil:
			backoff.Reset()
			s.admit(name, socket, listener)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			s.acceptFaults.warn("cannot accept a connection; waiting and trying again", "listener", name, "error", err)
			select {
			case <-s.stopping:
				return
			case <-time.After(backoff.Next()):
			}
		}
	}
}

// admit counts the connection and gives it to an event loop or to a handshake, or closes it.
func (s *Server) admit(name string, socket *net.TCPConn, listener *listener) {
	local, remote := addrPort(socket.LocalAddr()), addrPort(socket.RemoteAddr())
	if s.refuseForRate(name, socket, remote) {
		return
	}
	if delay := s.quota.creationDelay(time.Now(), name); delay > 0 {
		s.delayedByRate.Add(1)
		s.quotaFaults.warn("max.connection.creation.rate is reached; new connections are delayed", "listener", name)
		s.pause(delay)
	}
	switch s.enter(name, remote.Addr()) {
	case tooManyFromIP:
		s.refusedByIP.Add(1)
		s.quotaFaults.warn("closed a new connection: max.connections.per.ip is reached", "listener", name, "peer", remote.String())
		s.discard(socket)
		return
	case notServingMore:
		s.discard(socket)
		return
	}
	c := &Conn{id: s.lastID.Add(1), server: s, listener: name, local: local, remote: remote}
	c.kernel.narrow = listener.isNarrow(socket)
	s.sizeFirstWindows(listener)
	if err := c.choosePacing(socket, listener.lostControl); err != nil {
		s.acceptFaults.warn("cannot set the congestion control algorithm of a connection; it keeps its current one", "listener", name, "peer", remote.String(), "error", err)
	}
	if err := c.choosePath(socket); err != nil {
		s.acceptFaults.warn("cannot size the send buffer of a connection", "listener", name, "peer", remote.String(), "error", err)
	}
	if listener.tls != nil {
		s.startHandshake(c, socket, listener.tls)
		return
	}
	c.socket = &c.gnet
	// The acceptor does not wait for the event loop. In a burst of connections, one wake-up of either
	// then serves several of them.
	s.beginEnrollment(c)
	s.acceptors.Go(func() { s.enroll(c, socket) })
}

// enter counts a connection. At max.connections it takes the place of a stalled handshake, or waits.
func (s *Server) enter(name string, ip netip.Addr) admission {
	told := false
	var waitsIn *budget.Share
	defer func() { waitsIn.CountWaiting(-1) }()
	return s.quota.enter(name, ip, func(verdict admission) bool {
		if !told {
			told = true
			s.awaitedRoom.Add(1)
			s.quotaFaults.warn(waitMessage(verdict), "listener", name)
		}
		if verdict == memoryFull && waitsIn == nil {
			waitsIn = s.config.Memory.Connections
			waitsIn.CountWaiting(1)
		}
		if verdict == listenerFull {
			return s.handshakes.makeRoom(netHandshakeGraceAtLimit, name)
		}
		return s.handshakes.makeRoom(netHandshakeGraceAtLimit, "")
	})
}

func waitMessage(verdict admission) string {
	const wait = "; new connections wait until one closes"
	switch verdict {
	case memoryFull:
		return "the memory for connections is full" + wait + "; look for a leak, or raise the memory limit"
	case descriptorsFull:
		return "connections have used their part of the open file limit" + wait +
			"; look for a leak, or raise the limit (ulimit -Hn, LimitNOFILE=)"
	}
	return "max.connections is reached" + wait
}

// beginEnrollment waits for one of the netEnrollments places, and chooses the connection's loop.
func (s *Server) beginEnrollment(c *Conn) {
	s.enrolling <- struct{}{}
	c.loop = s.fewestConnections()
	c.loop.engine.assigned.Add(1)
}

// enroll gives a counted connection to its event loop. It follows beginEnrollment.
func (s *Server) enroll(c *Conn, socket *net.TCPConn) {
	l := c.loop
	err := s.engine.enroll(socket, c)
	<-s.enrolling
	if c.opened.Load() {
		s.accepted.Add(1)
		return // its end is Conn.closed
	}
	l.engine.assigned.Add(-1)
	s.quota.leave(c.listener, c.remote.Addr())
	s.acceptFaults.warn("cannot serve a new connection", "listener", c.listener, "peer", c.remote.String(), "error", err)
}

// abandon closes a counted connection that has not reached an event loop.
func (s *Server) abandon(c *Conn, socket *net.TCPConn) {
	s.quota.leave(c.listener, c.remote.Addr())
	s.discard(socket)
}

func (s *Server) discard(socket *net.TCPConn) {
	if err := socket.Close(); err != nil {
		s.config.Logger.Debug("close a refused connection", "error", err)
	}
}

func addrPort(a net.Addr) netip.AddrPort {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	p := tcp.AddrPort()
	return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
}
