package broker

import (
	"slices"
	"strings"

	"kaas/broker/lag"
	"kaas/coord/group"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

// servedLog returns nil unless this broker serves the partition.
func (b *Broker) servedLog(topic meta.UUID, partition int32) *logstore.Partition {
	t := b.catalog.TopicByID(topic)
	if t == nil {
		return nil
	}
	log, _ := t.Log(partition) // the reason makes no difference to the lag
	return log
}

// ConsumerLag returns the groups that this broker coordinates, sorted by id, with their lag in each
// partition that counts by package lagrule. It waits a bounded time for shards, disks and other
// brokers, so it must not be called on an event loop. It takes no partition's lock.
func (b *Broker) ConsumerLag() []lag.Group { return b.lagOfGroups(limits.LagUncommittedPartitions) }

// lagOfGroups includes up to room partitions without a committed offset.
func (b *Broker) lagOfGroups(room int) []lag.Group {
	image := b.Images.Load()
	progress := b.coordinators.CommittedOffsets()
	// The order makes each snapshot cut the same groups.
	slices.SortFunc(progress, func(a, b group.Progress) int { return strings.Compare(a.ID, b.ID) })
	var groups []lag.Group
	for _, g := range progress {
		partitions := make([]lag.Partition, 0, len(g.Offsets))
		for _, o := range g.Offsets {
			// Offsets of a deleted topic are swept a moment later, and its name may be in use again.
			t := image.Topic(o.Topic)
			if t != nil && (o.TopicID.IsZero() || o.TopicID == t.ID) && int(o.Partition) < len(t.Partitions) {
				partitions = append(partitions, lag.Partition{Topic: t.Name, TopicID: t.ID, Partition: o.Partition, Committed: o.Offset, Completed: o.Completed})
			}
		}
		listed := lag.Group{ID: g.ID, Protocol: g.Protocol, State: g.State, Members: g.Members, Partitions: partitions}
		room -= listed.AddUncommitted(g.Consumed, image.Topic, room)
		groups = append(groups, listed)
	}
	lag.Resolve(groups, b.backlogs)
	return groups
}

// collectLag leaves out the partitions without a committed offset. A consumer that starts at the end of
// an idle one never commits there, and an alert would take all its records for lag.
func (b *Broker) collectLag(add obs.Add) {
	if maxSeries := int(b.Config.MetricsLagMaxSeries); maxSeries > 0 {
		b.reportingLag.Lock()
		defer b.reportingLag.Unlock()
		lag.Report(b.lagOfGroups(0), maxSeries, add)
	}
}
