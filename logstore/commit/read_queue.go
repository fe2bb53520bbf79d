package commit

import (
	"context"
	"time"
)

const (
	// queueSlots is the capacity of the volume's queue for reads and write-back together. A slice takes
	// all of it, and a small read a part.
	queueSlots = 16
	// maxQueueWait keeps a frozen volume's write from stopping reads, and the other way round.
	maxQueueWait = 50 * time.Millisecond
)

// enterQueue waits for slots, and reports whether it got them. The caller goes on either way.
func (v *Pipeline) enterQueue(slots int64) bool {
	if v.queue.TryAcquire(slots) {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxQueueWait)
	defer cancel()
	return v.queue.Acquire(ctx, slots) == nil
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
	slots := min(1+bytes*queueSlots/v.meter.estimate().ReadBytes(), queueSlots)
	if v.enterQueue(slots) {
		defer v.queue.Release(slots)
	}
	return v.meter.measure(opTransfer, bytes, read)
}
