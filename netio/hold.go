package netio

// Hold stops handing over the connection's frames, for a handler whose request waits for memory.
// After Resume the hold ends, and the event loop calls resumed and then OnFramesEnd. It does not
// call resumed after OnClose. Owner only: in OnFrame or in resumed.
func (c *Conn) Hold(resumed func()) { c.resumed = resumed }

// Resume ends a Hold. It does not block, and any goroutine may call it, even before the OnFrame
// that calls Hold has done so.
func (c *Conn) Resume() {
	c.resuming.Store(true)
	c.schedule()
}

// endHold continues the held request if Resume was called.
func (c *Conn) endHold() {
	if c.resumed == nil || !c.resuming.Swap(false) {
		return
	}
	resumed := c.resumed
	c.resumed = nil
	c.lastActiveMs = c.server.nowMs.Load()
	c.handedOver = true
	resumed()
	c.endFrames()
}
