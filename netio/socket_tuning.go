package netio

import (
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// The kernel enlarges the receive buffer of a socket that is read quickly, up to many megabytes. A
// window cannot be taken back, so a thousand producers that were each quick once could later fill
// a gigabyte while they wait. Only as many sockets may therefore grow as the Sockets share has
// tunedSocketBytes for. The others keep their buffer, which is about Kafka's default, until a place
// is free. That is enough for a near peer; socket_window.go has the distant ones.
//
// A socket keeps its place until it closes, because it also keeps its buffer.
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
	if k.narrow || k.widening == wideningDone {
		k.tuning = tuningOff
		return
	}
	if m.portionBytes.Load() != 0 {
		c.pauseTuning()
		return
	}
	if k.tunedPlaces == 0 && takePlace(&m.tuned, m.share.LimitBytes()/tunedSocketBytes) {
		k.tunedPlaces = 1
	}
	if k.tunedPlaces == 0 {
		c.pauseTuning()
		return
	}
	if k.tuning == tuningPaused {
		c.setOption(unix.SOL_SOCKET, unix.SO_BUF_LOCK, int(k.bufferLocks))
	}
	k.tuning = tuningAllowed
}

// takePlace counts one more, unless that exceeds the places or another event loop is quicker.
func takePlace(taken *atomic.Int64, places int64) bool {
	count := taken.Load()
	return count < places && taken.CompareAndSwap(count, count+1)
}

// limitGrowth is called with the measured size of the receive buffer. The kernel also enlarges the
// buffers of connections whose frames are too small to call limitTuning, and newer kernels go up to
// 32 MiB. A buffer that has filled its place stops growing, and takes as many places as it needs.
func (c *Conn) limitGrowth(bufferBytes int) {
	k := &c.kernel
	hasGrown := bufferBytes > 2*defaultReceiveBufferBytes && c.server.config.SocketReceiveBufferBytes <= 0
	if !hasGrown || k.tuning == tuningOff {
		return
	}
	c.limitTuning()
	if bufferBytes < tunedSocketBytes {
		return
	}
	c.pauseTuning()
	k.tuning = tuningOff
	c.setTunedPlaces(int32(bufferBytes / tunedSocketBytes))
}

func (c *Conn) setTunedPlaces(places int32) {
	if k := &c.kernel; places != k.tunedPlaces {
		c.server.sockets.tuned.Add(int64(places - k.tunedPlaces))
		k.tunedPlaces = places
	}
}

func (c *Conn) pauseTuning() {
	k := &c.kernel
	if k.tuning == tuningPaused || k.tuning == tuningOff {
		return
	}
	k.tuning = tuningOff
	if k.narrow || k.widening == wideningDone || c.server.config.SocketReceiveBufferBytes > 0 {
		return
	}
	locks, err := unix.GetsockoptInt(c.gnet.fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
	if err != nil { // before Linux 5.14
		if _, bytes := socketBytes(c.gnet.fd); bytes <= defaultReceiveBufferBytes { // less would drop packets
			c.setOption(unix.SOL_SOCKET, unix.SO_RCVBUF, defaultReceiveBufferBytes)
		}
		return
	}
	k.tuning = tuningPaused
	k.bufferLocks = uint8(locks)
	c.setOption(unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks|unix.SOCK_RCVBUF_LOCK)
}
