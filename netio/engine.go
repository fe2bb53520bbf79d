package netio

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/logging"
	"github.com/panjf2000/gnet/v2/pkg/pool/goroutine"
	"golang.org/x/sys/unix"
)

// engine runs connections on gnet's event loops.
//
// gnet runs without listeners (its "client"): its acceptor ends the whole engine when a process is out of descriptors,
// cannot stop accepting alone, and does not say which port it got for port 0. Sockets are accepted in accept.go and
// enrolled. Each loop is a client of its own, because gnet would choose among the loops of one client.
type engine struct {
	gnet.BuiltinEventEngine
	clients []*gnet.Client
}

// engineLoop is gnet's side of a loop.
type engineLoop struct {
	client    *gnet.Client
	eventLoop gnet.EventLoop
	gnetPoller
	wakeFD    int // loop.wakeFD under the number by which gnet knows it
	bindError error

	assigned atomic.Int32 // connections, with those that are being enrolled
	balance  balance
}

// gnetSocket is the socket of a plaintext connection.
type gnetSocket struct {
	conn       *Conn
	raw        gnet.Conn
	fd         int
	closeAfter bool // close was called inside this connection's own event
	detached   bool // fd is netio's own, gnet does not know it
}

// gnetDefaults is held while a start has replaced gnet's default logger.
var gnetDefaults sync.Mutex

// startEngine starts the event loops; none has a connection yet.
func startEngine(config *Config, loops []*loop) (*engine, error) {
	e := &engine{}
	gnetDefaults.Lock()
	defer gnetDefaults.Unlock()
	if config.SharedProcess {
		// NewClient makes its logger the default. The event loops have their own reference to it.
		defer logging.SetDefaultLoggerAndFlusher(logging.GetDefaultLogger(), logging.GetDefaultFlusher())
	} else {
		// The pool in which gnet dials, which nobody here asks for: as long as it is open it ticks twice a second, for which an
		// idle broker woke more often than for everything else.
		goroutine.DefaultWorkerPool.Release()
	}
	for _, l := range loops {
		if err := e.startLoop(l, config.Logger); err != nil {
			return nil, errors.Join(fmt.Errorf("event engine: %w", err), e.stop())
		}
	}
	return e, nil
}

// startLoop also makes the loop's eventfd a connection of gnet's loop. gnet's own ways to wake a loop allocate for each
// call; an eventfd that is read like a connection does not.
func (e *engine) startLoop(l *loop, logger *slog.Logger) error {
	client, err := gnet.NewClient(e,
		gnet.WithNumEventLoop(1),
		gnet.WithReadBufferCap(netReadBufferLeastBytes), // a power of two, or gnet rounds it up
		gnet.WithTCPNoDelay(gnet.TCPDelay),              // set on accept; this only avoids a second system call
		gnet.WithLogger(gnetLogger{logger}))
	if err != nil {
		return err
	}
	if err := client.Start(); err != nil {
		return err
	}
	l.engine.client = client
	e.clients = append(e.clients, client)
	_, peer, err := l.engine.enrollPlaceholder(l)
	if err != nil {
		return err
	}
	return errors.Join(l.engine.bindError, unix.Close(peer))
}

// placeholderContext is the context of a placeholder until OnOpen.
type placeholderContext struct {
	wakes  *loop // whose eventfd it becomes, or nil
	opened atomic.Bool
}

// enrollPlaceholder gives gnet a connection whose descriptor is to be replaced. It stays silent until the caller closes peer.
func (e *engineLoop) enrollPlaceholder(wakes *loop) (raw gnet.Conn, peer int, err error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, 0, fmt.Errorf("socketpair: %w", err)
	}
	context := &placeholderContext{wakes: wakes}
	placeholder, err := fdConn(pair[0])
	if err == nil {
		raw, err = e.client.EnrollContext(placeholder, context)
	}
	if err == nil && !context.opened.Load() { // gnet reports no error if epoll refuses the descriptor
		err = errors.New("the event loop has refused a descriptor")
	}
	if err != nil {
		return nil, 0, errors.Join(err, unix.Close(pair[1]))
	}
	return raw, pair[1], nil
}

// run calls task on the loop, between its events, and waits for it. The engine must not stop meanwhile.
func (e *engineLoop) run(task func()) error {
	done := make(chan struct{})
	err := e.eventLoop.Execute(context.Background(), gnet.RunnableFunc(func(context.Context) error {
		defer close(done)
		task()
		return nil
	}))
	if err == nil {
		<-done
	}
	return err
}

// enroll gives an accepted socket to c.loop. It returns when the connection is open. The socket is gnet's
// afterwards, whatever the result.
func (e *engine) enroll(accepted *net.TCPConn, c *Conn) error {
	// gnet recycles the bytes of an address's IPv6 zone, which belong to package net here.
	for _, a := range []net.Addr{accepted.LocalAddr(), accepted.RemoteAddr()} {
		if tcp, ok := a.(*net.TCPAddr); ok {
			tcp.Zone = ""
		}
	}
	if _, err := c.loop.engine.client.EnrollContext(accepted, c); err != nil {
		return fmt.Errorf("enroll a connection: %w", err)
	}
	return nil
}

func (e *engine) stop() (err error) {
	for _, client := range e.clients {
		err = errors.Join(err, client.Stop())
	}
	return err
}

// OnOpen runs on the loop that has enrolled the connection.
func (e *engine) OnOpen(raw gnet.Conn) ([]byte, gnet.Action) {
	switch context := raw.Context().(type) {
	case *placeholderContext:
		if l := context.wakes; l != nil {
			raw.SetContext(l)
			l.engine.bindError = l.bind(raw)
		}
		context.opened.Store(true)
	case *Conn:
		c := context
		c.gnet = gnetSocket{conn: c, raw: raw, fd: raw.Fd()}
		c.loop.know(c)
		own := c.loop.beginEvent(c)
		c.opened.Store(true)
		c.open()
		if c.socket.encrypts() {
			c.socket.received(0, false) // requests that were read together with the end of the handshake
		}
		c.loop.endEvent(c, own)
		c.loop.chunk.settle()
		return nil, c.gnet.action()
	}
	return nil, gnet.None
}

// OnTraffic runs when gnet has read bytes.
func (e *engine) OnTraffic(raw gnet.Conn) gnet.Action {
	data, _ := raw.Next(-1) // all that gnet has; never an error, and nothing is ever left in gnet's own buffer
	switch context := raw.Context().(type) {
	case *Conn:
		c := context
		l := c.loop
		own := l.beginEvent(c)
		// This copy is rare and short: onward reads all later events straight into the chunk.
		n := copy(l.engineBuffer(), data)
		c.socket.received(n, n == netReadBufferLeastBytes)
		l.endEvent(c, own)
		l.chunk.settle()
		if action := c.gnet.action(); action != gnet.None {
			return action
		}
		return l.onward(c)
	case *loop:
		context.wakes.Add(1)
		context.serve()
		return context.onward(nil)
	}
	return gnet.None
}

// OnClose runs once for every connection that was opened, whoever closed it.
func (e *engine) OnClose(raw gnet.Conn, err error) gnet.Action {
	c, ok := raw.Context().(*Conn)
	if !ok {
		return gnet.None
	}
	c.loop.byFD[c.gnet.fd] = nil
	if !c.halfClose(err) {
		c.server.writable.forget(c)
		c.closed(err)
	}
	return gnet.None
}

// isEnd says whether gnet has read the end of what the peer sends. A bare io.EOF is what it makes of a connection that is
// broken both ways.
func isEnd(err error) bool {
	var read *os.SyscallError
	return errors.As(err, &read) && read.Err == io.EOF
}

// bind finds the poller of the gnet loop that got the wake connection, and makes that connection the loop's eventfd.
func (l *loop) bind(raw gnet.Conn) (err error) {
	e := &l.engine
	if e.gnetPoller, err = findPoller(raw); err != nil {
		return err
	}
	e.eventLoop, e.wakeFD = raw.EventLoop(), raw.Fd()
	if err := e.replace(e.wakeFD, l.wakeFD); err != nil {
		return err
	}
	return l.rest.begin(e.gnetPoller, l.server.nowMs.Load())
}

func (s *gnetSocket) received(n int, full bool) { s.conn.received(n, full) }

func (s *gnetSocket) encrypts() bool { return false }

func (s *gnetSocket) release() {}

func (s *gnetSocket) receive(first, second []byte) int {
	n, err := s.conn.loop.buffers.readv(s.fd, first, second)
	if err != nil {
		return 0
	}
	return n
}

func (s *gnetSocket) send(vectors [][]byte, more bool) (int, error) {
	return s.conn.loop.buffers.sendmsg(s.fd, vectors, more)
}

func (s *gnetSocket) sendFile(file int, offset int64, count int) (int, error) {
	return sendfile(s.fd, file, offset, count)
}

func (s *gnetSocket) cork(on bool) error {
	value := 0
	if on {
		value = 1
	}
	return unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_CORK, value)
}

func (s *gnetSocket) awaitWritable() error { return s.conn.server.writable.await(s.conn, s.fd) }

func (s *gnetSocket) unsent() bool {
	n, err := unix.IoctlGetInt(s.fd, unix.SIOCOUTQ)
	return err == nil && n > 0
}

func (s *gnetSocket) shutdownSend() error { return unix.Shutdown(s.fd, unix.SHUT_WR) }

func (s *gnetSocket) setReading(on bool) error { return s.conn.loop.engine.setReading(s.fd, on) }

// detach is called before gnet closes the descriptor: with a second one the socket stays open. What the
// write poller waits for goes on, it belongs to the socket.
func (s *gnetSocket) detach() error {
	fd, err := unix.FcntlInt(uintptr(s.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("dup: %w", err)
	}
	s.fd, s.raw, s.detached = fd, nil, true
	return nil
}

// close closes through gnet. Inside the connection's own event it is still in use, so the end of the event does it.
func (s *gnetSocket) close() {
	if s.detached {
		s.conn.server.writable.forget(s.conn)
		reason := s.conn.closing.Load().err
		if err := unix.Close(s.fd); err != nil {
			s.conn.server.config.Logger.Debug("close a connection", "peer", s.conn.remote.String(), "error", err)
		}
		s.conn.closed(reason)
		return
	}
	if s.conn.loop.current == s.conn || s.conn.loop.outer == s.conn {
		s.closeAfter = true
		return
	}
	s.closeNow()
}

func (s *gnetSocket) closeNow() {
	if err := s.conn.loop.engine.eventLoop.Close(s.raw); err != nil {
		s.conn.server.config.Logger.Debug("close a connection", "peer", s.conn.remote.String(), "error", err)
	}
}

func (s *gnetSocket) action() gnet.Action {
	if s.closeAfter {
		return gnet.Close
	}
	return gnet.None
}

// gnetLogger sends gnet's lines to the server's logger. Its warnings are about events of connections that were closed
// in the same round, which is normal here.
type gnetLogger struct{ logger *slog.Logger }

func (g gnetLogger) Debugf(string, ...any) {}
func (g gnetLogger) Infof(string, ...any)  {}
func (g gnetLogger) Warnf(format string, args ...any) {
	g.logger.Debug("event engine: " + fmt.Sprintf(format, args...))
}
func (g gnetLogger) Errorf(format string, args ...any) {
	g.logger.Error("event engine: " + fmt.Sprintf(format, args...))
}
func (g gnetLogger) Fatalf(format string, args ...any) {
	panic("event engine: " + fmt.Sprintf(format, args...))
}

// fdConn makes a net.Conn of a descriptor and takes it over.
func fdConn(fd int) (net.Conn, error) {
	f := os.NewFile(uintptr(fd), "placeholder")
	defer f.Close() // FileConn has its own descriptor
	return net.FileConn(f)
}
