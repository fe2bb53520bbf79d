package operator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/kube/crd"
	"kaas/meta"
)

const (
	// clusterDropStopped is how long the KafkaCluster lists a broker that has stopped cleanly while others run.
	clusterDropStopped = 15 * time.Second
	// clusterDropSilent is how long the KafkaCluster lists a broker whose Lease has expired while others run.
	clusterDropSilent = 5 * time.Minute
)

// member is a broker that has a Lease.
type member struct {
	lease.Broker
	// liveFor is the time until its Lease expires. The broker is live if that is positive.
	liveFor time.Duration
	// silentFor is the time since its last renewal, and stopped says that this released the Lease.
	silentFor time.Duration
	stopped   bool
}

// liveness remembers when each Lease was last seen to change. That time is from the operator's
// clock, so a broker whose clock is wrong is judged correctly from its next renewal on.
type liveness struct {
	seen map[string]renewal // by Lease name
}

type renewal struct{ stated, observed time.Time }

// judge returns the brokers by ascending id.
func (l *liveness) judge(records map[string]lease.Record, now time.Time) []member {
	seen := make(map[string]renewal, len(records))
	var members []member
	for _, name := range slices.Sorted(maps.Keys(records)) {
		record := records[name]
		last, known := l.seen[name]
		switch {
		case !known && record.Renewed.Before(now):
			// Otherwise a dead broker would count as live after each start of the operator.
			// Adding to now keeps its monotonic reading.
			last = renewal{record.Renewed, now.Add(record.Renewed.Sub(now))}
		case !known || !last.stated.Equal(record.Renewed):
			last = renewal{record.Renewed, now}
		}
		seen[name] = last
		silentFor := now.Sub(last.observed)
		members = append(members, member{record.Broker, record.Duration - silentFor, silentFor, record.Duration == 0})
	}
	l.seen = seen
	slices.SortStableFunc(members, func(a, b member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}

// withoutRemoved drops the brokers that others have outlived for a while. Those of a cluster that is down stay.
func withoutRemoved(members []member) []member {
	if len(members) == 0 {
		return nil
	}
	newest := slices.MinFunc(members, func(a, b member) int { return cmp.Compare(a.silentFor, b.silentFor) })
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool {
		outlived := m.silentFor - newest.silentFor
		return m.liveFor <= 0 && (outlived >= clusterDropSilent || m.stopped && outlived >= clusterDropStopped)
	})
}

func clusterStatus(members []member, before *crd.ClusterStatus, generation int64, now time.Time) crd.ClusterStatus {
	members = withoutRemoved(members)
	status := crd.ClusterStatus{ClusterID: before.ClusterID, ObservedGeneration: generation}
	var live []member
	for _, m := range members {
		broker := crd.BrokerStatus{ID: m.ID, Live: m.liveFor > 0 && !m.Starting, Host: m.Host, Version: m.Version, Addresses: map[string]string{}}
		for _, l := range m.Listeners {
			broker.Addresses[l.Name] = l.Address
		}
		status.Brokers = append(status.Brokers, broker)
		if broker.Live {
			live = append(live, m)
		}
	}
	status.LiveBrokers = int32(len(live))

	ready := meta.Condition{Type: meta.ConditionReady, Status: "False", ObservedGeneration: generation}
	switch {
	case len(members) == 0:
		ready.Reason, ready.Message = "NoBrokers", "no broker has a Lease; check the broker's pod and its log"
	case len(live) == 0:
		ready.Reason, ready.Message = "BrokersNotLive", "no broker is live; the brokers are stopped, are starting, or cannot reach the API server or the volume"
		if status.ClusterID != "" {
			ready.Message += " of cluster.id " + status.ClusterID
		}
		// The addresses stay while a broker restarts, since clients may be configured from them.
		if status.Listeners = bootstrapServers(members); status.Listeners == nil {
			status.Listeners = before.Listeners // a starting broker has none yet
		}
	case slices.ContainsFunc(live, func(m member) bool { return m.ClusterID != live[0].ClusterID }):
		byCluster := map[string][]int32{}
		for _, m := range live {
			byCluster[m.ClusterID] = append(byCluster[m.ClusterID], m.ID)
		}
		ready.Reason = "DifferentVolumes"
		ready.Message = fmt.Sprintf("the brokers use different volumes; stop those whose log.dirs is wrong. Brokers by cluster id: %v", byCluster)
		status.Listeners = before.Listeners
	default:
		ready.Status, ready.Reason, ready.Message = "True", "BrokersLive", fmt.Sprintf("%d of %d brokers are live", len(live), len(members))
		status.ClusterID, status.Listeners = live[0].ClusterID, bootstrapServers(live)
	}
	dateReady(&ready, before, now)
	others := slices.DeleteFunc(slices.Clone(before.Conditions), func(c meta.Condition) bool { return c.Type == meta.ConditionReady })
	status.Conditions = append([]meta.Condition{ready}, others...)
	return status
}

// addPlacement counts the partitions of a broker that is not live as offline, since the report may
// be the last one of a cluster that has no controller any more.
func addPlacement(status *crd.ClusterStatus, placement *assignment.Placement) {
	if placement == nil {
		return
	}
	status.Partitions, status.OfflinePartitions = placement.Partitions, placement.Partitions
	for i := range status.Brokers {
		if broker := &status.Brokers[i]; broker.Live {
			broker.Partitions = placement.Led[broker.ID]
			status.OfflinePartitions -= broker.Partitions
			if broker.ID == placement.Controller {
				status.Controller = new(broker.ID)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(placement.Volumes)) {
		use := placement.Volumes[name]
		status.Volumes = append(status.Volumes, crd.VolumeStatus{Name: name, Partitions: use.Partitions, Brokers: min(use.Brokers, status.LiveBrokers)})
	}
}

// addOutage takes Ready away from a cluster that has live brokers but cannot serve all partitions.
// New partitions do not count, so that creating a topic leaves the condition as it is.
func addOutage(
	status, before *crd.ClusterStatus, members []member, placement *assignment.Placement, now time.Time,
) {
	ready := &status.Conditions[0]
	if ready.Status != "True" {
		return
	}
	placement = cmp.Or(placement, &assignment.Placement{})
	offline := placement.Leaderless
	var stalled []int32
	for _, m := range members {
		switch {
		case m.liveFor > 0 && m.Stalled:
			stalled = append(stalled, m.ID)
		case m.liveFor <= 0 && !m.stopped: // the report may be older than a hand-over
			offline += placement.Led[m.ID]
		}
	}
	switch {
	case len(stalled) > 0:
		ready.Reason = "VolumeStalled"
		ready.Message += fmt.Sprintf(", but the writes of brokers %v hang; check the volume", stalled)
	case offline > 0:
		ready.Reason = "PartitionsOffline"
		ready.Message += fmt.Sprintf(", and %d partitions have lost their leader; "+
			"if this lasts, see the brokers' logs", offline)
	default:
		return
	}
	ready.Status = "False"
	dateReady(ready, before, now)
}

// dateReady sets the time of the last transition.
func dateReady(ready *meta.Condition, before *crd.ClusterStatus, now time.Time) {
	ready.LastTransitionTime = now.UTC().Truncate(time.Second)
	old := meta.FindCondition(before.Conditions, meta.ConditionReady)
	if old != nil && old.Status == ready.Status {
		ready.LastTransitionTime = old.LastTransitionTime
	}
}

// bootstrapServers keeps the listeners in the order of the brokers' configuration.
func bootstrapServers(members []member) []crd.ListenerStatus {
	var listeners []crd.ListenerStatus
	for _, m := range members {
		for _, l := range m.Listeners {
			if i := slices.IndexFunc(listeners, func(s crd.ListenerStatus) bool { return s.Name == l.Name }); i >= 0 {
				listeners[i].BootstrapServers += "," + l.Address
			} else {
				listeners = append(listeners, crd.ListenerStatus{Name: l.Name, Protocol: l.Protocol, BootstrapServers: l.Address})
			}
		}
	}
	return listeners
}
