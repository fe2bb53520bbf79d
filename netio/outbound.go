package netio

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"kaas/internal/limits"
)

// netSendBytesPerEvent bounds what one connection may send before the others of its loop have their turn.
const netSendBytesPerEvent = 4 << 20

// errShortFile is a bug or a damaged file: the reply's length has been sent already, so only closing is left.
var errShortFile = errors.New("the file ended inside a range that was being sent to a client")

// flush sends what may leave: the ended slots from the head on. It stops at a slot that is still open, at a socket that
// takes no more, and after the connection's share of the loop. Owner only.
func (c *Conn) flush() {
	if c.blocked || c.isEnding() {
		return
	}
	if c.abandoned {
		c.discardResponses()
		return
	}
	c.checkSocketMemory()
	c.sendShare()
	if c.corked && !c.isClosed {
		c.corked = false
		if err := c.socket.cork(false); err != nil {
			c.shut(fmt.Errorf("TCP_CORK: %w", err))
		}
	}
}

func (c *Conn) sendShare() {
	for budget := netSendBytesPerEvent; budget > 0; {
		if !c.dropEmpty() || c.awaitStorage() {
			return
		}
		sent, more := c.sendSome()
		budget -= sent
		if !more {
			return
		}
	}
	c.loop.postpone(c)
}

// dropEmpty takes slots without bytes off the head. It returns false when nothing is left to send, or closed.
func (c *Conn) dropEmpty() bool {
	for c.head != nil && c.head.state.Load() == slotEnded {
		s := c.head
		for c.entryIndex < len(s.entries) && s.entries[c.entryIndex].size() == 0 {
			s.entries[c.entryIndex].release()
			c.entryIndex++
		}
		if c.entryIndex < len(s.entries) {
			return true
		}
		if s.closes {
			c.shutGently(s.err)
			return false
		}
		c.pop()
	}
	return false
}

// sendSome makes one system call. more: the socket took everything, go on.
func (c *Conn) sendSome() (sent int, more bool) {
	vectors, total, fileFollows := c.gather()
	var err error
	limit := c.sendLimitBytes()
	if total == 0 {
		e := &c.head.entries[c.entryIndex]
		file := &e.file
		total = e.residentTo - c.entryOffset
		if !c.corked && c.entryIndex+1 < len(c.head.entries) {
			// sendfile has no MSG_MORE: each range would end with a short segment. A refusal costs no more than that.
			c.corked = c.socket.cork(true) == nil
		}
		sent, err = c.socket.sendFile(file.FD, file.Offset+int64(c.entryOffset), min(total, limit))
		if err == nil && sent == 0 {
			c.readFailed()
			c.shut(fmt.Errorf("%w: descriptor %d, offset %d, %d bytes missing", errShortFile, file.FD, file.Offset+int64(c.entryOffset), total))
			return 0, false
		}
	} else {
		if total > limit {
			sent, err = c.socket.send(firstBytes(vectors, limit), false)
		} else {
			sent, err = c.socket.send(vectors, fileFollows)
		}
		clear(vectors)
	}
	if sent > 0 {
		c.sent(sent)
	}
	if err != nil && err != errWouldBlock {
		if err == unix.EFAULT || err == unix.EIO {
			c.readFailed()
		}
		c.sendFailed(fmt.Errorf("send: %w", err))
		return sent, false
	}
	if sent == total {
		return sent, true
	}
	if sent > 0 && sent < limit && fileSent(vectors) {
		return sent, true // sendfile stops at page or pipe bounds; only EAGAIN means that the socket is full
	}
	c.blocked = true
	if err := c.socket.awaitWritable(); err != nil {
		c.shut(fmt.Errorf("wait until the socket is writable: %w", err))
	}
	return sent, false
}

// readFailed tells the pins of the ranges that were about to leave that a file could not be read. The kernel does not say which.
func (c *Conn) readFailed() {
	for s := c.head; s != nil && s.state.Load() == slotEnded; s = s.next {
		for i := range s.entries {
			if pin := s.entries[i].file.Pin; pin != nil {
				pin.ReadFailed()
			}
		}
	}
}

// sent counts n bytes that have left.
func (c *Conn) sent(n int) {
	c.hasSent = true
	c.noteTraffic(n)
	c.lastActiveMs = c.server.nowMs.Load()
	c.loop.sentBytes.Add(int64(n))
	c.outboundBytes.Add(-int64(n))
	c.loop.outboundBytes.Add(-int64(n))
	c.advance(n)
}

func fileSent(vectors [][]byte) bool { return len(vectors) == 0 }

// gather collects what leaves in one sendmsg: bytes and mapped ranges of as many ended slots as follow each other, up to a range
// that may not be in memory any more. total is 0 when the first thing to leave is a range for sendfile.
func (c *Conn) gather() (vectors [][]byte, total int, fileFollows bool) {
	vectors = c.loop.vectors[:0]
	now := c.server.nowMs.Load()
	index, offset := c.entryIndex, c.entryOffset
	for s := c.head; s != nil && s.state.Load() == slotEnded && !s.closes; s = s.next {
		for ; index < len(s.entries); index++ {
			e := &s.entries[index]
			if total > 0 && e.isStale(now) && c.server.config.Storage != nil {
				return vectors, total, false
			}
			piece, ok := e.inMemory(s.bytes < limits.NetSendfileReplyBytes || c.paced || c.socket.encrypts())
			if !ok {
				return vectors, total, true
			}
			if len(piece) == 0 {
				continue
			}
			piece = piece[offset:]
			offset = 0
			vectors = append(vectors, piece)
			total += len(piece)
			if len(vectors) == netIovecs || total >= netSendBytesPerEvent || e.endsEarly() {
				return vectors, total, false
			}
		}
		index = 0
	}
	return vectors, total, false
}

// inMemory returns the bytes that sendmsg takes, or false for a range that sendfile takes: one without a mapping, and one
// whose copy would cost more than a call of its own. copies: none does, as on a paced or TLS socket or in a short reply
// (docs/dev/network.md).
func (e *entry) inMemory(copies bool) ([]byte, bool) {
	if e.buf != nil {
		return e.buf.B, true
	}
	if e.file.Len == 0 {
		return nil, true
	}
	if e.file.Mem == nil || e.file.Len >= limits.NetSendfileBytes && !e.file.Cold && !copies {
		return nil, false
	}
	return e.file.Mem[:e.residentTo], true
}

// advance takes n sent bytes off the queue and releases what has left whole.
func (c *Conn) advance(n int) {
	for n > 0 {
		s := c.head
		if len(s.entries) == 0 { // a request without a response, between two that left together
			c.pop()
			continue
		}
		e := &s.entries[c.entryIndex]
		left := e.size() - c.entryOffset
		c.sentOfHead += min(n, left)
		if n < left {
			c.entryOffset += n
			return
		}
		n -= left
		e.release()
		c.entryIndex++
		c.entryOffset = 0
		if c.entryIndex == len(s.entries) {
			c.pop()
		}
	}
}

// pop takes the head, all of which has left, off the queue. The write of headSequence comes before the caller's read of
// the next head's state: see Slot.end.
func (c *Conn) pop() {
	s := c.head
	c.head = s.next
	if c.head == nil {
		c.tail = nil
	}
	c.entryIndex, c.entryOffset, c.sentOfHead = 0, 0, 0
	c.inFlight--
	c.headSequence.Store(s.sequence + 1)
	s.next = nil
	s.entries = s.entries[:0]
	c.loop.freeSlot(s)
	c.loop.openSlots.Add(-1)
}

// releaseOutbound empties the queue of a dead connection: ended slots are released here, open ones by who ends them.
func (c *Conn) releaseOutbound() {
	for s := c.head; s != nil; {
		next := s.next
		if !s.state.CompareAndSwap(slotOpen, slotOrphan) {
			left := s.bytes
			if s == c.head {
				left -= c.sentOfHead
			}
			c.loop.outboundBytes.Add(-int64(left))
			s.releaseEntries() // entries before entryIndex have been zeroed by their release
			s.next = nil
			c.loop.freeSlot(s)
		}
		c.loop.openSlots.Add(-1)
		s = next
	}
	c.head, c.tail, c.inFlight = nil, nil, 0
	c.entryIndex, c.entryOffset, c.sentOfHead = 0, 0, 0
}
