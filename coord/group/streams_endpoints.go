package group

import (
	"maps"
	"math"
	"slices"

	"kaas/coord"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	activePartitions   = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyPartitions  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
)

// streamsEndpoints tells the members where interactive queries find each partition. It is not durable.
type streamsEndpoints struct {
	// epoch changes with the list. A member that sends another epoch gets the list.
	epoch int32
	// list is shared by responses, so it is never modified. It holds for the topics of hash, and is
	// nil if all of it must be built.
	list []endpointPartitions
	hash int64
	// ids has the member of each entry, sorted.
	ids []string
	// outdated has the members that have changed since list was built. In a rebalance nearly each
	// heartbeat changes one and gets the list, so only their entries are built again.
	outdated []string
}

// outdate notes that a member's entry must be added, built again or removed.
func (e *streamsEndpoints) outdate(memberID string) {
	e.outdated = append(e.outdated, memberID)
	if len(e.outdated) >= len(e.list) {
		*e = streamsEndpoints{epoch: e.epoch} // so a list that nobody asks for holds no memory
	}
}

// restart takes the epoch from the clock after a load. Counting from 0 again could reach an epoch that
// a member knows for another list.
func (e *streamsEndpoints) restart(t *coord.Turn) { e.epoch = int32(t.WallMs%(math.MaxInt32/2)) + 1 }

func (s *streamsGroup) addEndpoints(response *kmsg.StreamsGroupHeartbeatResponse, r *streamsRequest) {
	e := &s.endpoints
	response.EndpointInformationEpoch = e.epoch
	if r.EndpointInformationEpoch != e.epoch {
		response.PartitionsByUserEndpoint = s.endpointList()
	} else if r.joins() && e.epoch == 0 && len(s.endpointList()) > 0 {
		response.PartitionsByUserEndpoint = e.list // a new member sends 0 without having seen a list
	}
}

// endpointList has an entry for each member with an endpoint.
func (s *streamsGroup) endpointList() []endpointPartitions {
	e := &s.endpoints
	if e.list == nil || e.hash != s.topology.hash {
		*e = streamsEndpoints{epoch: e.epoch, list: []endpointPartitions{}, hash: s.topology.hash}
		e.outdated = slices.Sorted(maps.Keys(s.members))
	}
	if len(e.outdated) == 0 {
		return e.list
	}
	list := slices.Clone(e.list)
	for _, id := range e.outdated {
		i, listed := slices.BinarySearch(e.ids, id)
		mem := s.members[id]
		switch wanted := mem != nil && mem.metadata.Endpoint != nil; {
		case wanted && listed:
			list[i] = s.endpointEntry(mem)
		case wanted:
			list = slices.Insert(list, i, s.endpointEntry(mem))
			e.ids = slices.Insert(e.ids, i, id)
		case listed:
			list = slices.Delete(list, i, i+1)
			e.ids = slices.Delete(e.ids, i, i+1)
		}
	}
	e.list, e.outdated = list, nil
	return list
}

func (s *streamsGroup) endpointEntry(mem *streamsMember) (entry endpointPartitions) {
	entry.UserEndpoint = kmsg.Endpoint{Host: mem.metadata.Endpoint.Host, Port: mem.metadata.Endpoint.Port}
	active, standby, warmup := taskLists(mem.Assigned)
	entry.ActivePartitions = s.topology.partitionsReadBy(active)
	replicas := grouplog.TasksFromLists(append(standby, warmup...)).List(grouplog.Active)
	for _, topic := range s.topology.partitionsReadBy(replicas) {
		entry.StandbyPartitions = append(entry.StandbyPartitions, standbyPartitions(topic))
	}
	return entry
}

// partitionsReadBy lists the input partitions of tasks. An input may have fewer partitions than its
// subtopology has tasks.
func (t *streamsTopology) partitionsReadBy(tasks []kmsg.TaskIDs) (topics []activePartitions) {
	for _, ids := range tasks {
		sub := t.configured.Subtopology(ids.SubtopologyID)
		if sub == nil {
			continue // a source topic is gone, and the tasks are about to be revoked
		}
		for _, name := range inputTopics(sub.Sources, sub.RepartitionSources) {
			if n, _ := slices.BinarySearch(ids.Partitions, partitionsOf(t.image, name)); n > 0 {
				topics = append(topics, activePartitions{Topic: name, Partitions: ids.Partitions[:n]})
			}
		}
	}
	return topics
}
