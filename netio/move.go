package netio

import (
	"errors"
	"time"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"
)

// A connection moves to another loop only while it has no open request, so a request begins and
// ends on one loop. A goroutine takes it through these steps:
//
//  1. The new loop enrolls a placeholder. If descriptors are short or that loop is stuck, the
//     connection is not affected.
//  2. The connection is held, so that its open requests end and no new one begins.
//  3. The old loop keeps a duplicate of the socket, and closes gnet's connection.
//  4. The new loop puts the socket in the place of the placeholder.
//
// Steps 3 and 4 run as tasks of gnet, so outside of any event. Between them the goroutine owns the
// connection and has set Conn.scheduled. Others therefore leave their news in the connection's
// state without reading Conn.loop, and the first turn on the new loop finds them.
const (
	// netMovesAtOnce bounds the descriptors of moves. Each has up to four.
	netMovesAtOnce = 4
	// netMoveWait is how long a connection is held. If a request is still open then, it stays.
	netMoveWait = time.Second
	netMovePoll = 2 * time.Millisecond
)

// moveAll carries out a plan of this loop, on a goroutine of its own.
func (l *loop) moveAll(moves []plannedMove) {
	defer l.engine.balance.moving.Store(false)
	s := l.server
	for _, m := range moves {
		if err := s.move(m.conn, l, s.loops[m.to]); err != nil {
			s.acceptFaults.warn("cannot move a connection to another event loop", "error", err)
			return
		}
	}
}

// move leaves the connection where it is if it ends or stays busy, or if the server stops.
func (s *Server) move(c *Conn, from, to *loop) error {
	select {
	case s.moving <- struct{}{}:
		defer func() { <-s.moving }()
	case <-s.stopping:
		return nil
	}
	placeholder, peer, err := to.engine.enrollPlaceholder(nil)
	if err != nil {
		return err
	}
	defer unix.Close(peer) // gnet then closes a placeholder that was not used
	c.Hold()
	defer c.Unhold()
	if left, err := s.awaitLeaving(c, from); !left {
		return err
	}
	return to.engine.run(func() { to.adopt(c, placeholder) })
}

// endMoves waits for the moves in progress, and prevents others. It follows StopAccepting.
func (s *Server) endMoves() {
	for range netMovesAtOnce {
		s.moving <- struct{}{}
	}
}

func (s *Server) awaitLeaving(c *Conn, from *loop) (left bool, err error) {
	for deadline := time.Now().Add(netMoveWait); time.Now().Before(deadline); {
		var ended bool
		var leaveErr error
		err := from.engine.run(func() {
			ended = c.isEnding() || c.halfClosed || c.abandoned
			if !ended {
				left, leaveErr = from.release(c)
			}
		})
		if err := errors.Join(err, leaveErr); err != nil || left || ended {
			return left, err
		}
		select {
		case <-time.After(netMovePoll):
		case <-s.stopping:
			return false, nil
		}
	}
	return false, nil
}

// release takes the connection off this loop, unless the loop still has work for it.
func (l *loop) release(c *Conn) (bool, error) {
	secure, isTLS := c.socket.(*tlsSocket)
	if c.head != nil || c.blocked || isTLS && secure.unwritten != nil || c.scheduled.Swap(true) {
		return false, nil
	}
	raw, fd := c.gnet.raw, c.gnet.fd
	if err := c.gnet.detach(); err != nil {
		l.push(c) // for news that came meanwhile
		l.wake()
		return false, err
	}
	l.byFD[fd] = nil
	l.remove(c)
	l.restBytes -= c.restCapacity()
	l.engine.assigned.Add(-1)
	raw.SetContext(nil) // so that OnClose ignores it
	if err := errors.Join(l.server.writable.unregister(fd), l.engine.eventLoop.Close(raw)); err != nil {
		l.server.config.Logger.Debug("close the old descriptor of a moved connection", "error", err)
	}
	return true, nil
}

// adopt continues a released connection on this loop.
func (l *loop) adopt(c *Conn, placeholder gnet.Conn) {
	socketFD := c.gnet.fd
	placeholder.SetContext(c)
	c.loop = l
	c.gnet = gnetSocket{conn: c, raw: placeholder, fd: placeholder.Fd()}
	c.reading = true // as the new registration does; the turn below corrects it
	l.know(c)
	l.add(c)
	l.restBytes += c.restCapacity()
	l.socketsLimited = l.socketsLimited || c.kernel.portionBytes != 0
	l.engine.assigned.Add(1)
	l.server.moved.Add(1)
	if err := errors.Join(l.engine.replace(c.gnet.fd, socketFD), unix.Close(socketFD)); err != nil {
		c.Close(err)
	}
	l.push(c)
	l.wake()
}
