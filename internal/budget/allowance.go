package budget

import (
	"context"
)

// Allowances divide a share of the memory budget between kinds of work. Each kind waits only for
// its own, so a cache or a long upload cannot block short work. All of them count in the share's
// use.

// Allowance is a part of a share with a queue of its own. A nil Allowance has no limit.
type Allowance struct {
	whole, own *Share
}

// NewAllowance returns a percentage of a share, which may be nil.
func NewAllowance(share *Share, percent int64) *Allowance {
	if share == nil {
		return nil
	}
	return &Allowance{whole: share, own: NewShare("", share.PlannedBytes()*percent/100)}
}

// LimitBytes returns the size of the allowance.
func (a *Allowance) LimitBytes() int64 {
	if a == nil {
		return Unlimited
	}
	return a.own.LimitBytes()
}

// Hold returns an empty holding.
func (a *Allowance) Hold() Holding { return Holding{from: a} }

// Holding is what one owner has taken. It is not safe for concurrent use. The zero value has no limit.
type Holding struct {
	from  *Allowance
	bytes int64
}

// Bytes returns what is held.
func (h *Holding) Bytes() int64 { return h.bytes }

// Set changes what is held, even to more than the limit.
func (h *Holding) Set(bytes int64) {
	more := bytes - h.bytes
	h.bytes = bytes
	switch {
	case h.from == nil:
	case more > 0:
		h.from.own.Take(more)
		h.from.whole.Take(more)
	case more < 0:
		h.from.whole.Release(-more)
		h.from.own.Release(-more)
	}
}

// Add is Set for a difference.
func (h *Holding) Add(bytes int64) { h.Set(h.bytes + bytes) }

// Release gives everything back.
func (h *Holding) Release() { h.Set(0) }

// TryAdd takes more bytes if they fit and nobody waits.
func (h *Holding) TryAdd(bytes int64) bool {
	if h.from != nil {
		if !h.from.own.TryTake(bytes) {
			return false
		}
		h.from.whole.Take(bytes)
	}
	h.bytes += bytes
	return true
}

// Wait gives back what is held, so that two owners cannot block each other, and then waits for
// bytes. More than the limit is granted to one owner at a time. After an error nothing is held.
func (h *Holding) Wait(ctx context.Context, bytes int64) error {
	h.Release()
	if h.TryAdd(bytes) {
		return nil
	}
	h.from.whole.CountWaiting(1)
	defer h.from.whole.CountWaiting(-1)
	if err := h.from.own.Wait(ctx, bytes); err != nil {
		return err
	}
	h.from.whole.Take(bytes)
	h.bytes = bytes
	return nil
}

// lendingPercent is the use up to which a share lends to its caches.
const lendingPercent = 70

// RoomBytes returns how large a cache may be now: its allowance, or more while the rest of the
// share is mostly unused. Few brokers use all features of a share at once.
func (h *Holding) RoomBytes() int64 {
	if h.from == nil {
		return Unlimited
	}
	spareBytes := h.from.whole.PlannedBytes()*lendingPercent/100 - h.from.whole.UsedBytes()
	return max(h.from.LimitBytes(), h.bytes+spareBytes)
}

// LargestItemBytes bounds something that cannot be worked on in pieces, such as a batch.
func LargestItemBytes(b *Budget) int64 {
	if b.LimitBytes == 0 {
		return Unlimited
	}
	return b.LimitBytes / LargestItemDivisor
}

// LargestItemDivisor is the memory limit divided by LargestItemBytes. In 1 GiB it admits the largest
// request that Kafka accepts by default.
const LargestItemDivisor = 8
