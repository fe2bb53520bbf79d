package netio

import (
	"errors"
	"io"
	"time"

	"golang.org/x/sys/unix"
)

// While frames wait for memory, each event loop reviews its connections every netReviewInterval.
// Time is counted in reviews, so a broker that was itself held up blames no client.
const (
	netReviewInterval = 500 * time.Millisecond
	// A frame that has memory must arrive at a pace that completes it in netFrameTime, which is the
	// default of delivery.timeout.ms, and at least at netLeastBytesPerSecond.
	netFrameTime           = 120 * time.Second
	netLeastBytesPerSecond = 2 << 10
	// netFrameLag is how far it may fall behind that pace. It outlasts five retransmissions in a row.
	netFrameLag = 10 * time.Second
	// netSilentBytes is less than a peer that has more to send leaves in a socket that is not read.
	netSilentBytes = 16 << 10
)

var errSlowFrame = errors.New("the client stopped sending in the middle of a request, or sent it " +
	"too slowly, while other requests waited for memory")

// framePace is what the reviews know of an arriving frame.
type framePace struct {
	arrivedBytes int
	lag          time.Duration
}

// keepsUp records one review.
func (p *framePace) keepsUp(arrivedBytes, frameBytes int) bool {
	perByte := min(netFrameTime/time.Duration(frameBytes), time.Second/netLeastBytesPerSecond)
	p.lag = max(p.lag+netReviewInterval-time.Duration(arrivedBytes-p.arrivedBytes)*perByte, 0)
	p.arrivedBytes = arrivedBytes
	return p.lag <= netFrameLag
}

func (c *Conn) reviewFrame() {
	s := c.server
	switch {
	case c.claim.lane == nil || c.isEnding():
	case c.awaitingMemory:
		c.reviewWaitingFrame()
	case s.frames.waiting.Load() == 0 || !c.reading:
	case c.unreadBytes() >= netLeastBytesPerSecond:
		c.pace = framePace{arrivedBytes: c.arrived} // the client waits for a busy event loop
	case !c.pace.keepsUp(c.arrived, c.frameBytes):
		s.frames.share.CountEvictions(1)
		s.memoryFaults.warn("closed a slow connection", "listener", c.listener,
			"peer", c.remote.String(), "requestBytes", c.frameBytes, "error", errSlowFrame)
		c.refuse(errSlowFrame)
	}
}

// reviewWaitingFrame looks at what has happened in a socket that is not read.
func (c *Conn) reviewWaitingFrame() {
	m := c.server.frames
	ended := c.peerEnded() // first, so that no byte can come after the count
	unread := c.unreadBytes()
	present := c.arrived + unread
	if c.rest != nil {
		present += len(c.rest.B) - c.restFrom
	}
	silent := unread < c.silentBytes()
	switch l := c.claim.lane; {
	case ended && present < c.frameBytes:
		c.refuse(io.EOF)
	case c.frameBytes > largeFrameBytes && silent:
		m.move(c, laneHugeSilent)
	case c.frameBytes > largeFrameBytes:
		m.move(c, laneHuge)
	case l == &m.lanes[laneParked] && (!silent || present >= c.frameBytes):
	case present >= c.frameBytes:
		m.move(c, arrivedLane(c.frameBytes))
	case silent:
		m.move(c, laneSilent)
	case l == &m.lanes[laneSilent]:
		m.move(c, laneOfSize(c.frameBytes))
	}
}

// silentBytes is netSilentBytes, or less for a small receive buffer.
func (c *Conn) silentBytes() int {
	if c.kernel.narrow {
		return narrowReceiveBufferBytes / 8
	}
	if configured := c.server.config.SocketReceiveBufferBytes; configured > 0 {
		return min(netSilentBytes, configured/4)
	}
	return netSilentBytes
}

// unreadBytes returns what waits below Conn. With TLS that is ciphertext, so it is a little too much.
func (c *Conn) unreadBytes() int {
	bytes, err := unix.IoctlGetInt(c.gnet.fd, unix.SIOCINQ)
	if err != nil {
		return 0 // the engine closes a broken socket
	}
	if secure, ok := c.socket.(*tlsSocket); ok {
		bytes += len(secure.stream.input) + secure.input.unreadBytes()
	}
	return bytes
}
