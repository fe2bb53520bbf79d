package netio

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// lending lets who ends a short reply send it while its loop sleeps. To wake the loop for that is an eventfd write, a switch of
// threads, a read and another wait: more than the send itself, and all but the last before the peer has its answer.
//
// The loop holds owner all its life, except while it is idle (idle.go, rest.go). Who takes it then is the owner of the loop's connections, as
// the loop is otherwise, for one send that does not block; a loop that wakes meanwhile waits for that. The borrower calls no handler
// and nothing of gnet's, and never waits for owner, so the locks that it holds do not matter. Whatever is more than that send it
// leaves in the connection's state, and schedules the connection as if it had not tried.
//
// Each wait is lent once. The second reply wakes the loop, which so takes most of a burst from who ends it.
type lending struct {
	owner   sync.Mutex
	offered atomic.Bool
}

// offer is called by the loop before it waits.
//
// +checklocksignore: the lock is held between calls.
func (l *lending) offer() {
	l.owner.Unlock()
	l.offered.Store(true)
}

// reclaim is called by the loop after a wait, and once before it runs.
//
// +checklocksignore: the lock is held between calls.
func (l *lending) reclaim() {
	l.offered.Store(false)
	l.owner.Lock()
}

// sendForLoop sends the one reply that the connection owes, if its loop sleeps. True: nothing is left for the loop to do. Any goroutine.
//
// +checklocksignore: it does not know TryLock.
func (c *Conn) sendForLoop(l *loop, sequence uint64) bool {
	if !l.lending.offered.Load() || !l.lending.offered.Swap(false) || !l.lending.owner.TryLock() {
		return false
	}
	defer l.lending.owner.Unlock()
	if c.headSequence.Load() != sequence {
		return false // the loop has sent the reply meanwhile, and the connection may have left it
	}
	// A connection that is not read waits for its turn to be read again, or closed.
	if c.inFlight != 1 || !c.reading || c.blocked || c.abandoned || c.isEnding() {
		return false
	}
	s := c.head
	if s.state.Load() != slotEnded || len(s.entries) != 1 || s.bytes > netShortReplyBytes {
		return false
	}
	vectors := append(l.vectors[:0], s.entries[0].buf.B[c.entryOffset:])
	sent, err := c.socket.send(vectors, false)
	clear(vectors)
	if sent > 0 {
		c.sent(sent)
	}
	if err != nil && err != errWouldBlock && !c.isBroken() { // if it is, the loop's send fails too
		c.Close(fmt.Errorf("send: %w", err))
	}
	return c.head == nil
}
