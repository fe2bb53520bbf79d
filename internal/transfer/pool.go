// Package transfer bounds the memory of HTTP bodies, whose clients decide how long they stay.
//
// A request counts what it has in a Pool, and waits if there is no room. While somebody waits, a
// client that has taken more than Patience to send or to receive its body is disconnected. A slow
// client is left alone as long as nobody needs its memory.
package transfer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"kaas/internal/budget"
)

// SmallBytes is the size of a body that never waits. The limit of connections bounds those.
const SmallBytes = 32 << 10

// Pool is memory for bodies. One Hold at a time may grow beyond its limit. So a body of any size
// gets through, and uploads that each have a part of what they need cannot block each other.
//
// The newest request is served first. In the order of arrival, it would wait for Patience once for
// each stalled client before it.
type Pool struct {
	share      *budget.Share
	limitBytes int64
	holds      atomic.Int64

	mu sync.Mutex
	// usedBytes leaves out the Hold that is beyond the limit.
	// +checklocks:mu
	usedBytes int64
	// +checklocks:mu
	beyond *Hold
	// next is the newest Hold that has had to wait, or nil. It follows the one beyond the limit, even
	// if it has got a little memory and is not waiting at that moment.
	// +checklocks:mu
	next *Hold
	// waiting has the newest Hold first.
	// +checklocks:mu
	waiting []*waiter
}

type waiter struct {
	hold    *Hold
	bytes   int64
	granted chan struct{}
}

// NewPool returns a pool whose bytes count as work in a share, which may be nil.
func NewPool(share *budget.Share, limitBytes int64) *Pool {
	return &Pool{share: share, limitBytes: limitBytes}
}

// IsShort reports whether somebody waits, or Add has overdrawn the pool.
func (p *Pool) IsShort() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiting) > 0 || p.usedBytes > p.limitBytes
}

// Hold is what one body has of a pool. It is not safe for concurrent use.
type Hold struct {
	pool   *Pool
	number int64
	bytes  int64
}

// Hold returns an empty Hold.
func (p *Pool) Hold() *Hold { return &Hold{pool: p, number: p.holds.Add(1)} }

// Bytes returns what is held.
func (h *Hold) Bytes() int64 { return h.bytes }

// Add counts bytes that exist already, whether or not they fit.
func (h *Hold) Add(bytes int64) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(h, bytes)
}

// TryGrowTo reports whether h has at least totalBytes afterwards.
func (h *Hold) TryGrowTo(totalBytes int64) bool {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.grow(h, totalBytes)
}

// GrowTo waits until h has at least totalBytes. It keeps what it has, also after an error.
func (h *Hold) GrowTo(ctx context.Context, totalBytes int64) error {
	p := h.pool
	w := p.growOrQueue(h, totalBytes)
	if w == nil {
		return nil
	}
	p.share.CountWaiting(1)
	defer p.share.CountWaiting(-1)
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = slices.DeleteFunc(p.waiting, func(other *waiter) bool { return other == w })
	if p.next == h {
		p.next = nil
	}
	p.share.CountRefusal()
	return ctx.Err()
}

// Release gives everything back. The Hold may be nil, and can be used again.
func (h *Hold) Release() {
	if h == nil || h.bytes == 0 {
		return
	}
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.beyond == h {
		p.beyond = nil
	} else {
		p.usedBytes -= h.bytes
	}
	p.share.ReleaseWork(h.bytes)
	h.bytes = 0
	if p.next == h {
		p.next = nil
	}
	if p.beyond == nil && p.next != nil && len(p.waiting) > 0 {
		p.beyond = p.next
		p.usedBytes -= p.next.bytes
	}
	p.grant()
}

func (p *Pool) growOrQueue(h *Hold, totalBytes int64) *waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.grow(h, totalBytes) {
		return nil
	}
	if p.next == nil || h.number > p.next.number {
		p.next = h
	}
	w := &waiter{hold: h, bytes: totalBytes, granted: make(chan struct{})}
	at, _ := slices.BinarySearchFunc(p.waiting, h.number, func(other *waiter, number int64) int {
		return cmp.Compare(number, other.hold.number)
	})
	p.waiting = slices.Insert(p.waiting, at, w)
	return w
}

// +checklocks:p.mu
func (p *Pool) grant() {
	var left []*waiter
	for _, w := range p.waiting {
		if p.grow(w.hold, w.bytes) {
			close(w.granted)
		} else {
			left = append(left, w)
		}
	}
	p.waiting = left
}

// +checklocks:p.mu
func (p *Pool) grow(h *Hold, totalBytes int64) bool {
	more := totalBytes - h.bytes
	switch {
	case more <= 0:
		return true
	case totalBytes <= SmallBytes, p.beyond == h, p.usedBytes+more <= p.limitBytes:
	case p.beyond == nil:
		p.beyond = h
		p.usedBytes -= h.bytes
	default:
		return false
	}
	p.add(h, more)
	return true
}

// +checklocks:p.mu
func (p *Pool) add(h *Hold, bytes int64) {
	h.bytes += bytes
	if p.beyond != h {
		p.usedBytes += bytes
	}
	p.share.TakeWork(bytes)
}
