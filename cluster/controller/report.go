package controller

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"maps"
	"reflect"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/obs"
)

const (
	// placementInterval is the shortest time between two reports of the controller to the operator.
	placementInterval = time.Second
	// placementTopicBytes bounds the part of that report that lists topics by volume. Further topics are left out.
	//
	// The annotations of an object may have 256 KiB.
	placementTopicBytes = 200 << 10
)

// report tells the operator where the partitions are, whenever that has changed.
func (t *term) report(ctx context.Context) {
	warnings, volumeWarnings := obs.Limited{Every: time.Minute}, obs.Limited{Every: time.Minute}
	var last assignment.Placement
	var lastAt time.Time
	for clock.Sleep(ctx, placementInterval) {
		state := t.Log.Current()
		wanted := t.Topics.WantedTopics()
		placement := summarize(state, wanted, t.Pool.Home().Name)
		if topic := firstWithoutVolume(wanted, placement); topic != nil {
			volumeWarnings.Warn(t.Logger, "a topic waits for a volume that is not in the pool; correct its spec.storage.volumes, or add the volume to log.dirs",
				"topic", topic.Name, "volumes", topic.Volumes, "pool", slices.Sorted(maps.Keys(state.Volumes)))
		}
		if !reflect.DeepEqual(placement, last) || time.Since(lastAt) >= limits.PlacementRefresh {
			if err := t.Leases.Publish(ctx, placement); err != nil {
				if ctx.Err() == nil {
					warnings.Warn(t.Logger, "cannot report the placement of partitions; the status of resources is out of date", "error", err)
				}
				continue
			}
			last, lastAt = placement, time.Now()
		}
		select {
		case <-t.Log.Changed(state.Version):
		case <-time.After(limits.PlacementRefresh):
		case <-ctx.Done():
		}
	}
}

// firstWithoutVolume finds a topic with unplaced partitions, none of whose volumes is in the pool.
func firstWithoutVolume(wanted []WantedTopic, placement assignment.Placement) *WantedTopic {
	inPool := func(name string) bool { _, ok := placement.Volumes[name]; return ok }
	for i, topic := range wanted {
		if len(topic.Volumes) > 0 && placement.Topics[topic.ID.String()][""] > 0 && !slices.ContainsFunc(topic.Volumes, inPool) {
			return &wanted[i]
		}
	}
	return nil
}

func summarize(state *assignment.State, wanted []WantedTopic, home string) assignment.Placement {
	placement := assignment.Placement{Controller: state.Controller, Led: map[int32]int32{}, Volumes: map[string]assignment.VolumeUse{}}
	add := func(volume string, partitions, brokers int32) {
		use := placement.Volumes[volume]
		placement.Volumes[volume] = assignment.VolumeUse{Partitions: use.Partitions + partitions, Brokers: use.Brokers + brokers}
	}
	for name := range state.Volumes {
		add(name, 0, 0)
	}
	for _, incarnation := range state.Incarnations {
		for _, name := range incarnation.Volumes {
			if incarnation.Phase == assignment.Running {
				add(name, 0, 1)
			}
		}
	}
	for p := range activePartitions(state) {
		placement.Partitions++
		if leader := state.Leader(p); leader != nil {
			placement.Led[leader.NodeID]++
		} else if p.Created {
			placement.Leaderless++
		}
		if p.Holder != 0 {
			add(cmp.Or(p.Volume, home), 1, 0)
		}
	}
	placement.Topics = topicVolumes(state, wanted, home, len(placement.Volumes) > 1)
	return placement
}

// topicVolumes lists the topics that name volumes first, so that they are the last to be left out.
func topicVolumes(state *assignment.State, wanted []WantedTopic, home string, all bool) map[string]map[string]int32 {
	rank := map[meta.UUID]int{}
	for _, want := range wanted {
		if len(want.Volumes) > 0 {
			rank[want.ID] = 0
		} else if all {
			rank[want.ID] = 1
		}
	}
	topics, size := map[string]map[string]int32{}, 0
	for _, id := range slices.SortedFunc(maps.Keys(rank), func(a, b meta.UUID) int { return cmp.Or(rank[a]-rank[b], bytes.Compare(a[:], b[:])) }) {
		t := state.Topics[id]
		if t == nil || t.Phase != assignment.Active {
			continue
		}
		counts := map[string]int32{}
		for _, p := range t.Partitions {
			if p.Holder == 0 {
				counts[""]++
			} else {
				counts[cmp.Or(p.Volume, home)]++
			}
		}
		size += len(`"":{},`) + len(id.String())
		for name := range counts {
			size += len(`"":100000,`) + len(name)
		}
		if size > placementTopicBytes {
			break
		}
		topics[id.String()] = counts
	}
	return topics
}

func activePartitions(state *assignment.State) iter.Seq[assignment.Partition] {
	return func(yield func(assignment.Partition) bool) {
		for _, t := range state.Topics {
			for _, p := range t.Partitions {
				if t.Phase == assignment.Active && !yield(p) {
					return
				}
			}
		}
	}
}

func (c *Controller) collect(add obs.Add) {
	if c.active.Load() {
		add("kaas_controller_active", 1)
	} else {
		add("kaas_controller_active", 0)
	}
	if !c.elected.Load() {
		return
	}
	state, phases := c.Log.Current(), map[assignment.Phase]float64{}
	expired := c.expired(state)
	for id, incarnation := range state.Incarnations {
		if !expired[id] {
			phases[incarnation.Phase]++
		}
	}
	for _, phase := range []assignment.Phase{assignment.Starting, assignment.Running, assignment.Stopping, assignment.Stopped} {
		add("kaas_controller_brokers", phases[phase], string(phase))
	}
	var offline, moving float64
	for p := range activePartitions(state) {
		if leader := state.Leader(p); leader == nil || expired[leader.ID] {
			offline++
		} else if leader.NodeID != p.Target {
			moving++
		}
	}
	add("kaas_controller_offline_partitions", offline)
	add("kaas_controller_moving_partitions", moving)
}
