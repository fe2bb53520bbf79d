package netio

import (
	"bytes"
	"crypto/tls"
	"errors"

	"kaas/internal/bufpool"
)

const (
	// tlsKeptInputBytes of input buffers are not worth freeing. Small requests fit into them.
	tlsKeptInputBytes = 2 << 10
	// tlsUnknownInputBytes is counted for buffers that cannot be seen.
	tlsUnknownInputBytes = 40 << 10
	// tlsShortRecordBytes replaces both the record and the batch while memory is short.
	tlsShortRecordBytes = 4<<10 - recordOverheadBytes
)

// tlsInput points to the private input buffers of a tls.Conn. They grow to several times the rest
// of a connection's state, and crypto/tls never shrinks them. In a Go release without these fields
// the pointers are nil, and TestIdleTLSConnectionsGiveMemoryBack fails.
type tlsInput struct {
	raw       *bytes.Buffer // ciphertext
	plain     *bytes.Reader // the current record, decrypted in place in raw
	handshake *bytes.Buffer
}

func findTLSInput(conn *tls.Conn) tlsInput {
	raw, rawErr := privateField[bytes.Buffer](conn, "rawInput")
	plain, plainErr := privateField[bytes.Reader](conn, "input")
	handshake, err := privateField[bytes.Buffer](conn, "hand")
	if errors.Join(rawErr, plainErr, err) != nil {
		return tlsInput{}
	}
	return tlsInput{raw: raw, plain: plain, handshake: handshake}
}

func (in tlsInput) capacityBytes() int {
	if in.raw == nil {
		return tlsUnknownInputBytes
	}
	return in.raw.Cap() + in.handshake.Cap()
}

func (in tlsInput) unreadBytes() int {
	if in.raw == nil {
		return netTLSRecordBytes
	}
	return in.raw.Len() + in.plain.Len() + in.handshake.Len()
}

// shrink replaces buffers that are mostly empty.
func (in tlsInput) shrink() {
	if in.raw == nil || in.plain.Len() > 0 ||
		in.capacityBytes() <= max(tlsKeptInputBytes, 2*in.unreadBytes()) {
		return
	}
	in.plain.Reset(nil)
	*in.raw = *bytes.NewBuffer(append([]byte(nil), in.raw.Bytes()...))
	*in.handshake = *bytes.NewBuffer(append([]byte(nil), in.handshake.Bytes()...))
}

// memoryIsShort says whether TLS should trade CPU time for smaller buffers.
func (s *tlsSocket) memoryIsShort() bool {
	share := s.conn.server.config.Memory.Connections
	used := share.UsedBytes()
	return used > share.MinimumBytes()/4*3 && used > share.LimitBytes()/2
}

// countBuffers updates the Connections share.
func (s *tlsSocket) countBuffers() {
	held := s.input.capacityBytes() + s.certificateBytes
	if s.unwritten != nil {
		held += bufpool.Capacity(len(s.unwritten.B))
	}
	if s.conn.isClosed {
		held = 0
	}
	recount(s.conn.server.config.Memory.Connections, &s.countedBytes, int64(held))
}

// certificateBytes estimates a client's parsed certificates, and what else crypto/tls keeps of its
// handshake messages.
func certificateBytes(state *tls.ConnectionState) int {
	sum := len(state.ServerName) + len(state.OCSPResponse)
	for _, timestamp := range state.SignedCertificateTimestamps {
		sum += len(timestamp)
	}
	for _, certificate := range state.PeerCertificates {
		sum += 2<<10 + 2*len(certificate.Raw)
	}
	return sum
}

// shrinkIfIdle frees the TLS buffers of a connection that was not used since sinceMs.
func (c *Conn) shrinkIfIdle(sinceMs int64) {
	if secure, ok := c.socket.(*tlsSocket); ok && c.lastActiveMs < sinceMs {
		secure.input.shrink()
		secure.countBuffers()
	}
}
