package coordinators

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/share"
)

func (c *Coordinators) shareGroupConfig() group.ShareConfig {
	b := c.config
	return group.ShareConfig{
		SessionTimeoutMs: b.GroupShareSessionTimeoutMs, HeartbeatIntervalMs: b.GroupShareHeartbeatIntervalMs,
		AssignmentIntervalMs: b.GroupShareAssignmentIntervalMs, MaxSize: b.GroupShareMaxSize, StateTimeoutMs: b.GroupShareInitializeRetryIntervalMs,
		SessionTimeout:     group.Bounds{MinMs: b.GroupShareMinSessionTimeoutMs, MaxMs: b.GroupShareMaxSessionTimeoutMs},
		HeartbeatInterval:  group.Bounds{MinMs: b.GroupShareMinHeartbeatIntervalMs, MaxMs: b.GroupShareMaxHeartbeatIntervalMs},
		AssignmentInterval: group.Bounds{MinMs: b.GroupShareMinAssignmentIntervalMs, MaxMs: b.GroupShareMaxAssignmentIntervalMs},
		State:              c.ShareState,
		Post: func(groupID string, event func(*group.Machine, *coord.Turn)) {
			if shard, ok := c.groups.partitionOf(groupID); ok {
				// A refused event needs no answer: the machine was unloaded, or its timeout ends the change.
				c.groups.Post(shard.Partition, coord.Event[*group.Machine]{Run: event, Refused: func(error) {}})
			}
		},
	}
}

// fillShareProgress asks the share coordinator for the start offsets of the share groups. It removes
// the partitions that have none, and those whose coordinator does not answer in time.
func (c *Coordinators) fillShareProgress(groups []group.Progress) {
	var offsets []*group.PartitionOffset
	var keys []share.Key
	for _, g := range groups {
		for i := 0; g.Protocol == "share" && i < len(g.Offsets); i++ {
			offsets = append(offsets, &g.Offsets[i])
			keys = append(keys, share.Key{Group: g.ID, TopicID: g.Offsets[i].TopicID, Partition: g.Offsets[i].Partition})
		}
	}
	answers := make(chan func(), len(keys)) // a late answer does not block
	for i, key := range keys {
		c.ShareState().Summary(key, func(state share.State, err *kerr.Error) {
			answers <- func() {
				if err == nil {
					first := state.FirstUnfinished()
					offsets[i].Offset, offsets[i].Completed = first, int32(max(int64(state.CompleteCount)-(first-state.StartOffset), 0))
				}
			}
		})
	}
	deadline := time.NewTimer(coordCensusWaitMs * time.Millisecond)
	defer deadline.Stop()
	applyAnswers(answers, len(keys), deadline.C)
	for i := range groups {
		groups[i].Offsets = slices.DeleteFunc(groups[i].Offsets, func(o group.PartitionOffset) bool { return o.Offset < 0 })
	}
}
