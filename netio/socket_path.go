package netio

import (
	"cmp"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
)

// A connection is distant if its round trip is long enough for windows to limit it. TCP's handshake
// has measured that when the connection is accepted. Only distant connections get what follows, so
// the others pay nothing for it:
//
//   - The send buffer is the largest that the system allows (distantSendBufferBytes). Its size
//     takes no memory: the congestion window limits the bytes in flight, and TCP_NOTSENT_LOWAT those
//     that wait. SO_SNDBUF ends the kernel's tuning, so no socket inherits it from the listener.
//   - TCP_NOTSENT_LOWAT grows with the congestion window while large responses leave (growUnsent).
//   - The receive window is granted in bytes (socket_window.go).
//
// A proxy ends the TCP connection, so the path behind it is invisible, and its clients count as
// near. A pause between requests could not tell them from slow clients on this machine.
//
// distantRoundTrip lets a default Linux's largest fixed buffer carry more than 10 Gbit/s.
const distantRoundTrip = 250 * time.Microsecond

// unsentParts divides the Sockets share for the allowance of growUnsent.
const unsentParts = 4

// distantPath is the state of a distant connection. Owner: the connection's event loop.
type distantPath struct {
	// unsentBytes is the least TCP_NOTSENT_LOWAT, and 0 with a configured send buffer. It keeps a
	// peer that never read from holding more than a near one does.
	unsentBytes int
	// extraUnsentBytes is added to that, and taken from socketMemory.unsent.
	extraUnsentBytes int64

	grantsWindow  bool  // the receive buffer is not fixed
	windowBytes   int64 // taken from socketMemory.windows
	receivedBytes int64 // since the window was sized
}

// isLocal says whether the peer is on this machine, in the same network namespace.
func (c *Conn) isLocal() bool {
	return c.remote.Addr().IsLoopback() || c.remote.Addr() == c.local.Addr()
}

// choosePath decides whether an accepted socket is distant, and sizes its send buffer. After an
// error the connection works, with the system's buffer. Before the connection has a loop.
func (c *Conn) choosePath(socket syscall.Conn) error {
	config := &c.server.config
	return withDescriptor(socket, func(fd int) error {
		if !c.isLocal() && leastRoundTrip(fd) >= distantRoundTrip {
			c.kernel.path = &distantPath{grantsWindow: !c.kernel.narrow && config.SocketReceiveBufferBytes <= 0}
			if c.kernel.path.grantsWindow {
				c.kernel.tuning = tuningOff // it needs none of the places of socket_tuning.go
			}
		}
		if !config.SendBufferFollowsPath || config.SocketSendBufferBytes <= 0 {
			return nil
		}
		if c.kernel.path == nil {
			return setSendBuffer(fd, config.SocketSendBufferBytes)
		}
		if bytes := c.server.sockets.distantSendBytes; bytes > 0 {
			if err := setSendBuffer(fd, bytes); err != nil {
				return err
			}
		}
		c.kernel.path.unsentBytes = 2 * config.SocketSendBufferBytes // as the kernel doubles SO_SNDBUF
		return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, c.kernel.path.unsentBytes)
	})
}

// distantSendBufferBytes returns the SO_SNDBUF of distant peers, or 0 to let the kernel tune it.
//
// The kernel's tuning reaches the last value of net.ipv4.tcp_wmem, by default 4 MiB. SO_SNDBUF
// reaches twice net.core.wmem_max, whose default is 208 KiB before Linux 6.18, and 4 MiB since.
func distantSendBufferBytes(share *budget.Share) int {
	var settable, least, first, tuned int64
	if !scanSysctl("core/wmem_max", &settable) || !scanSysctl("ipv4/tcp_wmem", &least, &first, &tuned) {
		return 0
	}
	settable = min(settable, share.PlannedBytes()/allowanceParts/2)
	if 2*settable <= tuned {
		return 0
	}
	return int(settable)
}

// scanSysctl returns false where a container or a sandbox hides the setting.
func scanSysctl(name string, values ...any) bool {
	text, err := os.ReadFile("/proc/sys/net/" + name)
	if err == nil {
		_, err = fmt.Sscan(string(text), values...)
	}
	return err == nil
}

func setSendBuffer(fd, bytes int) error {
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, bytes); err != nil {
		return fmt.Errorf("socket.send.buffer.bytes=%d: %w", bytes, err)
	}
	return nil
}

// leastRoundTrip returns 0 in a sandbox that does not tell. Without a sample, as after a SYN cookie,
// the kernel reports over an hour. Such a peer counts as distant, which suits any path.
func leastRoundTrip(fd int) time.Duration {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return time.Duration(info.Min_rtt) * time.Microsecond
}

// growUnsent lets one more congestion window wait in a distant socket, because the path runs empty
// if the event loop has to refill the socket several times in a round trip. It is called when a full
// socket takes bytes again.
func (c *Conn) growUnsent() {
	p, m := c.kernel.path, &c.server.sockets
	if p == nil || p.unsentBytes == 0 {
		return
	}
	info, err := unix.GetsockoptTCPInfo(c.gnet.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		c.server.memoryFaults.warn("cannot read the congestion window of a socket", "error", err)
		return
	}
	windowBytes := int64(info.Snd_cwnd) * int64(info.Snd_mss)
	c.setExtraUnsent(min(windowBytes, m.unsent.most(p.extraUnsentBytes, m.share.LimitBytes()/unsentParts)))
}

// setExtraUnsent replaces what growUnsent has granted. It does nothing for a near peer.
func (c *Conn) setExtraUnsent(bytes int64) {
	if p := c.kernel.path; p != nil && bytes != p.extraUnsentBytes {
		c.server.sockets.unsent.set(&p.extraUnsentBytes, bytes)
		c.limitUnsent()
	}
}

// limitUnsent sets TCP_NOTSENT_LOWAT.
func (c *Conn) limitUnsent() {
	bytes := int(c.kernel.portionBytes) // 0: no limit
	if p := c.kernel.path; p != nil && p.unsentBytes > 0 {
		usual := p.unsentBytes + int(min(p.extraUnsentBytes, 1<<30))
		bytes = min(cmp.Or(bytes, usual), usual)
	}
	c.setOption(unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
}

// releasePath gives back what a closed connection was granted.
func (c *Conn) releasePath() {
	if p := c.kernel.path; p != nil {
		c.server.sockets.unsent.set(&p.extraUnsentBytes, 0)
		c.server.sockets.windows.set(&p.windowBytes, 0)
	}
}
