package netio

import (
	"errors"
	"math"
	"math/bits"
	"net"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
)

// socketMemory keeps the kernel's socket buffers near the Sockets share.
//
// Buffers are empty unless one side does not read, so a fixed part for each connection would slow
// all of them for nothing. Instead an event loop measures its sockets after so much traffic that
// they could have filled a part of the share. From half of the share on, each socket is limited to
// an even portion.
//
// The limits are TCP_NOTSENT_LOWAT and TCP_WINDOW_CLAMP. A lower SO_RCVBUF would drop bytes that
// the peer was invited to send, and its retransmission timer would then stall it for minutes. As a
// window cannot be taken back, connections beyond those whose first windows fit start with a
// narrow one (socket_widening.go).
type socketMemory struct {
	share *budget.Share
	// portionBytes is the limit of each socket in each direction, or 0 while there is room.
	portionBytes atomic.Int64
	// calmReviews counts the reviews since the share was last a quarter full. Owner: the janitor.
	calmReviews int
	// tuned counts the places of sockets whose receive buffers the kernel may enlarge, or has enlarged.
	tuned atomic.Int64
	// widened counts the sockets that started narrow and have the usual buffer.
	widened atomic.Int64
	// wantedPlaces counts the distant connections that wait to be widened.
	wantedPlaces atomic.Int64
	// windows and unsent are granted to distant connections.
	windows, unsent  allowance
	distantSendBytes int // see distantSendBufferBytes; immutable
}

const (
	// defaultReceiveBufferBytes is what Linux gives a new socket.
	defaultReceiveBufferBytes = 128 << 10
	narrowReceiveBufferBytes  = 16 << 10
	// socketTrafficBytes is the most that one connection's traffic counts toward the next
	// measurement, so a few busy connections never cause one.
	socketTrafficBytes = 2 << 20
	leastPortionBytes  = 4 << 10
	leastWindowBytes   = 32 << 10
	// calmReviewsToLift keeps the limits from being lifted just because they work.
	calmReviewsToLift = 10
)

// kernelBuffers is what a connection's owner knows of its socket.
type kernelBuffers struct {
	trafficBytes int32 // since the last measurement, up to socketTrafficBytes
	narrow       bool  // it has narrowReceiveBufferBytes
	widening     wideningState
	tuning       tuningState
	bufferLocks  uint8 // SO_BUF_LOCK before tuning was paused
	tunedPlaces  int32 // counted in socketMemory.tuned
	portionBytes int32 // that was applied
	windowBytes  int32 // TCP_WINDOW_CLAMP before it was lowered; 0: it was not
	countedBytes int64
	path         *distantPath // nil: the peer is near
}

// tighten sets the portion if the share is half full.
func (s *Server) tighten() {
	m := &s.sockets
	half := m.share.LimitBytes() / 2
	if m.share.UsedBytes() <= half {
		return
	}
	// The sockets that are full already stay so, and the others can exceed a portion by a segment.
	even := min(max(half/8/int64(s.quota.count()+1), leastPortionBytes), 1<<30)
	// A power of two changes rarely, and each change costs system calls for all connections.
	m.portionBytes.Store(1 << (bits.Len64(uint64(even)) - 1))
	s.watchPressure()
}

// review lifts the limits after a calm time.
func (m *socketMemory) review() {
	m.calmReviews++
	if m.portionBytes.Load() == 0 || m.share.UsedBytes() > m.share.LimitBytes()/4 {
		m.calmReviews = 0
	}
	if m.calmReviews >= calmReviewsToLift {
		m.portionBytes.Store(0)
	}
}

// noteTraffic records bytes by which the socket's buffers may have grown.
func (c *Conn) noteTraffic(bytes int) {
	c.transferredBytes += int64(bytes)
	k := &c.kernel
	bytes = min(bytes, socketTrafficBytes-int(k.trafficBytes))
	k.trafficBytes += int32(bytes)
	c.loop.trafficBytes += int64(bytes)
}

// checkSocketMemory is called before a connection sends.
func (c *Conn) checkSocketMemory() {
	if l := c.loop; l.trafficLimit > 0 && l.trafficBytes > l.trafficLimit {
		l.measureSockets()
	}
	if portion := int32(c.server.sockets.portionBytes.Load()); portion != c.kernel.portionBytes {
		c.limitSocket(portion)
	}
}

// measureSockets updates the share, and applies its limits.
func (l *loop) measureSockets() {
	m := &l.server.sockets
	if m.share == nil {
		return
	}
	l.trafficBytes = 0
	for c := l.first; c != nil; c = c.following {
		k := &c.kernel
		// Heartbeats and empty polls are not worth a system call until they add up.
		if k.trafficBytes >= leastPortionBytes || k.countedBytes > 0 || !c.reading {
			k.trafficBytes = 0
			queuedBytes, bufferBytes := socketBytes(c.gnet.fd)
			c.countSocket(queuedBytes)
			c.limitGrowth(bufferBytes)
		}
		if k.widening == wideningDone {
			c.narrowIfIdle()
		}
	}
	l.server.tighten()
	if portion := m.portionBytes.Load(); portion != 0 || l.socketsLimited {
		l.socketsLimited = false
		for c := l.first; c != nil; c = c.following {
			c.limitSocket(int32(portion))
		}
	}
}

func (c *Conn) countSocket(bytes int64) {
	recount(c.server.sockets.share, &c.kernel.countedBytes, bytes)
}

// recount replaces what is counted in a share by bytes.
func recount(share *budget.Share, counted *int64, bytes int64) {
	if bytes > *counted {
		share.Take(bytes - *counted)
	} else if bytes < *counted {
		share.Release(*counted - bytes)
	}
	*counted = bytes
}

// socketBytes returns the memory of a socket's queues and the size of its receive buffer, or zeros
// in a sandbox that does not tell.
func socketBytes(fd int) (queuedBytes int64, bufferBytes int) {
	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	_, _, errno := unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return 0, 0
	}
	queuedBytes = int64(info[unix.SK_MEMINFO_RMEM_ALLOC]) + int64(info[unix.SK_MEMINFO_WMEM_QUEUED])
	return queuedBytes, int(info[unix.SK_MEMINFO_RCVBUF])
}

// limitSocket applies a portion, or with 0 lifts it.
func (c *Conn) limitSocket(portion int32) {
	k := &c.kernel
	c.loop.socketsLimited = c.loop.socketsLimited || portion != 0
	changed := portion != k.portionBytes
	k.portionBytes = portion
	if changed {
		c.limitUnsent()
	}
	// A full socket is clamped again, because the kernel's tuning may raise the clamp.
	isDue := changed || portion != 0 && k.countedBytes > 2*defaultReceiveBufferBytes
	switch {
	case !isDue || k.narrow:
	case k.path != nil && k.path.grantsWindow:
		c.sizeWindow()
	case portion == 0:
		c.restoreWindow()
	default:
		c.clampWindow()
	}
}

func (c *Conn) clampWindow() {
	c.pauseTuning()
	window, ok := c.window()
	if wanted := c.portionWindowBytes(); ok && window > wanted {
		c.lowerWindow(window, wanted)
	}
}

// window returns the socket's TCP_WINDOW_CLAMP.
func (c *Conn) window() (bytes int, ok bool) {
	bytes, err := unix.GetsockoptInt(c.gnet.fd, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP)
	if err != nil {
		c.server.memoryFaults.warn("cannot read the receive window of a socket", "error", err)
	}
	return bytes, err == nil
}

// portionWindowBytes returns the receive window that goes with the socket's portion.
func (c *Conn) portionWindowBytes() int {
	info, err := unix.GetsockoptTCPInfo(c.gnet.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		c.server.memoryFaults.warn("cannot read the segment size of a socket", "error", err)
		return max(int(c.kernel.portionBytes), defaultReceiveBufferBytes)
	}
	// With less than two segments, the sender would wait for its probe timer.
	return max(int(c.kernel.portionBytes), leastWindowBytes, 2*int(info.Advmss))
}

// lowerWindow replaces the clamp, and remembers the largest that the kernel has chosen.
func (c *Conn) lowerWindow(fromBytes, toBytes int) {
	c.kernel.windowBytes = max(c.kernel.windowBytes, int32(fromBytes))
	if toBytes != fromBytes {
		c.setOption(unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, toBytes)
	}
}

func (c *Conn) restoreWindow() {
	if k := &c.kernel; k.windowBytes != 0 {
		c.setOption(unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, int(k.windowBytes))
		k.windowBytes = 0
	}
}

func (c *Conn) setOption(level, option, value int) {
	if err := unix.SetsockoptInt(c.gnet.fd, level, option, value); err != nil {
		c.server.memoryFaults.warn("cannot size the buffers of a socket", "option", option, "error", err)
	}
}

// sendLimitBytes returns the most that one system call may send. The kernel
// applies TCP_NOTSENT_LOWAT only between segments of 64 KiB, which is too much for thousands.
func (c *Conn) sendLimitBytes() int {
	portion := int(c.kernel.portionBytes)
	if portion == 0 || c.server.sockets.share.FreeBytes() > c.server.sockets.share.LimitBytes()/4 {
		return math.MaxInt
	}
	return portion
}

// firstBytes cuts vectors down to n bytes.
func firstBytes(vectors [][]byte, n int) [][]byte {
	for i, v := range vectors {
		if len(v) >= n {
			vectors[i] = v[:n]
			return vectors[:i+1]
		}
		n -= len(v)
	}
	return vectors
}

// sizeFirstWindows sets the receive buffer that the listener's next connections inherit.
func (s *Server) sizeFirstWindows(l *listener) {
	usual := int64(defaultReceiveBufferBytes)
	configured := s.config.SocketReceiveBufferBytes
	if configured > 0 {
		usual = 2 * int64(configured)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	narrow := usual > narrowReceiveBufferBytes &&
		int64(s.quota.count())*defaultReceiveBufferBytes > s.sockets.share.LimitBytes()
	if narrow == l.narrow {
		return
	}
	l.narrow = narrow
	err := withDescriptor(l, func(fd int) error {
		if narrow {
			return l.narrowBuffer(fd, configured > 0)
		}
		return l.restoreBuffer(fd, configured > 0)
	})
	if err != nil && !errors.Is(err, net.ErrClosed) {
		s.memoryFaults.warn("cannot size the receive buffers of new connections; "+
			"before Linux 5.14, set socket.receive.buffer.bytes", "error", err)
	}
}

// +checklocksignore: sizeFirstWindows holds l.mu.
func (l *listener) narrowBuffer(fd int, configured bool) (err error) {
	if !configured {
		// Without this option, the kernel's tuning could never be switched on again.
		if l.bufferLocks, err = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK); err != nil {
			return err
		}
	}
	if l.usualBytes, err = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF); err != nil {
		return err
	}
	l.wasNarrow.Store(true)
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, narrowReceiveBufferBytes/2)
}

// +checklocksignore: sizeFirstWindows holds l.mu.
func (l *listener) restoreBuffer(fd int, configured bool) error {
	if !l.wasNarrow.Load() {
		return nil
	}
	err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, l.usualBytes/2)
	if err != nil || configured {
		return err
	}
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK, l.bufferLocks)
}

// isNarrow says whether an accepted socket has inherited the narrow buffer.
func (l *listener) isNarrow(socket *net.TCPConn) bool {
	if !l.wasNarrow.Load() {
		return false
	}
	var bytes int
	err := withDescriptor(socket, func(fd int) (err error) {
		bytes, err = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF)
		return err
	})
	return err == nil && bytes == narrowReceiveBufferBytes
}
