package commit

import (
	"context"
	"time"

	"kaas/logstore/internal/policy"
)

const (
	// queueShares is the room in the volume's queue for reads and write-back together. A slice takes
	// all of it, and small reads share it.
	queueShares = 16
	// maxQueueWait keeps a frozen volume's write from stopping reads, and the other way round.
	maxQueueWait = 50 * time.Millisecond
)

// inQueue runs work once there is room for it.
func (v *Pipeline) inQueue(shares int64, work func()) {
	if v.queue.TryAcquire(shares) || v.awaitQueue(shares) {
		defer v.queue.Release(shares)
	}
	work()
}

func (v *Pipeline) awaitQueue(shares int64) bool {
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
func (v *Pipeline) Read(bytes int64, read func() error) (err error) {
	shares := min(1+bytes*queueShares/v.meter.estimate().ReadBytes(), queueShares)
	v.inQueue(shares, func() { err = v.meter.measure(policy.Transfer, bytes, read) })
	return err
}
