package netio

import "golang.org/x/sys/unix"

// A narrow socket gets the usual receive buffer when its peer sends enough to need it. A calm broker
// has empty buffers, so what they hold says nothing about the room for another: a thousand producers
// that were each widened in a quiet moment can fill all of theirs at once. So there are only as many
// places as the Sockets share has usual buffers for.
//
// These buffers come on top of those of the first connections, which can fill the share by
// themselves. A narrow window leaves a near peer tens of MB/s, but a distant one next to nothing. So
// near peers get only the first quarter of the places, and idle connections give up theirs for
// distant ones.
const widenedIdleMs = 10_000

type wideningState uint8

const (
	wideningNone   wideningState = iota
	wideningWanted               // it counts in socketMemory.wantedPlaces
	wideningDone                 // it counts in socketMemory.widened
)

// widenIfBusy is called in each turn of a narrow connection.
func (c *Conn) widenIfBusy() {
	k, m := &c.kernel, &c.server.sockets
	if k.trafficBytes < narrowReceiveBufferBytes || k.portionBytes != 0 || !c.reading || !c.sendsInBulk() {
		return
	}
	places := m.places()
	if k.path == nil {
		places = (places + 3) / 4
	}
	if !takePlace(&m.widened, places) {
		if k.path != nil {
			c.setWidening(wideningWanted)
		}
		return
	}
	c.setWidening(wideningDone)
	k.narrow = false
	c.noteTraffic(defaultReceiveBufferBytes)
	c.setReceiveBuffer(defaultReceiveBufferBytes)
}

// sendsInBulk tells producers from consumers, whose requests fit the narrow window. frameBytes knows
// only of frames that came in pieces, so a distant peer is also judged by its average request.
func (c *Conn) sendsInBulk() bool {
	const leastAverageBytes = 256
	if c.frameBytes > netTinyFrameBytes {
		return true
	}
	p := c.kernel.path
	return p != nil && p.receivedBytes > leastAverageBytes*int64(c.sequence)
}

func (m *socketMemory) places() int64 { return m.share.LimitBytes() / defaultReceiveBufferBytes }

// narrowIfIdle frees the place of a widened connection if a distant one waits for it. The peer may
// still use the window that it was offered, and then has to send some packets again.
func (c *Conn) narrowIfIdle() {
	m := &c.server.sockets
	wanted := m.wantedPlaces.Load()
	if wanted == 0 || m.widened.Load()+wanted <= m.places() {
		return
	}
	if c.server.nowMs.Load()-c.lastActiveMs < widenedIdleMs || !c.reading || c.frame != nil {
		return
	}
	c.setWidening(wideningNone)
	c.kernel.narrow = true
	c.kernel.windowBytes = 0
	c.setReceiveBuffer(narrowReceiveBufferBytes)
}

// setWidening leaves the count of the previous state. For wideningDone, the caller has taken a place.
func (c *Conn) setWidening(state wideningState) {
	k, m := &c.kernel, &c.server.sockets
	if state == k.widening {
		return
	}
	switch k.widening {
	case wideningWanted:
		m.wantedPlaces.Add(-1)
	case wideningDone:
		m.widened.Add(-1)
	}
	if state == wideningWanted {
		m.wantedPlaces.Add(1)
	}
	k.widening = state
}

func (c *Conn) setReceiveBuffer(bytes int) {
	c.setOption(unix.SOL_SOCKET, unix.SO_RCVBUF, bytes/2) // the kernel doubles it
	c.setOption(unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, bytes/2)
}
