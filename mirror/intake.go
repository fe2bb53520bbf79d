package mirror

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/text"
)

// The size of a fetch response is known only when it arrives: a long poll mostly returns nothing,
// and a source exceeds the requested size for one batch. So the connection reads the size first,
// and waits for memory before the client can allocate it.

var errResponseTooLarge = errors.New("the response is too large for this broker's memory")

// responseMemory is shared by all clients of the source.
type responseMemory struct {
	from         *budget.Allowance
	largestBytes int64
}

// intake has the responses of one client of the source.
type intake struct {
	responseMemory
	ctx context.Context

	mu sync.Mutex
	// +checklocks:mu
	byNode map[int32]*received
}

// received is the response that a fetcher works on, and the last one with which it checks that.
type received struct{ first, further budget.Holding }

// admit waits until a fetch response of a broker may be read.
func (in *intake) admit(node int32, sizeBytes int64) error {
	if in.admitFurther(node, sizeBytes) {
		return nil
	}
	r := &received{first: in.from.Hold(), further: in.from.Hold()}
	if err := r.first.Wait(in.ctx, sizeBytes); err != nil {
		return err
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.byNode[node].release()
	in.byNode[node] = r
	if in.ctx.Err() != nil { // the fetcher may have ended
		r.release()
	}
	return in.ctx.Err()
}

// admitFurther does not wait, because fetchers that hold a response would block each other.
func (in *intake) admitFurther(node int32, sizeBytes int64) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	r := in.byNode[node]
	if r == nil || in.ctx.Err() != nil {
		return false
	}
	r.further.Set(sizeBytes)
	return true
}

// release must follow each fetch from a broker, once its records are no longer needed.
func (in *intake) release(node int32) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.byNode[node].release()
	delete(in.byNode, node)
}

func (r *received) release() {
	if r != nil {
		r.first.Release()
		r.further.Release()
	}
}

// meteredConn is a connection to the source, above TLS.
type meteredConn struct {
	net.Conn
	intake *intake
	node   atomic.Int32
	// fetches says that the last request was a Fetch. The client has separate connections for those.
	fetches atomic.Bool

	// These belong to Read: what it has yet to return of the current response's size and body.
	prefix    []byte
	bodyBytes int64
}

const sizePrefixBytes = 4

// Write is given one whole request.
func (c *meteredConn) Write(request []byte) (int, error) {
	if len(request) >= sizePrefixBytes+2 {
		c.fetches.Store(kmsg.Key(binary.BigEndian.Uint16(request[sizePrefixBytes:])) == kmsg.Fetch)
	}
	return c.Conn.Write(request)
}

func (c *meteredConn) Read(into []byte) (int, error) {
	if len(c.prefix) == 0 && c.bodyBytes == 0 {
		prefix := make([]byte, sizePrefixBytes)
		if _, err := io.ReadFull(c.Conn, prefix); err != nil {
			return 0, err
		}
		sizeBytes := int64(binary.BigEndian.Uint32(prefix))
		if err := c.admit(sizeBytes); err != nil {
			return 0, err
		}
		c.prefix, c.bodyBytes = prefix, sizeBytes
	}
	if len(c.prefix) > 0 {
		n := copy(into, c.prefix)
		c.prefix = c.prefix[n:]
		return n, nil
	}
	n, err := c.Conn.Read(into[:min(int64(len(into)), c.bodyBytes)])
	c.bodyBytes -= int64(n)
	return n, err
}

func (c *meteredConn) admit(sizeBytes int64) error {
	fetches := c.fetches.Load()
	neededBytes := sizeBytes
	if !fetches {
		neededBytes *= decodedPerByte
	}
	switch {
	case sizeBytes > limits.MirrorResponseBytes && fetches:
		return fmt.Errorf("%w: it has %s, and at most %s are read", errResponseTooLarge,
			text.SizeUpToMiB(sizeBytes), text.SizeUpToMiB(limits.MirrorResponseBytes))
	case sizeBytes > limits.MirrorResponseBytes:
		return nil // the client refuses it, and recognizes the first bytes of TLS and HTTP
	case neededBytes > c.intake.largestBytes:
		return fmt.Errorf("%w: it has %s; raise the memory limit above %s", errResponseTooLarge,
			text.SizeUpToMiB(sizeBytes), text.SizeUpToMiB(neededBytes*budget.LargestItemDivisor))
	case !fetches || sizeBytes <= minFetchBytes: // a copy that has caught up does not wait for a backlog
		return nil
	}
	if err := c.intake.admit(c.node.Load(), sizeBytes); err != nil {
		return err
	}
	return c.SetReadDeadline(time.Now().Add(requestTimeout)) // the wait was not the source's fault
}

// decodedPerByte is the memory that a byte of a response takes that has no records.
const decodedPerByte = 4
