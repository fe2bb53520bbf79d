package coordinators

import (
	"time"

	"kaas/coord/group"
)

// CommittedOffsets copies the offsets of the groups that this broker coordinates, in no order. Shards that
// are loading or do not answer in time are left out. The offsets of a share group are its start offsets.
func (c *Coordinators) CommittedOffsets() []group.Progress {
	deadline := time.NewTimer(coordCensusWaitMs * time.Millisecond)
	defer deadline.Stop()
	var all []group.Progress
	askShards(c.groups, (*group.Machine).Progress, deadline.C, func(shard []group.Progress) { all = append(all, shard...) })
	c.fillShareProgress(all)
	return all
}
