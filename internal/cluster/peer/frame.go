package peer

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"kaas/internal/base/limits"
)

// peerQueuedBytes bounds what waits to be written to one connection.
const peerQueuedBytes = 2 * limits.PeerMessageBytes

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
}

func newOutbox() *outbox { return &outbox{wake: make(chan struct{}, 1)} }

// put copies the frame. It never blocks.
func (o *outbox) put(f frame) error {
	if len(f.body) > limits.PeerMessageBytes {
		return fmt.Errorf("%w: %d bytes", ErrTooLarge, len(f.body))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.queued)+len(f.body) > peerQueuedBytes {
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
	}
}
