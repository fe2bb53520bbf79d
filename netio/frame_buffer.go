package netio

import (
	"time"

	"kaas/internal/bufpool"
	"kaas/internal/limits"
)

// This file gives an arriving frame its buffer. Only the connection's owner runs it.

const (
	// netFrameHeadBytes of a frame must have come before it reserves memory, so that a length alone
	// takes nothing from other clients.
	netFrameHeadBytes = 512
	// netTinyFrameBytes is the largest frame that never waits if it is its connection's only request.
	netTinyFrameBytes = 1 << 10
	// netPromptFrame is the time in which a frame must arrive for the next one to use lanePrompt.
	netPromptFrame = 500 * time.Millisecond
)

// allocateFrame gives a new frame its first buffer, or lets it wait. data is what has been read
// behind its length.
func (c *Conn) allocateFrame(data []byte) {
	switch {
	case c.needsNoLane(c.frameBytes):
		c.frame = c.server.countedBuffer(c.frameBytes)
	case c.frameBytes > netTinyFrameBytes && len(data) < netFrameHeadBytes:
		c.frame = c.server.countedBuffer(netFrameHeadBytes)
	default:
		c.claimMemory(data)
	}
}

// frameCopied hands over a copy of a small frame that has arrived whole while there is room. It is
// counted only if the handler keeps it. Most requests release their frame before OnFrame returns,
// and so write to no counter that the loops share. False: the connection is closing.
func (c *Conn) frameCopied(data []byte) bool {
	frame := bufpool.GetOn(c.loop.number, len(data))
	copy(frame.B, data)
	needsNoLane := c.needsNoLane(len(data))
	frame.Retain() // to see afterwards whether somebody holds it
	goesOn := c.handOver(frame)
	switch bytes := int64(bufpool.Capacity(len(data))); {
	case frame.Unshared():
	case needsNoLane:
		c.server.frames.share.Take(bytes)
		frame.Charge(c.server.frames.share, bytes)
	default:
		lane := &c.server.frames.lanes[c.chooseLane(len(data), data)]
		lane.take(bytes)
		frame.Charge(lane, bytes)
	}
	frame.Release()
	return goesOn
}

// needsNoLane says whether a frame that begins now never waits for memory.
func (c *Conn) needsNoLane(frameBytes int) bool {
	return frameBytes == 0 || frameBytes <= netTinyFrameBytes && c.inFlight == 0
}

// countedBuffer returns a buffer that counts in the Requests share, even if that is full.
func (s *Server) countedBuffer(bytes int) *bufpool.Buf {
	b := bufpool.Get(bytes)
	capacity := int64(bufpool.Capacity(bytes))
	s.frames.share.Take(capacity)
	b.Charge(s.frames.share, capacity)
	return b
}

// growFrame replaces the full buffer of an incomplete frame, or lets the frame wait.
func (c *Conn) growFrame() {
	switch {
	case c.claim.lane == nil:
		c.claimMemory(c.frame.B)
	case c.claim.skimmer != nil:
		c.skimWindow()
	default:
		c.enlargeFrame()
	}
}

// claimMemory reserves the whole frame, which begins with head.
func (c *Conn) claimMemory(head []byte) {
	m := c.server.frames
	c.claim.bytes = int64(bufpool.Capacity(c.frameBytes))
	if int64(c.frameBytes) > m.largestFrameBytes && !c.admitOversized(head) {
		return
	}
	kind := c.chooseLane(c.frameBytes, head)
	if m.lanes[kind].tryTake(c.claim.bytes) {
		c.claim.lane = &m.lanes[kind]
		c.useClaim()
		return
	}
	if kind != laneHuge && kind != laneParked && kind > laneArrivedLarge &&
		len(head)+c.unreadBytes() >= c.frameBytes {
		kind = arrivedLane(c.frameBytes)
	}
	m.enqueue(c, kind)
	if c.claim.granted.Swap(false) {
		c.useClaim()
		return
	}
	c.awaitingMemory = true
	c.pace = framePace{}
	c.noteTraffic(defaultReceiveBufferBytes)
	c.server.watchPressure()
}

func (c *Conn) chooseLane(frameBytes int, head []byte) int {
	mayPark := c.server.config.MayPark
	switch {
	case frameBytes > largeFrameBytes:
		return laneHuge
	case mayPark != nil && mayPark(head):
		return laneParked
	case len(head) >= frameBytes:
		return arrivedLane(frameBytes)
	case c.prompt && frameBytes > smallFrameBytes:
		return lanePrompt
	}
	return laneOfSize(frameBytes)
}

func laneOfSize(frameBytes int) int {
	switch {
	case frameBytes <= smallFrameBytes:
		return laneSmall
	case frameBytes <= mediumFrameBytes:
		return laneMedium
	}
	return laneLarge
}

func arrivedLane(frameBytes int) int { return laneArrivedSmall + laneOfSize(frameBytes) - laneSmall }

// useClaim continues a frame that has got its memory.
func (c *Conn) useClaim() {
	c.awaitingMemory = false
	c.lastActiveMs = c.server.nowMs.Load()
	c.pace = framePace{}
	if c.frameBytes > smallFrameBytes {
		c.claimedAt = time.Now()
		c.limitTuning()
	}
	if c.frameBytes > limits.BufLargestBytes && c.claim.skimmer == nil && c.reuseBuffer() {
		return
	}
	c.enlargeFrame()
}

// reuseBuffer moves the frame into the idle buffer of an earlier one, which needs no clearing and
// causes no page faults. That buffer may be up to twice as long, so frames of many sizes need only a
// few buffers. The difference is counted, and may only come from the first quarter of the share,
// where it keeps no other frame waiting.
func (c *Conn) reuseBuffer() bool {
	share := c.server.frames.share
	spareBytes := min(max(share.LimitBytes()/4-share.UsedBytes(), 0), int64(c.frameBytes))
	whole := bufpool.Reuse(c.frameBytes, c.frameBytes+int(spareBytes))
	if whole == nil {
		return false
	}
	extraBytes := int64(cap(whole.B) - c.frameBytes)
	c.claim.lane.take(extraBytes)
	c.claim.bytes += extraBytes
	c.moveFrame(whole)
	return true
}

// enlargeFrame moves the frame into a buffer of its whole length. A huge frame gets that only after
// a 32nd of it has come, because clearing so much memory holds up the event loop.
func (c *Conn) enlargeFrame() {
	bytes := c.frameBytes
	switch first := bytes / 32; {
	case c.claim.skimmer != nil:
		bytes = min(bytes, skimWindowBytes)
	case bytes <= largeFrameBytes:
	case c.arrived < first:
		bytes = min(max(4*c.arrived, smallFrameBytes), first)
	case int64(bytes) > c.server.frames.largestFrameBytes/4:
		c.allocateOffLoop()
		return
	}
	c.moveFrame(bufpool.GetOn(c.loop.number, bytes))
}

func (c *Conn) moveFrame(larger *bufpool.Buf) {
	if c.frame != nil {
		copy(larger.B, c.frame.B)
		c.frame.Release()
	}
	c.frame = larger
}

// takeFrame returns the complete frame. Its last Release gives its memory back.
func (c *Conn) takeFrame() *bufpool.Buf {
	frame := c.frame
	c.frame = nil
	if c.claim.lane != nil {
		frame.Charge(c.claim.lane, c.claim.bytes)
		c.claim.lane = nil
	}
	if c.frameBytes > smallFrameBytes {
		c.prompt = time.Since(c.claimedAt) < netPromptFrame
	}
	return frame
}

// dropFrame gives up a frame that will never be complete.
func (c *Conn) dropFrame() {
	if c.frame != nil {
		c.frame.Release()
		c.frame = nil
	}
	if c.claim.lane != nil && !c.server.frames.cancel(c) {
		c.claim.lane.Release(c.claim.bytes)
	}
	c.claim.lane = nil
	c.claim.skimmer = nil
	c.claim.granted.Store(false)
	c.awaitingMemory = false
}

// hasFrameMemory says whether a frame is arriving into memory that it has reserved.
func (c *Conn) hasFrameMemory() bool { return c.claim.lane != nil && !c.awaitingMemory }
