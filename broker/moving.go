package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/meta"
)

// Produce and Fetch wait for a partition that is changing its leader, so that the client need not back
// off. See served.Catalog.AwaitMove.

func (o *produceOperation) namesMovingPartition() bool {
	v := o.broker.catalog.View()
	for i := 0; v.HasMoves() && i < len(o.partitions); i++ {
		if v.IsMoving(o.nameOf(&o.partitions[i])) {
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
		listed := image.TopicByID(name.TopicID)
		if !name.ByID {
			listed = image.TopicBytes(name.Topic)
		}
		if image.Leadership(listed, name.Index).State != meta.LedHere {
			continue
		}
		if l, _ := o.broker.catalog.Find(name); l.Clustered || l.Partition != nil && l.Partition.Removed.Load() {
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
		o.broker.catalog.AwaitMove(o.refusesWithoutLeader)
		o.reply(true)
		o.recycle()
	}()
	return true
}

func (o *fetchOperation) refusesMovingPartition() bool {
	v := o.broker.catalog.View()
	for i := 0; v.HasMoves() && i < len(o.partitions); i++ {
		if p := &o.partitions[i]; p.code == kerr.NotLeaderForPartition.Code && v.IsMoving(o.nameOf(p)) {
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
		o.broker.catalog.AwaitMove(o.refusesMovingPartition)
		o.resolve()
		o.start()
	}()
	return true
}
