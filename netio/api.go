package netio

import (
	"crypto/tls"
	"log/slog"
	"time"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
)

// Pin keeps the bytes of a FileRange alive. Release is called exactly once: when the range has left, or when the
// connection or the slot has died. It may be called on an event loop and must not block.
type Pin interface {
	Release()
	// ReadFailed is called before Release if the range may be the reason of a failed send.
	ReadFailed()
}

// FileRange is a part of a file that is sent without copying it through the heap. Its bytes are in memory.
//
// What has left by sendfile is still the page cache's own pages until the peer has it, also after Pin is released: nobody may
// change them, as a truncation does to the page, or the larger folio, that it falls into.
type FileRange struct {
	FD     int
	Offset int64
	Len    int    // bytes; 0 is allowed, its Pin is released in turn
	Mem    []byte // memory-mapped view of the same bytes, which they may leave from; nil: sendfile
	Pin    Pin    // nil: nothing to release
	// Cold: the bytes were brought from a disk just now, into Mem, and leave from there. sendfile could go on reading ahead.
	Cold bool
}

// Listener is an address to serve under one of Kafka's listener names.
type Listener struct {
	Name    string // Kafka listener name, PLAINTEXT
	Network string // tcp, tcp4, tcp6
	Address string // host:port; an empty host is every address, localhost is 127.0.0.1 and ::1, port 0 is any free port
	// TLS makes the listener serve TLS; nil is plaintext. Its callbacks run on the goroutine of a
	// handshake, never on an event loop. Use GetConfigForClient to rotate certificates.
	TLS *tls.Config
}

// Config of a Server. Zero values mean the default that stands beside them.
type Config struct {
	Listeners                []Listener
	ConnectionLimits         *ConnectionLimits // default unlimited
	NumNetworkThreads        int               // event loops; default GOMAXPROCS
	MaxRequestBytes          int32             // socket.request.max.bytes; default 104857600
	MaxInFlightPerConnection int               // requests read and not answered; default limits.NetInFlightPerConnection
	ConnectionsMaxIdleMs     int64             // connections.max.idle.ms; default 600000, negative: never
	SocketSendBufferBytes    int               // socket.send.buffer.bytes; 0 and -1: the system's
	SocketReceiveBufferBytes int               // socket.receive.buffer.bytes; 0 and -1: the system's
	ListenBacklog            int               // socket.listen.backlog.size; 0: net.core.somaxconn
	KeepCongestionControl    bool              // socket.local.reno.enable=false: local peers keep BBR, see pacing.go
	Logger                   *slog.Logger      // default: discards
	Handler                  Handler
	Storage                  Storage // nil: file ranges are sent however long they have waited
	// SendBufferFollowsPath applies SocketSendBufferBytes only to near peers; see socket_path.go.
	SendBufferFollowsPath bool
	// SharedProcess leaves gnet's default logger and worker pool as they are, for other users of gnet.
	SharedProcess bool
	// CloseLinger is how long Close waits for peers to close their side, after their last replies; default 1 s.
	CloseLinger time.Duration
	// Memory has the shares Requests, Connections and Sockets; default unlimited.
	Memory *budget.Budget
	// QueuedMaxRequestBytes lowers the Requests share, to no less than 1 MiB. A larger frame is still
	// read, one at a time. 0 and -1: no limit.
	QueuedMaxRequestBytes int64
	// MaxDescriptors is how many connections the open file limit leaves room for; default unlimited.
	MaxDescriptors int
	// MayPark says whether the handler may keep a frame that begins with head for long. Such frames
	// wait for memory apart from the others. head may be empty. Default: none does.
	MayPark func(head []byte) bool

	maxHandshakes    int           // of tests; default limits.NetHandshakes
	reviewInterval   time.Duration // of tests; default netReviewInterval
	handshakeTimeout time.Duration // of tests; default limits.NetHandshakeTimeout

	alwaysRest, neverRest bool // of tests: loops wait as quiet ones of many connections do, or never so; the janitor wakes nobody
}

// Storage looks after file ranges that have waited here before they are sent: replies of a peer that reads slowly, or behind a
// reply that takes long. Their bytes were in memory when they were appended to the reply, and may have been evicted since; sending
// them would let the event loop wait for a disk.
type Storage interface {
	// Resident says whether the bytes are in memory, on the event loop and without blocking.
	Resident(r FileRange) bool
	// Populate reads them into memory on another goroutine, then calls ready, whatever came of it. It does not block. It has a share
	// of the range's Pin until ready is called.
	Populate(r FileRange, ready func())
}

// Handler is what the server calls; one per server. All calls for one connection come from its event loop.
// A connection may move to another loop while it has no open slot.
type Handler interface {
	// OnOpen may set c.Context.
	OnOpen(c *Conn)
	// OnFrame gets one request; frame.B is it without its 4-byte length. The callee owns the reference. An error
	// closes this connection with one rate-limited log line.
	OnFrame(c *Conn, frame *bufpool.Buf) error
	// OnFramesEnd is called when all frames that came at once have been handed over, and short replies to them have left: what
	// need not be done for each of them, or before they are answered, is done here. It may come after OnClose.
	OnFramesEnd(c *Conn)
	// OnClose is called once for each OnOpen. Slots that are still open stay usable: what they get is released.
	// If the peer has gone, OnFrame may follow, for requests that had arrived before.
	OnClose(c *Conn, err error)
}
