package peer

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"kaas/internal/budget"
	"kaas/internal/limits"
)

// peerAssuredBytes may wait for each connection whatever the others have queued. So a peer that
// hangs holds up no transaction markers for the rest.
const peerAssuredBytes = 64 << 10

// peerSmallBytes is the size up to which a frame is always queued, as the refusal of a larger
// response must be. peerCalls bounds their number.
const peerSmallBytes = 64

// frame is a request or a response.
type frame struct {
	id uint64
	// kind is the Method of a request, or the status of a response.
	kind uint8
	body []byte
}

// The status of a response.
const (
	statusOK     = 0
	statusFailed = 1 // the body is the error's text
)

// headerBytes holds the length of the body, the id and the kind.
const headerBytes = 4 + 8 + 1

func readFrame(r io.Reader) (frame, error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return frame{}, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size > limits.PeerMessageBytes {
		return frame{}, fmt.Errorf("%w: %d bytes", ErrTooLarge, size)
	}
	f := frame{id: binary.BigEndian.Uint64(header[4:]), kind: header[12], body: make([]byte, size)}
	_, err := io.ReadFull(r, f.body)
	return f, err
}

// outbox queues the frames of one connection. Those that arrive during a write share the next one.
type outbox struct {
	wake chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	queued []byte
	// held covers queued and what is being written.
	// +checklocks:mu
	held budget.Holding
	// +checklocks:mu
	closed bool
}

func newOutbox() *outbox { return &outbox{wake: make(chan struct{}, 1)} }

// within bounds a new outbox, and returns it.
func (o *outbox) within(memory *budget.Allowance) *outbox {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.held = memory.Hold()
	return o
}

// close drops the frames that are queued, and refuses further ones.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.queued = nil
	o.held.Release()
}

// put copies the frame. It never blocks.
func (o *outbox) put(f frame) error {
	if len(f.body) > limits.PeerMessageBytes {
		return fmt.Errorf("%w: %d bytes", ErrTooLarge, len(f.body))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	sizeBytes := int64(headerBytes + len(f.body))
	switch {
	case o.closed:
		return ErrClosed
	case len(o.queued) < peerAssuredBytes || len(f.body) <= peerSmallBytes:
		o.held.Add(sizeBytes)
	case !o.held.TryAdd(sizeBytes):
		return ErrOverloaded
	}
	o.queued = binary.BigEndian.AppendUint32(o.queued, uint32(len(f.body)))
	o.queued = binary.BigEndian.AppendUint64(o.queued, f.id)
	o.queued = append(append(o.queued, f.kind), f.body...)
	select {
	case o.wake <- struct{}{}:
	default:
	}
	return nil
}

// writeTo writes until ctx ends or a write fails.
func (o *outbox) writeTo(ctx context.Context, conn net.Conn) error {
	for {
		select {
		case <-o.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		o.mu.Lock()
		frames := o.queued
		o.queued = nil
		o.mu.Unlock()
		if err := conn.SetWriteDeadline(time.Now().Add(limits.PeerTimeout)); err != nil {
			return err
		}
		if _, err := conn.Write(frames); err != nil {
			return err
		}
		o.mu.Lock()
		o.held.Set(int64(len(o.queued)))
		o.mu.Unlock()
	}
}
