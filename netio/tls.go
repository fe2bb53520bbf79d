package netio

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/bufpool"
)

const (
	// netTLSRecordBytes is the most plaintext that one TLS record carries.
	netTLSRecordBytes = 16 << 10
	// netTLSBatchBytes is the most ciphertext that one system call reads or writes, and so the most
	// that a connection with a full socket keeps. It fits the L2 cache together with the chunk.
	netTLSBatchBytes = 128 << 10
	// netTLSSurplusBytes of ciphertext that yielded no plaintext end a connection's turn. Key updates
	// and tiny records cost CPU without counting toward netReadBytesPerEvent.
	netTLSSurplusBytes = 48 << 10
	// netTLSUnsentBytes of unsent ciphertext close a connection. Responses never exceed one batch, so
	// only a client that requests key updates and does not read gets there.
	netTLSUnsentBytes = 2 * netTLSBatchBytes
)

// tlsSocket is the socket of a TLS connection after its handshake. It runs crypto/tls on the event
// loop, over a recordStream that never blocks, so Conn treats it like a plaintext socket.
//
// Two invariants keep TLS's buffers invisible to Conn:
//
//   - Every complete record that an event has read is decrypted and handed to Conn before the event
//     ends. Only an incomplete record stays behind, and epoll reports the rest of it.
//   - While ciphertext of a response is unsent, the last byte that it encodes is not reported as
//     sent. The response's slot stays in the queue, so draining, closing and the stall timeout wait.
type tlsSocket struct {
	*gnetSocket
	tls    *tls.Conn
	stream recordStream

	// See tls_memory.go.
	input            tlsInput
	certificateBytes int
	countedBytes     int64

	readErr    error        // why nothing more is decrypted; io.EOF after close_notify
	unwritten  *bufpool.Buf // ciphertext that the socket did not take; nil: none
	writtenTo  int          // bytes of unwritten that have left
	unreported int          // 1 if the next byte that Conn offers is encrypted already, else 0
}

// tlsBuffers are shared by the TLS connections of one loop, and are empty between their calls.
type tlsBuffers struct {
	in     []byte // ciphertext from the socket
	out    []byte // ciphertext for the socket
	record []byte // plaintext of small pieces, collected to fill a record
	file   []byte // plaintext of a file range that has no mapping
}

// recordOverheadBytes bounds what a cipher suite adds to a record.
const recordOverheadBytes = 512

var errKeyUpdates = errors.New("the client requests TLS key updates and does not read the answers")

// buffers allocates on first use, so a loop without TLS connections has none.
func (s *tlsSocket) buffers() *tlsBuffers {
	l := s.conn.loop
	if l.tls == nil {
		l.tls = &tlsBuffers{
			in:     make([]byte, netTLSBatchBytes),
			out:    make([]byte, 0, netTLSBatchBytes),
			record: make([]byte, 0, netTLSRecordBytes),
			file:   make([]byte, netTLSBatchBytes),
		}
	}
	return l.tls
}

func (s *tlsSocket) encrypts() bool { return true }

// received decrypts the ciphertext that the engine has read, and passes the plaintext to Conn at
// the same place in the loop's chunk.
func (s *tlsSocket) received(n int, full bool) {
	c, l := s.conn, s.conn.loop
	if s.readErr != nil || c.refused || c.isEnding() {
		return
	}
	c.lastActiveMs = c.server.nowMs.Load()
	in := s.buffers().in
	s.stream.input = in[:copy(in, l.chunk.buf.B[l.chunk.used:][:n])]
	s.stream.readable, s.stream.surplus = full, 0
	for !c.refused && !c.isEnding() {
		plain := l.engineBuffer()
		n := s.decrypt(plain)
		if n == 0 {
			break
		}
		c.receive(n, n == len(plain))
		s.stream.readable = false // Conn has read its share; the rest empties the buffers
		l.chunk.settle()
	}
	s.stream.input = nil
	if c.awaitingMemory || s.memoryIsShort() {
		s.input.shrink()
	}
	s.countBuffers()
	c.endFrames()
	if s.readErr != nil && !c.isEnding() {
		s.endInput()
	}
}

// endInput acts on a close_notify alert or an invalid record.
func (s *tlsSocket) endInput() {
	c := s.conn
	if s.readErr != io.EOF {
		c.server.tlsFaults.warn("closed a TLS connection", "listener", c.listener, "peer", c.remote.String(), "error", s.readErr)
		c.shut(s.readErr)
		return
	}
	// The engine then reads an end of file, and the connection is half closed like a plaintext one.
	// If the peer has reset the connection already, the engine finds that.
	if err := unix.Shutdown(s.fd, unix.SHUT_RD); err != nil && !c.isBroken() {
		c.shut(io.EOF)
	}
}

func (s *tlsSocket) receive(first, second []byte) int {
	n := s.decrypt(first)
	if n == len(first) {
		n += s.decrypt(second)
	}
	return n
}

// decrypt fills p unless it runs out of complete records.
func (s *tlsSocket) decrypt(p []byte) (n int) {
	for n < len(p) && s.readErr == nil {
		s.stream.wanted = len(p) - n
		got, err := s.tls.Read(p[n:])
		n += got
		s.stream.surplus -= got
		if err == errWouldBlock {
			break
		}
		s.readErr = err
	}
	if len(s.buffers().out) > 0 { // an alert, or the answer to a key update
		err := s.write(false)
		if err != nil && err != errWouldBlock && s.readErr == nil && !s.conn.isBroken() {
			s.readErr = err
		}
	}
	return n
}

// send encrypts and writes one batch at a time until the socket is full. It also stops after the
// connection's share of the loop; Conn then waits for the socket, which is writable at once.
func (s *tlsSocket) send(vectors [][]byte, more bool) (int, error) {
	if err := s.write(false); err != nil {
		return 0, err
	}
	taken, err := s.encrypt(vectors, more)
	s.unreported = 0
	if err == errWouldBlock {
		s.unreported = 1
	}
	return taken - s.unreported, err
}

// encrypt returns how many bytes of the vectors are encrypted, by this call or the one before.
func (s *tlsSocket) encrypt(vectors [][]byte, more bool) (taken int, err error) {
	b := s.buffers()
	// Vectors may be file mappings. Where sendmsg returns EFAULT, a load raises SIGBUS.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		b.record = b.record[:0]
		if cause := recover(); cause != nil {
			if _, isFault := cause.(interface{ Addr() uintptr }); !isFault {
				panic(cause)
			}
			taken, err = 0, unix.EFAULT
		}
		if err != nil {
			b.out = b.out[:0]
		}
	}()
	recordBytes, batchBytes := netTLSRecordBytes, netTLSBatchBytes
	if s.memoryIsShort() {
		recordBytes, batchBytes = tlsShortRecordBytes, tlsShortRecordBytes
	}
	taken = s.unreported
	skip := s.unreported
	for _, piece := range vectors {
		piece, skip = piece[skip:], 0 // Conn offers no empty vector
		for len(piece) > 0 {
			n := min(len(piece), recordBytes-len(b.record))
			record := piece[:n]
			piece = piece[n:]
			if n < recordBytes {
				if b.record = append(b.record, record...); len(b.record) < recordBytes {
					continue
				}
				record, b.record = b.record, b.record[:0]
			}
			if _, err := s.tls.Write(record); err != nil {
				return 0, err
			}
			taken += recordBytes
			if len(b.out)+recordBytes+recordOverheadBytes > batchBytes {
				if err := s.write(false); err != nil || taken >= netSendBytesPerEvent {
					return taken, err
				}
			}
		}
	}
	if _, err := s.tls.Write(b.record); err != nil {
		return 0, err
	}
	return taken + len(b.record), s.write(more)
}

// sendFile sends one batch of a range that has no mapping. Conn has checked that it is in memory.
func (s *tlsSocket) sendFile(file int, offset int64, count int) (int, error) {
	plain := s.buffers().file
	for {
		n, err := unix.Pread(file, plain[:min(count, len(plain))], offset)
		if err == unix.EINTR {
			continue
		}
		if n <= 0 {
			return 0, err
		}
		return s.send([][]byte{plain[:n]}, false)
	}
}

// write sends the ciphertext that is left from earlier, then the loop's buffer. It keeps what the
// socket does not take and returns errWouldBlock. The loop's buffer is empty afterwards.
func (s *tlsSocket) write(more bool) error {
	b := s.buffers()
	fresh := b.out
	b.out = b.out[:0]
	if s.unwritten != nil {
		n, err := s.writeSome(s.unwritten.B[s.writtenTo:], false)
		s.writtenTo += n
		if err != nil {
			return s.keep(fresh, err)
		}
		s.release()
	}
	if len(fresh) == 0 {
		return nil
	}
	n, err := s.writeSome(fresh, more)
	return s.keep(fresh[n:], err)
}

// writeSome returns an error unless the socket took all of p.
func (s *tlsSocket) writeSome(p []byte, more bool) (int, error) {
	n, err := s.gnetSocket.send([][]byte{p}, more)
	if n > 0 {
		s.conn.lastActiveMs = s.conn.server.nowMs.Load()
	}
	if err == nil && n < len(p) {
		err = errWouldBlock
	}
	return n, err
}

// keep appends p to the unwritten ciphertext if err says that the socket is full. It counts toward
// the loop's unsent bytes.
func (s *tlsSocket) keep(p []byte, err error) error {
	if err != errWouldBlock || len(p) == 0 {
		return err
	}
	var earlier []byte
	if s.unwritten != nil {
		earlier = s.unwritten.B[s.writtenTo:]
	}
	if len(earlier)+len(p) > netTLSUnsentBytes {
		return errKeyUpdates
	}
	kept := bufpool.Get(len(earlier) + len(p))
	copy(kept.B[copy(kept.B, earlier):], p)
	s.release()
	s.unwritten = kept
	s.countBuffers()
	s.conn.loop.outboundBytes.Add(int64(len(kept.B)))
	return err
}

func (s *tlsSocket) release() {
	if s.unwritten != nil {
		s.conn.loop.outboundBytes.Add(-int64(len(s.unwritten.B)))
		s.unwritten.Release()
		s.unwritten, s.writtenTo = nil, 0
	}
	s.countBuffers()
}

// notifyClose sends close_notify once, if the socket takes it.
func (s *tlsSocket) notifyClose() {
	if err := errors.Join(s.tls.CloseWrite(), s.write(false)); err != nil {
		s.conn.server.config.Logger.Debug("send close_notify", "peer", s.conn.remote.String(), "error", err)
	}
}

func (s *tlsSocket) shutdownSend() error {
	s.notifyClose()
	return s.gnetSocket.shutdownSend()
}

func (s *tlsSocket) close() {
	s.notifyClose()
	s.gnetSocket.close()
}

// recordStream is the net.Conn below crypto/tls. It blocks during the handshake. Afterwards it
// returns errWouldBlock, which crypto/tls treats as temporary, and collects writes in memory.
type recordStream struct {
	socket    *tlsSocket
	handshake *handshake // nil once it is complete

	input    []byte // ciphertext in the loop's buffer that crypto/tls has not taken
	readable bool   // the socket may have more, and this event may read it
	wanted   int    // plaintext bytes that the caller has room for
	surplus  int    // bytes of this event that crypto/tls took, less the plaintext that it returned
}

func (r *recordStream) Read(p []byte) (int, error) {
	if r.handshake != nil {
		return r.handshake.read(p)
	}
	if len(r.input) == 0 && r.readable && r.surplus < netTLSSurplusBytes {
		// At most one record more than is wanted, because a paused connection has to keep the excess.
		in := r.socket.buffers().in
		in = in[:min(len(in), r.wanted+netTLSRecordBytes)]
		n := r.socket.gnetSocket.receive(in, nil)
		r.input, r.readable = in[:n], n == len(in)
	}
	if len(r.input) == 0 {
		return 0, errWouldBlock
	}
	n := copy(p, r.input)
	r.input = r.input[n:]
	r.surplus += n
	return n, nil
}

func (r *recordStream) Write(p []byte) (int, error) {
	if r.handshake != nil {
		return r.handshake.write(p)
	}
	b := r.socket.buffers()
	b.out = append(b.out, p...)
	return len(p), nil
}

func (r *recordStream) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(r.socket.conn.local) }
func (r *recordStream) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(r.socket.conn.remote) }

// Close is refused, because Conn owns the socket.
func (r *recordStream) Close() error {
	return fmt.Errorf("close a TLS connection from below: %w", errors.ErrUnsupported)
}

// Deadlines have no effect: a handshake sets its own, and nothing blocks afterwards.
func (r *recordStream) SetDeadline(time.Time) error      { return nil }
func (r *recordStream) SetReadDeadline(time.Time) error  { return nil }
func (r *recordStream) SetWriteDeadline(time.Time) error { return nil }
