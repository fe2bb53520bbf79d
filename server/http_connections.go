package server

import (
	"cmp"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/obs"
)

const (
	// httpConnectionBytes covers a connection's goroutines, buffers, TLS state and header.
	httpConnectionBytes = 64 << 10
	// httpSocketBufferBytes is for each direction. The kernel would let the buffers of a slow reader,
	// or of an upload that waits for memory, grow to megabytes.
	httpSocketBufferBytes = 64 << 10
	// At the limit, a connection may be replaced when it has been in its state for so long.
	httpNewGrace    = 500 * time.Millisecond
	httpActiveGrace = time.Second
	// httpLeastStay lets a connection be served that has used up its grace in the listen queue.
	httpLeastStay = 20 * time.Millisecond
)

// httpConnections bounds the connections of an HTTP server. At the limit a new one replaces one that
// is idle or stuck. If it waited instead, a leak would keep the probes out.
type httpConnections struct {
	name     string
	limit    int
	logger   *slog.Logger
	replaced obs.Limited

	mu sync.Mutex
	// +checklocks:mu
	open map[net.Conn]*httpConnection
	// +checklocks:mu
	share *budget.Share
}

type httpConnection struct {
	socket *net.TCPConn
	state  http.ConnState
	since  time.Time
	queued time.Duration // in the listen queue
}

func newHTTPConnections(logger *slog.Logger) *httpConnections {
	return limitConnections("http.address", budget.ProcessDescriptors().HTTPConnections(), 1, logger)
}

// newSchemaConnections allows more, because each application with a serializer may keep one.
func newSchemaConnections(logger *slog.Logger) *httpConnections {
	return limitConnections("the schema registry", budget.ProcessDescriptors().SchemaConnections(), 3, logger)
}

// limitConnections takes 0 descriptors for a process without a limit.
func limitConnections(name string, descriptors int, memoryPercent int64, logger *slog.Logger) *httpConnections {
	const least, withoutLimit = 8, 256
	byDescriptors := cmp.Or(descriptors, withoutLimit)
	byMemory := usableMemory() / 100 * memoryPercent / httpConnectionBytes
	return &httpConnections{
		name:   name,
		limit:  max(int(min(int64(byDescriptors), byMemory)), least),
		logger: logger,
		open:   map[net.Conn]*httpConnection{},
	}
}

// countIn shows the connections in a share. They do not wait for it, because probes must get in.
func (h *httpConnections) countIn(share *budget.Share) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.share = share
	share.Take(int64(len(h.open)) * httpConnectionBytes)
}

// changed is http.Server.ConnState. StateNew comes from the acceptor, which waits here for room.
func (h *httpConnections) changed(conn net.Conn, state http.ConnState) {
	if state == http.StateNew {
		for !h.admit(conn) {
			time.Sleep(httpLeastStay / 10)
		}
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.open[conn]
	switch {
	case c == nil: // it was replaced
	case state == http.StateClosed || state == http.StateHijacked:
		delete(h.open, conn)
		h.share.Release(httpConnectionBytes)
	case state == http.StateIdle:
		c.state, c.since, c.queued = state, time.Now(), 0
	default:
		c.state, c.since = state, time.Now()
	}
}

func (h *httpConnections) admit(conn net.Conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.open) >= h.limit && !h.replaceOne() {
		return false
	}
	plain := conn
	if secure, ok := conn.(*tls.Conn); ok {
		plain = secure.NetConn()
	}
	c := &httpConnection{socket: plain.(*net.TCPConn), since: time.Now()}
	c.queued, _ = c.inspect()
	err := errors.Join(c.socket.SetWriteBuffer(httpSocketBufferBytes), c.socket.SetReadBuffer(httpSocketBufferBytes))
	if err != nil {
		h.logger.Debug("size the buffers of an HTTP connection", slog.Any("error", err))
	}
	h.open[conn] = c
	h.share.Take(httpConnectionBytes)
	return true
}

// replaceOne closes the connection that has been in its state longest, of those that may go.
// Requests in progress may only while they hold more than half of the places.
//
// +checklocks:h.mu
func (h *httpConnections) replaceOne() bool {
	active := 0
	for _, c := range h.open {
		if c.state == http.StateActive {
			active++
		}
	}
	var oldest net.Conn
	for conn, c := range h.open {
		if c.state == http.StateActive && active <= h.limit/2 {
			continue
		}
		if (oldest == nil || c.since.Before(h.open[oldest].since)) && c.isOverdue() {
			oldest = conn
		}
	}
	if oldest == nil {
		return false
	}
	_ = h.open[oldest].socket.Close() // it fails only if net/http has just closed it
	delete(h.open, oldest)
	h.share.Release(httpConnectionBytes)
	h.replaced.Warn(h.logger, h.name+" has too many connections; closed an idle or slow one",
		"limit", h.limit, "peer", oldest.RemoteAddr().String())
	return true
}

func (c *httpConnection) isOverdue() bool {
	stay := time.Since(c.since)
	if stay < httpLeastStay {
		return false
	}
	if c.state == http.StateActive {
		return stay+c.queued > httpActiveGrace
	}
	silent, unread := c.inspect()
	if unread {
		return stay > httpActiveGrace // the broker is the slow one
	}
	return c.state == http.StateIdle || max(stay, silent) > httpNewGrace
}

// inspect returns the time since the broker last sent a byte, or since the client connected, and
// whether bytes wait to be read. It returns zero values for a socket that has closed.
func (c *httpConnection) inspect() (silent time.Duration, unread bool) {
	raw, err := c.socket.SyscallConn()
	if err != nil {
		return 0, false
	}
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			silent = clock.FromMillis(info.Last_data_sent)
		}
		bytes, err := unix.IoctlGetInt(int(fd), unix.SIOCINQ)
		unread = err == nil && bytes > 0
	})
	return silent, unread
}
