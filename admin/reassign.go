package admin

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/cluster/assignment"
	"kaas/codec"
	"kaas/logstore"
	"kaas/meta"
)

// inCluster is the placement of cluster mode. Any broker moves leadership by setting a partition's
// Target in the assignment log. The holder then hands the partition over.
type inCluster struct{ *Admin }

// HasLeaders looks at the leaders, because the image shows a partition before it is created.
func (inCluster) HasLeaders(topic *meta.Topic, from int32) bool {
	return topic != nil && !slices.ContainsFunc(topic.Partitions[min(int(from), len(topic.Partitions)):], func(p meta.PartitionInfo) bool { return p.Leader < 0 })
}

func (a inCluster) controller(*meta.Image) (node, epoch int32, version int64) {
	state := a.Cluster.Log.Current()
	return state.Controller, state.ControllerEpoch, state.Version
}

// volumeOf undoes <volume>/incarnations/<n>.
func (inCluster) volumeOf(dir string) string { return filepath.Dir(filepath.Dir(dir)) }

func (a inCluster) checkLogDir(key topicPartition, log *logstore.Partition, target string) *kerr.Error {
	switch image := a.Images.Load(); {
	case log == nil && image.Leadership(image.Topic(key.topic), key.partition).State == meta.PartitionUnknown:
		return kerr.UnknownTopicOrPartition
	case log == nil:
		return kerr.ReplicaNotAvailable // Kafka's tool tries again after the reassignment
	case log.Dir().Path != target:
		a.Logger.Warn("a partition cannot move to another volume in cluster mode", "topic", key.topic, "partition", key.partition, "dir", a.configuredDir(target))
		return kerr.InvalidRequest
	}
	return nil
}

func (a inCluster) move(r *codec.Request, timeoutMs int32, each func(mover)) *failure {
	ctx, cancel := a.writer.StoreContext(r, timeoutMs)
	defer cancel()
	return a.changeAssignment(ctx, func(c *assignment.Change) {
		each(func(topic *meta.Topic, index int32, replicas []int32) *failure {
			if replicas == nil {
				return cancelReassignment(c, topic, index)
			}
			return reassign(c, topic, index, replicas[0])
		})
	})
}

// changeAssignment appends to the log. change may be called more than once.
func (a inCluster) changeAssignment(ctx context.Context, change func(*assignment.Change)) *failure {
	var err error
	a.writer.CallStore(func() {
		_, err = a.Cluster.Log.Update(ctx, func(c *assignment.Change) error { change(c); return nil })
	})
	return a.assignmentFailure(err)
}

func (a inCluster) assignmentFailure(err error) *failure {
	if err == nil {
		return nil
	}
	a.Logger.Warn("an admin request cannot use the assignment log", "error", err)
	return fail(kerr.RequestTimedOut, "The assignment log on the shared volume is not available: %v", err)
}

// placed returns a partition of an Active topic that has a holder.
func placed(state *assignment.State, id meta.UUID, index int32) (assignment.Partition, bool) {
	p, ok := state.Partition(id, index)
	return p, ok && state.Topics[id].Phase == assignment.Active && p.Holder != 0
}

func setPartition(c *assignment.Change, id meta.UUID, index int32, p assignment.Partition) {
	if c.Topics[id].Partitions[index] != p {
		c.EditTopic(id).Partitions[index] = p
	}
}

func holderNode(state *assignment.State, p assignment.Partition) int32 {
	if holder := state.Incarnations[p.Holder]; holder != nil {
		return holder.NodeID
	}
	return assignment.NoNode
}

// reassigning reports whether a partition is on its way to the broker that a reassignment has chosen.
// The controller's own moves do not count, since Kafka's tool refuses to start while any is listed.
func reassigning(state *assignment.State, p assignment.Partition) bool {
	return p.Pinned && p.Target == p.Preferred && holderNode(state, p) != p.Target
}

func hasVolume(incarnation *assignment.Incarnation, p assignment.Partition) bool {
	return p.Volume == "" || slices.Contains(incarnation.Volumes, p.Volume)
}

// reassign pins a partition to a node.
func reassign(c *assignment.Change, topic *meta.Topic, index, node int32) *failure {
	p, ok := placed(c.State, topic.ID, index)
	switch to := c.OfNode(node); {
	case !ok:
		return fail(kerr.InvalidReplicaAssignment, "Partition %s-%d has not been placed yet; it waits for the controller or for a volume.", topic.Name, index)
	case to == nil || to.Phase != assignment.Running && to.Phase != assignment.Starting:
		return fail(kerr.InvalidReplicaAssignment, "The manual partition assignment includes broker %d, but that broker is not running.", node)
	case !hasVolume(to, p):
		return fail(kerr.InvalidReplicaAssignment, "Partition %s-%d is on the volume %s, which is not in log.dirs of broker %d.", topic.Name, index, p.Volume, node)
	}
	p.Target, p.Preferred, p.Pinned = node, node, true
	setPartition(c, topic.ID, index, p)
	return nil
}

// cancelReassignment leaves the partition with its holder, and to balancing. If the holder has begun
// to hand it over, it comes back.
func cancelReassignment(c *assignment.Change, topic *meta.Topic, index int32) *failure {
	p, ok := placed(c.State, topic.ID, index)
	if !ok || !reassigning(c.State, p) {
		return &failure{code: kerr.NoReassignmentInProgress}
	}
	p.Preferred, p.Pinned = holderNode(c.State, p), false
	if holder := c.Incarnations[p.Holder]; holder != nil && holder.Phase == assignment.Running {
		p.Target = holder.NodeID
	}
	setPartition(c, topic.ID, index, p)
	return nil
}

// manualPlacement is the leaders that CreateTopics or CreatePartitions has named for one topic.
type manualPlacement struct {
	topic   string
	leaders map[int32]int32 // by partition
	// failure is where a failure is stored.
	failure **failure
}

// placeManually pins new partitions to their first replicas, once the controller has placed them, and
// waits until wait ends for the moves. The partitions exist even if this fails.
func (a inCluster) placeManually(wait context.Context, r *codec.Request, timeoutMs int32, placements []manualPlacement) {
	if len(placements) == 0 {
		return
	}
	ctx, cancel := a.writer.StoreContext(r, timeoutMs)
	defer cancel()
	everyLeader := func(image *meta.Image, accept func(leader, want int32) bool) bool {
		for _, m := range placements {
			for index, want := range m.leaders {
				if *m.failure == nil && !accept(image.Leadership(image.Topic(m.topic), index).Leader, want) {
					return false
				}
			}
		}
		return true
	}
	if !a.await(ctx, func(image *meta.Image) bool {
		return everyLeader(image, func(leader, _ int32) bool { return leader >= 0 })
	}) {
		for _, m := range placements {
			*m.failure = fail(kerr.RequestTimedOut, "The partitions of %s were not created in time for their manual assignment; reassign them.", m.topic)
		}
		return
	}
	image, failures := a.Images.Load(), make([]*failure, len(placements))
	whole := a.changeAssignment(ctx, func(c *assignment.Change) {
		clear(failures)
		for i, m := range placements {
			for index, node := range m.leaders {
				if topic := image.Topic(m.topic); topic != nil {
					failures[i] = cmp.Or(failures[i], reassign(c, topic, index, node))
				}
			}
		}
	})
	for i, m := range placements {
		if problem := cmp.Or(whole, failures[i]); problem != nil {
			*m.failure = fail(problem.code, "The partitions of %s were created, but not on the brokers given. %s", m.topic, problem.message)
		}
	}
	a.await(wait, func(image *meta.Image) bool {
		return everyLeader(image, func(leader, want int32) bool { return leader == want })
	})
}

func (a inCluster) AwaitRetired(ctx context.Context, topics []meta.UUID) error {
	for _, id := range topics {
		for {
			state := a.Cluster.Log.Current()
			if topic := state.Topics[id]; topic == nil || topic.Phase != assignment.Active {
				break
			}
			select {
			case <-a.Cluster.Log.Changed(state.Version):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}
