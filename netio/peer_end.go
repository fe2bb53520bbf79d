package netio

import (
	"io"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/limits"
)

// Every request that has arrived is handed over, however the peer ends. A producer with acks=0
// closes its connection without waiting, and its last requests may then lie behind a slower one, in
// Conn.rest or in the socket. A reset does not take away what a socket has received.
//
// The two directions therefore end separately:
//
//   - halfClosed: nothing more arrives. The engine has closed its descriptor, and the connection
//     reads what is left from a duplicate, under the usual bounds of memory and quotas.
//   - abandoned: no response can leave. The handler gets OnClose at once, so that it ends what only
//     waits to respond. Responses are released as they end.
//
// The connection closes when it is half closed, has no input left, and owes nothing or is abandoned.
// Owner of everything here: the connection's event loop.

// halfClose is called when the engine closes a connection because its peer has ended. It returns
// false if nothing is left to do. As in Kafka, a peer that has only shut down its sending side gets
// its responses.
func (c *Conn) halfClose(reason error) bool {
	if c.isEnding() || reason == nil {
		return false
	}
	mayListen := isEnd(reason) && !c.abandoned
	c.unread = !isEnd(reason) && c.unreadBytes() > 0
	if !c.hasInput() && (c.head == nil || !mayListen) {
		return false
	}
	if err := c.socket.detach(); err != nil {
		c.server.acceptFaults.warn("cannot finish the requests of a connection that its client has closed",
			"peer", c.remote.String(), "error", err)
		return false
	}
	c.halfClosed = true
	c.reading = false
	if mayListen {
		c.lingerTimer = time.AfterFunc(limits.NetHalfClosedMs*time.Millisecond, func() {
			c.lingerOver.Store(true)
			c.schedule()
		})
	} else {
		c.abandon(reason)
	}
	c.schedule()
	return true
}

// hasInput reports whether bytes of a half-closed connection wait to be parsed.
func (c *Conn) hasInput() bool { return !c.refused && (c.rest != nil || c.unread) }

// abandon gives up the responses.
func (c *Conn) abandon(reason error) {
	if c.abandoned || c.isEnding() {
		return
	}
	c.abandoned = true
	c.blocked = false
	c.server.config.Handler.OnClose(c, reason)
	c.schedule()
}

// sendFailed abandons a connection that is broken; the engine then reports its end. After any other
// error the peer may still be there, and must see the connection close.
func (c *Conn) sendFailed(err error) {
	if c.isBroken() {
		c.abandon(err)
	} else {
		c.shut(err)
	}
}

// isBroken reports whether both directions of the socket have ended, as after a reset.
func (c *Conn) isBroken() bool { return c.polls(unix.POLLHUP) }

// peerEnded reports whether the peer's FIN or reset has arrived, even behind unread bytes.
func (c *Conn) peerEnded() bool { return c.polls(unix.POLLRDHUP) }

func (c *Conn) polls(event int16) bool {
	asked := [1]unix.PollFd{{Fd: int32(c.gnet.fd), Events: event}}
	for {
		if _, err := unix.Poll(asked[:], 0); err != unix.EINTR {
			return asked[0].Revents&event != 0
		}
	}
}

// discardResponses is flush for an abandoned connection.
func (c *Conn) discardResponses() {
	for c.head != nil && c.head.state.Load() == slotEnded {
		s := c.head
		if s.closes {
			c.shut(s.err)
			return
		}
		unsent := int64(s.bytes - c.sentOfHead)
		c.outboundBytes.Add(-unsent)
		c.loop.outboundBytes.Add(-unsent)
		s.releaseEntries()
		c.pop()
	}
}

// finishHalfClosed ends the turn of a half-closed connection.
func (c *Conn) finishHalfClosed() {
	if c.lingerOver.Load() {
		c.abandon(errHalfClosed)
	}
	switch {
	case c.hasInput():
		if c.rest == nil && c.mayRead() {
			c.readDetached()
		}
	case c.head == nil || c.abandoned:
		c.shut(io.EOF)
	default:
		c.releaseInbound() // a frame that will never be whole
	}
}

// readDetached does what the engine does for an event, and asks for another turn.
func (c *Conn) readDetached() {
	l := c.loop
	l.chunk.settle()
	b := l.engineBuffer()
	n, err := unix.Read(c.gnet.fd, b)
	if n > 0 {
		c.socket.received(n, n == len(b))
		l.chunk.settle()
	} else if err != unix.EINTR {
		c.unread = false
	}
	c.schedule()
}

// finishEnded lets the connections whose peers have ended go on during Drain. Other clients see
// their connections close, but these have no way to learn that their requests were dropped.
func (l *loop) finishEnded() {
	l.drained = true
	for c := l.first; c != nil; c = c.following {
		if !c.isEnding() && c.peerEnded() {
			c.finishing = true
			l.server.finishing.Add(1)
			c.schedule()
		}
	}
	l.server.finishing.Add(-1)
}

// stopsForDrain reports whether the server's Drain keeps the connection from being read.
func (c *Conn) stopsForDrain() bool { return c.server.draining.Load() && !c.finishing }
