package netio

import (
	"container/list"
	"sync"

	"golang.org/x/sys/unix"
)

// This file has what a handler needs to let a request wait for memory.

// Hold stops handing over the connection's frames until Unhold has been called as often. Responses
// go on leaving. Any goroutine may call it. From OnFrame it applies to the very next frame. From
// elsewhere, a frame that has begun to arrive is still handed over.
func (c *Conn) Hold() { c.holds.Add(1) }

// Unhold ends one Hold. Any goroutine.
//
// A held connection is read until something comes. Usually nothing has, and the loop need not wake.
// The loop sets paused and then loads holds again, so either it sees this call or this call sees paused.
func (c *Conn) Unhold() {
	if c.holds.Add(-1) == 0 && c.paused.Load() {
		c.schedule()
	}
}

// IsFirst says whether all earlier responses have left. Only the holder of an open slot may ask.
func (s *Slot) IsFirst() bool { return s.conn.headSequence.Load() == s.sequence }

// WhenFirst is Conn.Post, delayed until all earlier responses have left or the connection closes.
func (s *Slot) WhenFirst(f func()) { s.conn.post(postedCall{run: f, sequence: s.sequence}) }

// SendProgress returns how many bytes the peer has acknowledged, and whether the socket is too full
// for a response that is ready. It makes a system call. Owner only.
func (c *Conn) SendProgress() (takenBytes int64, blocked bool) {
	if c.isClosed {
		return 0, false
	}
	info, err := unix.GetsockoptTCPInfo(c.gnet.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, false // nothing is known against the peer
	}
	// A connection is also blocked while it waits for the disk. Then its socket runs empty.
	return int64(info.Bytes_acked), c.blocked && c.socket.unsent()
}

type postedCall struct {
	run      func()
	sequence uint64 // it is due when the connection's head has reached this slot
}

// postedCalls are those of one connection that have not run yet.
type postedCalls struct {
	mu sync.Mutex
	// calls is a list of postedCall. A slice would make the exported Conn incomparable.
	// +checklocks:mu
	calls list.List
	// +checklocks:mu
	closed bool
}

func (c *Conn) post(call postedCall) {
	c.posted.mu.Lock()
	defer c.posted.mu.Unlock()
	if c.posted.closed {
		go call.run()
		return
	}
	c.posted.calls.PushBack(call)
	c.hasPosted.Store(true)
	c.schedule()
}

// runPosted runs the calls that are due, which are all once the connection is closed.
func (c *Conn) runPosted() {
	var due []func()
	c.posted.mu.Lock()
	c.posted.closed = c.isClosed
	for element := c.posted.calls.Front(); element != nil; {
		next := element.Next()
		if call := element.Value.(postedCall); c.isClosed || call.sequence <= c.headSequence.Load() {
			due = append(due, call.run)
			c.posted.calls.Remove(element)
		}
		element = next
	}
	if c.posted.calls.Len() == 0 {
		c.hasPosted.Store(false)
	}
	c.posted.mu.Unlock()
	for _, run := range due {
		run()
	}
}
