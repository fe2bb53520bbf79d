package netio

import "golang.org/x/sys/unix"

// The kernel enlarges the receive buffer of a socket that is read quickly, up to many megabytes. A
// window cannot be taken back, so a thousand producers that were each quick once could later fill
// a gigabyte while they wait. Only as many sockets may therefore grow as the Sockets share has
// tunedSocketBytes for. The others keep their buffer, which is about Kafka's default, until a place
// is free. That is enough for a near peer; socket_window.go has the distant ones.
const tunedSocketBytes = 4 << 20

type tuningState uint8

const (
	tuningUndecided tuningState = iota
	tuningAllowed
	tuningPaused
	tuningOff // the buffer has a fixed size for good, or a granted window
)

// limitTuning is called when a connection receives in bulk.
func (c *Conn) limitTuning() {
	k, m := &c.kernel, &c.server.sockets
	if k.tuning == tuningAllowed || k.tuning == tuningOff {
		return
	}
	tuned := m.tuned.Load()
	hasRoom := tuned < m.share.LimitBytes()/tunedSocketBytes && m.portionBytes.Load() == 0
	if hasRoom && m.tuned.CompareAndSwap(tuned, tuned+1) {
		if k.tuning == tuningPaused {
			c.setOption(unix.SOL_SOCKET, unix.SO_BUF_LOCK, int(k.bufferLocks))
		}
		k.tuning = tuningAllowed
	} else {
		c.pauseTuning()
	}
}

func (c *Conn) pauseTuning() {
	k := &c.kernel
	if k.tuning == tuningPaused || k.tuning == tuningOff {
		return
	}
	mayHaveGrown := k.tuning == tuningAllowed
	c.endTuning()
	if k.narrow || c.server.config.SocketReceiveBufferBytes > 0 {
		return
	}
	locks, err := unix.GetsockoptInt(c.gnet.fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
	if err != nil { // before Linux 5.14
		if !mayHaveGrown { // a smaller buffer would drop packets
			c.setOption(unix.SOL_SOCKET, unix.SO_RCVBUF, defaultReceiveBufferBytes)
		}
		return
	}
	k.tuning = tuningPaused
	k.bufferLocks = uint8(locks)
	c.setOption(unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks|unix.SOCK_RCVBUF_LOCK)
}

// endTuning frees the connection's place, if it has one.
func (c *Conn) endTuning() {
	if c.kernel.tuning == tuningAllowed {
		c.server.sockets.tuned.Add(-1)
	}
	c.kernel.tuning = tuningOff
}
