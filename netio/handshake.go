package netio

import (
	"container/list"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
)

const (
	// netHandshakeGrace is how long a handshake must have waited for its client before a new one may
	// replace it at limits.NetHandshakes. Stalled handshakes then make room for 8,000 new ones per second.
	netHandshakeGrace = 250 * time.Millisecond
	// netHandshakeOwnBytes may be sent in every handshake: a hello and a chain of three certificates.
	// Larger handshakes share netHandshakeSharedBytes, and none may exceed netHandshakeBytes.
	netHandshakeOwnBytes    = 12 << 10
	netHandshakeSharedBytes = 16 << 20
	netHandshakeBytes       = 128 << 10
)

// handshakes are the TLS handshakes in progress, each on its own goroutine.
//
// Their number is bounded. At the bound a new connection replaces the oldest handshake whose client
// has kept it waiting, so stalled clients cannot keep others out. Time spent waiting for a CPU does
// not count against a client: in a burst of good clients the acceptor waits instead.
type handshakes struct {
	memory  *budget.Share // immutable
	grace   time.Duration // at the limit, for a client that has sent something; immutable
	limit   int           // immutable
	timeout time.Duration // immutable
	cpu     chan struct{} // one element per handshake that is computing, so event loops keep their Ps

	sharedBytes atomic.Int64 // received beyond netHandshakeOwnBytes each

	mu sync.Mutex
	// pending holds *handshake, oldest first.
	// +checklocks:mu
	pending list.List
	// +checklocks:mu
	stopped bool
}

// handshake is the blocking side of one connection. Fields belong to its goroutine unless noted.
type handshake struct {
	all      *handshakes
	socket   *net.TCPConn  // immutable
	listener string        // immutable
	aborted  chan struct{} // closed by abort
	done     chan struct{} // closed when the connection is open or has given up its place

	element *list.Element // under handshakes.mu; nil after removal
	reason  error         // of abort; under handshakes.mu

	began        time.Time    // immutable
	waited       atomic.Int64 // nanoseconds in finished reads and writes
	waitingSince atomic.Int64 // nanoseconds after began at which the current one started; 0: none

	receivedBytes int
	hasCPU        bool
}

var (
	errHandshakeReplaced = errors.New("the client was slow, and its place was needed for a new connection")
	errHandshakeTooLarge = errors.New("the client's handshake is too large; send a shorter certificate chain")
)

// handshakePoll is how often an acceptor that waits for room looks for a slow handshake.
const handshakePoll = 5 * time.Millisecond

// useMemory gives handshakes at most half of the share. A burst of good clients reaches a lower
// limit sooner, so they get more time.
func (a *handshakes) useMemory(share *budget.Share, most int) {
	a.memory = share
	a.limit = int(min(max(share.PlannedBytes()/2/handshakeBytes, 1), int64(most)))
	a.grace = netHandshakeGrace
	if a.limit < most {
		a.grace = netHandshakeGraceAtLimit
	}
}

// begin registers a handshake, and waits for room if necessary. It returns nil if the server stops.
func (a *handshakes) begin(socket *net.TCPConn, listener string) *handshake {
	h := &handshake{all: a, socket: socket, listener: listener, aborted: make(chan struct{}), done: make(chan struct{}), began: time.Now()}
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.pending.Len() >= a.limit {
		a.mu.Unlock()
		a.makeRoom(netHandshakeGrace, "")
		a.mu.Lock()
	}
	if a.stopped {
		return nil
	}
	h.element = a.pending.PushBack(h)
	a.memory.TakeWork(handshakeBytes)
	return h
}

// makeRoom ends one handshake that has waited for its client longer than grace, or else waits
// briefly. It returns false at once if none is in progress. A listener's name restricts the choice.
func (a *handshakes) makeRoom(grace time.Duration, listener string) bool {
	oldest, aborted := a.abortSlow(grace, listener)
	if oldest == nil {
		return false
	}
	if aborted {
		<-oldest.done
		return true
	}
	select {
	case <-oldest.done:
	case <-time.After(handshakePoll):
	}
	return true
}

func (a *handshakes) abortSlow(grace time.Duration, listener string) (oldest *handshake, aborted bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	for e := a.pending.Front(); e != nil; e = e.Next() {
		h := e.Value.(*handshake)
		if listener != "" && h.listener != listener {
			continue
		}
		allowed := grace
		if h.waited.Load() > 0 {
			allowed = max(grace, a.grace)
		}
		if since := h.waitingSince.Load(); since != 0 && now.Sub(h.began)+time.Duration(h.waited.Load()-since) >= allowed {
			a.abort(h, errHandshakeReplaced)
			return h, true
		}
		if oldest == nil {
			oldest = h
		}
	}
	return oldest, false
}

// abort interrupts the handshake's goroutine, which closes the socket.
//
// +checklocks:a.mu
func (a *handshakes) abort(h *handshake, reason error) {
	a.pending.Remove(h.element)
	h.element, h.reason = nil, reason
	close(h.aborted)
	if err := h.socket.SetDeadline(time.Unix(1, 0)); err != nil {
		h.reason = errors.Join(reason, err)
	}
}

// finish removes the handshake and returns why it was aborted, if it was.
func (a *handshakes) finish(h *handshake) error {
	h.releaseCPU()
	a.sharedBytes.Add(-sharedPart(h.receivedBytes))
	a.memory.ReleaseWork(handshakeBytes + sharedPart(h.receivedBytes))
	a.mu.Lock()
	defer a.mu.Unlock()
	if h.element != nil {
		a.pending.Remove(h.element)
		h.element = nil
	}
	return h.reason
}

// stop aborts all handshakes and refuses new ones.
func (a *handshakes) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
	for a.pending.Len() > 0 {
		a.abort(a.pending.Front().Value.(*handshake), errServerClosed)
	}
}

func sharedPart(receivedBytes int) int64 {
	return int64(max(receivedBytes-netHandshakeOwnBytes, 0))
}

// read waits for the client, and then for a CPU to process what came.
func (h *handshake) read(p []byte) (int, error) {
	n, err := h.await(h.socket.Read, p)
	if err != nil {
		return 0, err
	}
	more := sharedPart(h.receivedBytes+n) - sharedPart(h.receivedBytes)
	h.receivedBytes += n
	h.all.memory.TakeWork(more)
	sharedLimit := min(netHandshakeSharedBytes, h.all.memory.PlannedBytes()/8)
	if more > 0 && (h.all.sharedBytes.Add(more) > sharedLimit || h.receivedBytes > netHandshakeBytes) {
		return 0, errHandshakeTooLarge
	}
	select {
	case h.all.cpu <- struct{}{}:
		h.hasCPU = true
		return n, nil
	case <-h.aborted:
		return 0, net.ErrClosed
	}
}

func (h *handshake) write(p []byte) (int, error) { return h.await(h.socket.Write, p) }

// await runs a read or a write and charges its time to the client.
func (h *handshake) await(transfer func([]byte) (int, error), p []byte) (int, error) {
	h.releaseCPU()
	now := time.Now()
	if err := h.socket.SetDeadline(now.Add(h.all.timeout - time.Duration(h.waited.Load()))); err != nil {
		return 0, err
	}
	select {
	case <-h.aborted: // checked after SetDeadline, which may have replaced the deadline of abort
		return 0, net.ErrClosed
	default:
	}
	h.waitingSince.Store(max(int64(now.Sub(h.began)), 1))
	n, err := transfer(p)
	h.waitingSince.Store(0)
	h.waited.Add(int64(time.Since(now)))
	return n, err
}

func (h *handshake) releaseCPU() {
	if h.hasCPU {
		h.hasCPU = false
		<-h.all.cpu
	}
}

// startHandshake runs the handshake of an admitted connection on a new goroutine, which then gives
// the connection to an event loop.
func (s *Server) startHandshake(c *Conn, socket *net.TCPConn, config *tls.Config) {
	h := s.handshakes.begin(socket, c.listener)
	if h == nil {
		s.abandon(c, socket)
		return
	}
	s.acceptors.Go(func() {
		defer close(h.done)
		secure := &tlsSocket{gnetSocket: &c.gnet}
		secure.conn = c
		secure.stream = recordStream{socket: secure, handshake: h}
		secure.tls = tls.Server(&secure.stream, config)
		err := secure.tls.Handshake()
		if reason := s.handshakes.finish(h); reason != nil {
			err = reason
		}
		if err != nil {
			s.handshakeFailed(c, h, err)
			s.abandon(c, socket)
			return
		}
		state := secure.tls.ConnectionState()
		secure.stream.handshake = nil
		secure.input = findTLSInput(secure.tls)
		secure.input.shrink()
		secure.certificateBytes = certificateBytes(&state)
		s.quota.recheck()
		c.socket, c.tlsState = secure, &state
		s.beginEnrollment(c)
		s.enroll(c, socket)
	})
}

func (s *Server) handshakeFailed(c *Conn, h *handshake, err error) {
	var header tls.RecordHeaderError
	limiter := &s.tlsFaults
	switch {
	case errors.Is(err, errServerClosed):
		return
	case errors.Is(err, errHandshakeReplaced):
		limiter = &s.slowHandshakes
	case errors.Is(err, os.ErrDeadlineExceeded):
		limiter = &s.slowHandshakes
		err = fmt.Errorf("the client did not complete it within %v", s.handshakes.timeout)
	case h.receivedBytes == 0:
		return // a TCP health check
	case errors.As(err, &header) && header.Conn != nil:
		limiter = &s.malformed
		err = errors.New("the client sent plaintext to a TLS listener: set security.protocol=SSL or SASL_SSL in the client, or connect to a plaintext listener")
	}
	s.failedHandshakes.Add(1)
	limiter.warn("a TLS handshake failed", "listener", c.listener, "peer", c.remote.String(), "error", err)
}
