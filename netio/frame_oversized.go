package netio

import (
	"fmt"

	"kaas/internal/bufpool"
	"kaas/netio/skim"
)

// This file has the frames that exceed the planned size of the Requests share. A Produce borrows
// from the pool, or is skimmed if that is too small. Other requests close their connection, because
// decoding them takes several times their size.

const (
	// skimWindowBytes of a skimmed frame are in memory at a time.
	skimWindowBytes = 64 << 10
	skimClaimBytes  = skim.MaxBytes + 2*skimWindowBytes
)

// largestProduceBytes is the largest Produce that fits once the other frames are done.
func (m *frameMemory) largestProduceBytes() int64 {
	otherBytes := m.share.UsedBytes()
	for i := range m.lanes {
		otherBytes -= m.lanes[i].heldBytes.Load()
	}
	return max(m.largestFrameBytes, m.share.LargestLoanBytes(max(otherBytes, 0)))
}

// admitOversized decides on a frame above largestFrameBytes. After false the connection is closing.
func (c *Conn) admitOversized(head []byte) bool {
	m := c.server.frames
	if !skim.IsProduce(head) {
		m.share.CountRefusal()
		c.fail(fmt.Errorf("a request of %d bytes was announced, and the broker's memory limit allows "+
			"%d: send smaller requests, or give the broker ten times the request's size",
			c.frameBytes, m.largestFrameBytes))
		return false
	}
	if largest := m.largestProduceBytes(); int64(c.frameBytes) > largest {
		m.share.CountRefusal()
		c.server.memoryFaults.warn("a Produce request is too large for the memory limit and gets "+
			"RECORD_LIST_TOO_LARGE; send smaller requests, or give the broker five times their size",
			"peer", c.remote.String(), "requestBytes", c.frameBytes, "largestBytes", largest)
		c.claim.skimmer = new(skim.Produce)
		c.claim.bytes = skimClaimBytes
	}
	return true
}

// skimWindow empties the full buffer of a skimmed frame. frameBytes is then what has yet to come.
func (c *Conn) skimWindow() {
	if err := c.claim.skimmer.Add(c.frame.B); err != nil {
		c.fail(err)
		return
	}
	c.frameBytes -= c.arrived
	c.pace.arrivedBytes -= c.arrived
	c.arrived = 0
	c.frame.B = c.frame.B[:min(len(c.frame.B), c.frameBytes)]
}

// endSkimming replaces the last window by the rewritten request. After false the connection is
// closing.
func (c *Conn) endSkimming() bool {
	c.skimWindow()
	if c.refused {
		return false
	}
	request, err := c.claim.skimmer.Result()
	if err != nil {
		c.fail(err)
		return false
	}
	c.claim.skimmer = nil
	c.frame.Release()
	c.frame = bufpool.Get(len(request))
	copy(c.frame.B, request)
	return true
}

// allocateOffLoop gives a frame its whole buffer on another goroutine, which may have to wait for
// the garbage collector. The socket is not read meanwhile.
func (c *Conn) allocateOffLoop() {
	c.awaitingMemory = true
	// The goroutine owns the claim, so the buffer stays counted if the connection closes.
	lane, claimedBytes, frameBytes := c.claim.lane, c.claim.bytes, c.frameBytes
	c.claim.bytes = 0
	go func() {
		whole := bufpool.GetHuge(frameBytes)
		c.Post(func() {
			if c.claim.lane == nil { // the frame was dropped
				whole.Release()
				lane.Release(claimedBytes)
				return
			}
			c.claim.bytes = claimedBytes
			c.moveFrame(whole)
			c.awaitingMemory = false
			c.schedule()
		})
	}()
}
