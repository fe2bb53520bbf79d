package broker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/base/cowmap"
	"kaas/meta"
)

// moveHold is how long a Produce or Fetch request waits for a partition that is changing its
// leader. The client then gets the new leader with the refusal, and need not back off.
const moveHold = time.Second

// Nobody serves a partition for some milliseconds of a planned move. A client that is refused then backs
// off and asks for metadata, which takes far longer. So Produce and Fetch wait until the move is over: the
// old leader then names the new one (KIP-951), and the new leader serves the request.

// isMoving reports whether a partition is about to leave this broker, or to be served by it.
func (v *view) isMoving(name partitionName) bool {
	t := v.byID.Get(name.id)
	if !name.byID {
		t = cowmap.GetBytes(&v.topics, name.topic)
	}
	if t == nil {
		return false
	}
	_, found := slices.BinarySearch(t.moving, name.index)
	return found
}

// awaitMove returns true when moving is false, and false after moveHold.
func (b *Broker) awaitMove(moving func() bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(b.data.moveHold, moveHold))
	defer cancel()
	// After a timeout the request is refused without a leader.
	return b.Images.Await(ctx, func(*meta.Image) bool { return !moving() }) == nil
}

func (o *produceOperation) namesMovingPartition() bool {
	v := o.broker.view.Load()
	for i := 0; v.moving > 0 && i < len(o.partitions); i++ {
		if v.isMoving(o.nameOf(&o.partitions[i])) {
			return true
		}
	}
	return false
}

// refusesWithoutLeader reports whether a refused partition is no longer served, while the image still
// gives it to this broker.
func (o *produceOperation) refusesWithoutLeader() bool {
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.code != kerr.NotLeaderForPartition.Code {
			continue
		}
		image, name := o.broker.Images.Load(), o.nameOf(p)
		listed := image.TopicByID(name.id)
		if !name.byID {
			listed = image.TopicBytes(name.topic)
		}
		if image.Leadership(listed, name.index).State != meta.LedHere {
			continue
		}
		if l, _ := o.broker.leadership(name); l.clustered || l.served != nil && l.served.removed.Load() {
			return true
		}
	}
	return false
}

// holdRefusal takes over the reply to a request that was past its check for a move when one began.
func (o *produceOperation) holdRefusal() bool {
	if o.acks == 0 || o.moveTimedOut || !o.refusesWithoutLeader() {
		return false
	}
	go func() {
		defer o.request.Guard().Recover(o.broker.Logger)
		o.broker.awaitMove(o.refusesWithoutLeader)
		o.reply(true)
		o.recycle()
	}()
	return true
}

func (o *fetchOperation) refusesMovingPartition() bool {
	v := o.broker.view.Load()
	for i := 0; v.moving > 0 && i < len(o.partitions); i++ {
		if p := &o.partitions[i]; p.code == kerr.NotLeaderForPartition.Code && v.isMoving(o.nameOf(p)) {
			return true
		}
	}
	return false
}

// holdForMove starts a fetch again after the move of a partition that it would refuse, once.
func (o *fetchOperation) holdForMove() bool {
	if o.wasHeld || !o.refusesMovingPartition() {
		return false
	}
	o.wasHeld = true
	o.releaseSlices()
	o.unlink()
	go func() {
		defer o.recoverPanic(o.request.Guard(), o.broker)
		o.broker.awaitMove(o.refusesMovingPartition)
		o.resolve()
		o.start()
	}()
	return true
}
