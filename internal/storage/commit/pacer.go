package commit

import (
	"context"
	"time"

	"kaas/internal/storage/policy"
)

const (
	// queueShares is the room in the volume's queue for reads and write-back together. A slice takes
	// all of it, and small reads share it.
	queueShares = 16
	// maxQueueWait keeps a frozen volume's write from stopping reads, and the other way round.
	maxQueueWait = 50 * time.Millisecond
)

// enterQueue waits for room, and reports whether it got the shares. The caller goes on either way.
func (v *Pipeline) enterQueue(shares int64) bool {
	if v.queue.TryAcquire(shares) {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxQueueWait)
	defer cancel()
	return v.queue.Acquire(ctx, shares) == nil
}

// ReadBytes is the largest read that commits can bear, or 0 if there are no commits.
func (v *Pipeline) ReadBytes() int64 {
	if !v.committing() {
		return 0
	}
	return v.meter.estimate().ReadBytes()
}

// Read runs a read of so many bytes from the volume in its turn.
func (v *Pipeline) Read(bytes int64, read func() error) error {
	shares := min(1+bytes*queueShares/v.meter.estimate().ReadBytes(), queueShares)
	if v.enterQueue(shares) {
		defer v.queue.Release(shares)
	}
	return v.meter.measure(policy.Transfer, bytes, read)
}
