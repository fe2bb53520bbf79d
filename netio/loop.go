package netio

import (
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"kaas/internal/limits"
)

// netRestBytesPerLoop bounds the bytes that the paused connections of an event loop have read and not
// yet parsed. Above it connections are read no further than netReadBufferLeastBytes and the end of
// the frame that is arriving, so each further one that is paused keeps as much.
// All loops together get at most a 16th of the Requests share.
const netRestBytesPerLoop = 32 << 20

// loop is what the connections of one event loop share. Fields without another word are touched on the loop only.
//
// The ready list. Any goroutine that has news for a connection (a reply ended, a close was asked for, the socket takes
// bytes again) calls Conn.schedule. It pushes the connection on the loop's ready list and wakes the loop, unless
// somebody else has: a burst of completions, of one connection or of thousands, costs one eventfd write per loop.
// While the loop is inside an event nobody has to wake it at all, it serves the list before the event ends.
//
// Proof that nothing is lost. Conn.scheduled is true from before the push until the loop is about to serve the
// connection; who finds it true relies on a service that has not begun, and since the news was written before scheduled
// was read, and the loop clears scheduled before it reads the state, that service sees the news (Go's atomics are
// sequentially consistent). The same holds one level up: woken is true from before a wake until the loop is about to
// take the list, and a push comes before the read of woken. The list is a stack that is only ever pushed to by
// compare-and-swap and taken whole by swap, so a link is never read while another goroutine may reuse it (no ABA): a
// connection's link is written by the one that set scheduled, and scheduled stays set until the loop has read the link.
type loop struct {
	server *Server
	number int // its index in Server.loops; immutable

	ready atomic.Pointer[Conn] // stack of scheduled connections
	woken atomic.Bool          // an eventfd write is on its way, or the loop will look before its event ends
	tick  atomic.Bool          // the server asks to look at all connections: for idle ones, or to end them

	reviewDue atomic.Bool // see pressure.go

	// wakeMu keeps a late Slot.Done from writing to a descriptor that has been closed, and may be another file's.
	wakeMu sync.RWMutex
	// +checklocks:wakeMu
	wakeClosed bool
	wakeFD     int // eventfd

	engine engineLoop // gnet's side, see engine.go

	later postponed

	current *Conn // whose event runs, nil: none
	outer   *Conn // whose event of gnet's runs, inside which this loop serves others (onward.go); nil: none
	first   *Conn // connections, linked by previous and following

	byFD []*Conn // those that gnet has, by their descriptors

	connections int // from first on

	freeSlots     *Slot // at most slotsKept
	slotsKept     int   // immutable
	freeSlotCount int
	entriesRoom   int64 // how many more entries they may keep

	chunk   chunk    // that sockets are read into
	vectors [][]byte // netIovecs, for gather
	buffers ioBuffers
	tls     *tlsBuffers // nil until the loop has a TLS connection

	restBytes int // of the buffers in which connections keep what they may not parse
	restLimit int // see netRestBytesPerLoop; immutable

	// See socket_memory.go.
	trafficBytes   int64 // since the sockets were measured
	trafficLimit   int64 // that causes a measurement; immutable
	socketsLimited bool  // some socket has a portion

	lastTickMs int64 // of the server's clock
	drained    bool  // finishEnded has run

	outboundBytes atomic.Int64 // of replies that were ended and have not left, all connections; by who ends them and the loop

	// Written on the loop, read by Drain and Stats.
	openSlots     atomic.Int64
	receivedBytes atomic.Int64
	sentBytes     atomic.Int64
	wakes         atomic.Int64
	rests         atomic.Int64

	rest    rest
	idle    idle
	lending lending // any goroutine
}

func newLoop(s *Server) (*loop, error) {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	memory := s.loopMemory()
	l := &loop{
		server:  s,
		number:  len(s.loops),
		wakeFD:  fd,
		vectors: make([][]byte, 0, netIovecs),

		restLimit:    memory.restBytes,
		slotsKept:    memory.slots,
		entriesRoom:  memory.entries,
		trafficLimit: memory.trafficBytes,
		chunk:        chunk{memory: s.frames, bytes: memory.chunkBytes},
	}
	l.chunk.begin()
	l.lending.reclaim()
	return l, nil
}

// closeWake closes the eventfd of a loop that has ended. Later wakes do nothing.
func (l *loop) closeWake() error {
	l.wakeMu.Lock()
	defer l.wakeMu.Unlock()
	l.wakeClosed = true
	return unix.Close(l.wakeFD)
}

// schedule lets the connection's loop take a turn for it. Any goroutine; one call of many costs something.
func (c *Conn) schedule() {
	if c.scheduled.Load() || c.scheduled.Swap(true) {
		return
	}
	l := c.loop // once it is pushed, the connection may be served and moved
	l.push(c)
	l.wake()
}

var eventfdOne = [8]byte{1} // any value but 0, in either byte order

// wake makes the loop serve its ready list.
func (l *loop) wake() {
	if l.woken.Load() || l.woken.Swap(true) {
		return
	}
	l.writeWake()
}

func (l *loop) writeWake() {
	l.wakeMu.RLock()
	defer l.wakeMu.RUnlock()
	for !l.wakeClosed {
		_, err := unix.Write(l.wakeFD, eventfdOne[:])
		if err == unix.EINTR {
			continue
		}
		if err != nil && err != unix.EAGAIN { // EAGAIN: the counter is full, so the loop has been woken
			panic("netio: cannot wake an event loop: " + err.Error())
		}
		return
	}
}

// beginEvent starts an event of a connection: until endEvent nobody needs to wake this loop, and nobody needs to
// schedule this connection. own tells endEvent whether this event set scheduled.
func (l *loop) beginEvent(c *Conn) (own bool) {
	l.woken.Store(true)
	l.current = c
	return !c.scheduled.Swap(true)
}

// endEvent sends what became ready in the event, for its connection and for every other one of this loop.
func (l *loop) endEvent(c *Conn, own bool) {
	if own {
		c.scheduled.Store(false)
	}
	c.turn() // news that relied on this event are found here
	l.serve()
	l.current = nil
}

// serve gives every scheduled connection its turn. Turns may schedule others (a produce that completes a waiting
// fetch); those are served in further rounds, a few: what is still new then waits behind the sockets.
func (l *loop) serve() {
	const rounds = 8
	resumed := 0
	for range rounds {
		l.woken.Store(false)
		if l.tick.Load() && l.tick.Swap(false) {
			l.expireIdle()
			l.measureSockets()
			if !l.drained && l.server.draining.Load() {
				l.finishEnded()
			}
			if l.server.ending.Load() {
				l.endAll()
			}
		}
		if l.reviewDue.Load() && l.reviewDue.Swap(false) {
			l.review()
		}
		list := l.take()
		if list == nil {
			if l.later.first != nil {
				l.servePostponed()
			}
			return
		}
		l.woken.Store(true)
		for list != nil {
			c := list
			list = c.nextReady
			c.nextReady = nil
			c.jobs.Run() // while it counts as scheduled, so that the responses do not schedule it again
			if c.blocked {
				if !l.mayResume(c, resumed) {
					l.later.add(c)
					continue
				}
				resumed++
			}
			c.wasPostponed = false
			c.scheduled.Store(false)
			c.turn()
		}
	}
	l.woken.Store(false)
	if l.later.first != nil {
		l.servePostponed()
	} else if l.ready.Load() != nil || l.reviewDue.Load() {
		l.wake()
	}
}

// push puts a connection whose scheduled the caller has set on the ready list.
func (l *loop) push(c *Conn) {
	for {
		top := l.ready.Load()
		c.nextReady = top
		if l.ready.CompareAndSwap(top, c) {
			return
		}
	}
}

// take empties the ready list, oldest first.
func (l *loop) take() *Conn {
	if l.ready.Load() == nil {
		return nil
	}
	var oldestFirst *Conn
	for c := l.ready.Swap(nil); c != nil; {
		next := c.nextReady
		c.nextReady = oldestFirst
		oldestFirst = c
		c = next
	}
	return oldestFirst
}

func (l *loop) add(c *Conn) {
	l.connections++
	c.following = l.first
	if l.first != nil {
		l.first.previous = c
	}
	l.first = c
}

func (l *loop) remove(c *Conn) {
	l.connections--
	if c.previous != nil {
		c.previous.following = c.following
	} else {
		l.first = c.following
	}
	if c.following != nil {
		c.following.previous = c.previous
	}
	c.previous, c.following = nil, nil
}

// expireIdle closes connections on which nothing moves.
func (l *loop) expireIdle() {
	now := l.server.nowMs.Load()
	maxIdleMs := l.server.config.ConnectionsMaxIdleMs
	stallMs := maxIdleMs
	if stallMs <= 0 {
		stallMs = limits.NetOutboundStallMs
	}
	for c := l.first; c != nil; {
		following := c.following // expire may remove c
		c.shrinkIfIdle(l.lastTickMs)
		if c.head == nil {
			c.setExtraUnsent(0)
		}
		c.expire(now, maxIdleMs, stallMs)
		c = following
	}
	l.lastTickMs = now
}

// closeDetached closes what the engine has not, because it does not know it. The loop has ended.
func (l *loop) closeDetached() {
	for c := l.first; c != nil; {
		following := c.following // shut removes c
		c.shut(errServerClosed)
		c = following
	}
}

// endAll ends every connection: at once, or gently where the system still has bytes to send, which closing would throw
// away if requests lie unread.
func (l *loop) endAll() {
	for c := l.first; c != nil; {
		following := c.following // shut may remove c
		switch {
		case c.isEnding():
		case c.socket.unsent():
			c.shutGently(errServerClosed)
		default:
			c.shut(errServerClosed)
		}
		c = following
	}
}
