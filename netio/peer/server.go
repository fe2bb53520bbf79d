package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"kaas/internal/contain"
	"kaas/internal/limits"
)

const (
	// peerHandshakes is the number of connections that may be unauthenticated at once.
	peerHandshakes = 256
	// peerAcceptPause is the wait after a failed accept, such as at the limit of open files.
	peerAcceptPause = 100 * time.Millisecond
)

// caller is the connection from one node.
type caller struct {
	close context.CancelFunc
	// ended is closed when no handler is called any more for it, or for an older one of the node.
	ended chan struct{}
}

func (n *Node) accept() {
	handshakes := make(chan struct{}, peerHandshakes)
	for {
		raw, err := n.listener.Accept()
		if err != nil {
			if n.ctx.Err() == nil {
				n.refusals.Warn(n.logger, "cannot accept a connection from another broker", "error", err)
			}
			select {
			case <-n.ctx.Done():
				return
			case <-time.After(peerAcceptPause):
				continue
			}
		}
		handshakes <- struct{}{} // a handshake ends at its deadline or with the node
		n.running.Go(func() { n.serve(raw, func() { <-handshakes }) })
	}
}

func (n *Node) serve(raw net.Conn, handshakeEnded func()) {
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = raw.Close() }) // the caller notices and connects again
	conn := tls.Server(raw, n.tls)
	node, err := readNodeID(conn)
	handshakeEnded()
	if err != nil {
		if !errors.Is(err, io.EOF) && ctx.Err() == nil { // EOF is a probe of the port
			n.refusals.Warn(n.logger, "a connection to peer.address was refused; only brokers of this cluster may use it", "remote", raw.RemoteAddr().String(), "error", err)
		}
		return
	}
	defer n.replaceCaller(node, cancel)()
	if _, err := conn.Write([]byte{statusOK}); err != nil {
		return
	}
	out := newOutbox().within(n.memory)
	defer out.close()
	n.running.Go(func() {
		defer cancel()
		n.logger.Debug("a connection from another broker has ended", "node", node, "cause", out.writeTo(ctx, conn))
	})
	n.handleRequests(ctx, bufio.NewReader(conn), out, cancel)
}

// readNodeID completes the TLS handshake and reads who calls.
func readNodeID(conn *tls.Conn) (int32, error) {
	if err := conn.SetDeadline(time.Now().Add(limits.PeerTimeout)); err != nil {
		return 0, err
	}
	var id [4]byte
	if _, err := io.ReadFull(conn, id[:]); err != nil {
		return 0, err
	}
	return int32(binary.BigEndian.Uint32(id[:])), conn.SetDeadline(time.Time{})
}

// replaceCaller ends the node's previous connection and waits for its reader. Otherwise a request that
// the node has given up could be handled after its retry, and an old marker could end a later transaction.
func (n *Node) replaceCaller(node int32, closeConn context.CancelFunc) (leave func()) {
	c := &caller{close: closeConn, ended: make(chan struct{})}
	n.mu.Lock()
	previous := n.callers[node]
	n.callers[node] = c
	n.mu.Unlock()
	if previous != nil {
		previous.close()
		<-previous.ended
	}
	return func() {
		n.mu.Lock()
		if n.callers[node] == c {
			delete(n.callers, node)
		}
		n.mu.Unlock()
		close(c.ended)
	}
}

// handleRequests returns when the connection ends. The caller reports why.
func (n *Node) handleRequests(ctx context.Context, reader io.Reader, out *outbox, closeConn func()) {
	unanswered := make(chan struct{}, peerCalls)
	memory := inbox{memory: n.memory}
	for ctx.Err() == nil {
		request, err := readFrame(reader)
		if err != nil {
			return
		}
		select {
		case unanswered <- struct{}{}:
		case <-ctx.Done():
			return
		}
		id := request.id
		release, admitted := memory.admit(len(request.body))
		var responded atomic.Bool
		respond := func(response []byte, err error) {
			if responded.Swap(true) { // the handler has panicked before or after its response
				return
			}
			<-unanswered
			release()
			if err == nil {
				err = out.put(frame{id: id, kind: statusOK, body: response})
			}
			if err != nil && out.put(frame{id: id, kind: statusFailed, body: []byte(err.Error())}) != nil {
				closeConn()
			}
		}
		if !admitted {
			respond(nil, ErrOverloaded)
		} else if handler, ok := n.handlers.Load(Method(request.kind)); ok {
			n.call(handler.(Handler), request, respond)
		} else {
			respond(nil, fmt.Errorf("method %d %s", request.kind, notServed))
		}
	}
}

func (n *Node) call(handler Handler, request frame, respond func([]byte, error)) {
	defer failOnPanic(n.logger, respond)
	handler(request.body, respond)
}

// failOnPanic must be deferred.
func failOnPanic(logger *slog.Logger, respond func([]byte, error)) {
	if cause := recover(); cause != nil {
		respond(nil, contain.Request.Recovered(logger, cause))
	}
}

// RespondLater lets a Handler go on in a new goroutine, where a panic also fails only the request.
func RespondLater(logger *slog.Logger, respond func([]byte, error), answer func() ([]byte, error)) {
	go func() {
		defer failOnPanic(logger, respond)
		respond(answer())
	}()
}

// HandleBlocking is Handle for work that may block.
func (n *Node) HandleBlocking(method Method, answer func(request []byte) ([]byte, error)) {
	n.Handle(method, func(request []byte, respond func([]byte, error)) {
		RespondLater(n.logger, respond, func() ([]byte, error) { return answer(request) })
	})
}
