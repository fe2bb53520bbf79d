package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// peerCalls is the number of unanswered requests on one connection. The sender refuses more.
const peerCalls = 16_384

// link is one connection to a peer. After a failure the next Send makes another.
type link struct {
	out *outbox
	// fail ends the connection, and with it all of its calls.
	fail context.CancelCauseFunc

	mu sync.Mutex
	// +checklocks:mu
	lastID uint64
	// +checklocks:mu
	calls map[uint64]call
}

type call struct {
	done    func(response []byte, err error)
	timeout *time.Timer
}

// Send calls a method of the broker at address. It never blocks. done is called once, possibly before
// Send returns, and should not block. After an error the request may or may not have been handled.
//
// If done panics over a response, it is called again with that error. A part of it that cannot run
// twice must defer contain.Fatal.
func (n *Node) Send(address string, method Method, request []byte, done func(response []byte, err error)) {
	if err := n.enqueue(address, method, request, done); err != nil {
		done(nil, fmt.Errorf("broker at %s: %w", address, err))
	}
}

func (n *Node) enqueue(address string, method Method, request []byte, done func([]byte, error)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx.Err() != nil {
		return ErrClosed
	}
	l := n.links[address]
	if l == nil {
		ctx, fail := context.WithCancelCause(n.ctx)
		l = &link{out: newOutbox().within(n.memory), fail: fail, calls: map[uint64]call{}}
		n.links[address] = l
		n.running.Go(func() { n.runLink(ctx, address, l) })
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.calls) >= peerCalls {
		return ErrOverloaded
	}
	l.lastID++
	if err := l.out.put(frame{id: l.lastID, kind: uint8(method), body: request}); err != nil {
		return err
	}
	l.calls[l.lastID] = call{done, time.AfterFunc(n.timeout, func() { l.fail(ErrTimeout) })}
	return nil
}

// Retain closes the connections to all addresses for which keep is false, and so fails their requests.
func (n *Node) Retain(keep func(address string) bool) {
	n.mu.Lock()
	links := maps.Clone(n.links)
	n.mu.Unlock()
	for address, l := range links {
		if !keep(address) {
			l.fail(ErrClosed)
		}
	}
}

func (n *Node) runLink(ctx context.Context, address string, l *link) {
	l.fail(n.converse(ctx, address, l))
	err := context.Cause(ctx)
	if n.ctx.Err() != nil {
		err = ErrClosed
	}
	n.mu.Lock()
	delete(n.links, address)
	n.mu.Unlock()
	l.out.close()
	l.mu.Lock()
	calls := l.calls
	l.calls = nil
	l.mu.Unlock()
	if len(calls) > 0 && !errors.Is(err, ErrClosed) {
		n.failures.Warn(n.logger, "requests to another broker failed and will be retried; if this lasts, check that its peer.address is reachable",
			"address", address, "requests", len(calls), "error", err)
	}
	for _, id := range slices.Sorted(maps.Keys(calls)) {
		calls[id].timeout.Stop()
		calls[id].done(nil, fmt.Errorf("broker at %s: %w", address, err))
	}
}

// converse connects and delivers responses until the connection fails.
func (n *Node) converse(ctx context.Context, address string, l *link) error {
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() }) // the cause is in ctx
	conn := tls.Client(raw, n.tls)
	// No request is written before the peer has confirmed that older connections of this node have ended.
	if _, err := conn.Write(binary.BigEndian.AppendUint32(nil, uint32(n.id))); err != nil {
		return err
	}
	if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
		return err
	}
	n.running.Go(func() { l.fail(l.out.writeTo(ctx, conn)) })
	for reader := bufio.NewReader(conn); ; {
		f, err := readFrame(reader)
		if err != nil {
			return err
		}
		l.mu.Lock()
		c, ok := l.calls[f.id]
		delete(l.calls, f.id)
		l.mu.Unlock()
		if !ok {
			return fmt.Errorf("a response to the unknown request %d", f.id)
		}
		c.timeout.Stop()
		if f.kind == statusOK {
			n.deliver(c, f.body)
		} else {
			c.done(nil, fmt.Errorf("broker at %s: %s", address, f.body))
		}
	}
}

func (n *Node) deliver(c call, response []byte) {
	defer failOnPanic(n.logger, c.done)
	c.done(response, nil)
}
