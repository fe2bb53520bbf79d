package group

import (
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
	// list is shared by responses. It is nil after one of its members has changed, and holds for the topics of hash.
	list []endpointPartitions
	hash int64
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
	if e.list != nil && e.hash == s.topology.hash {
		return e.list
	}
	var members []*streamsMember
	for _, mem := range s.members {
		if mem.metadata.Endpoint != nil {
			members = append(members, mem)
		}
	}
	slices.SortFunc(members, byStreamsMemberID)
	e.list, e.hash = make([]endpointPartitions, len(members)), s.topology.hash
	for i, mem := range members {
		entry := &e.list[i]
		entry.UserEndpoint = kmsg.Endpoint{Host: mem.metadata.Endpoint.Host, Port: mem.metadata.Endpoint.Port}
		active, standby, warmup := taskLists(mem.Assigned)
		entry.ActivePartitions = s.topology.partitionsReadBy(active)
		for _, topic := range s.topology.partitionsReadBy(grouplog.TasksFromLists(append(standby, warmup...)).List(grouplog.Active)) {
			entry.StandbyPartitions = append(entry.StandbyPartitions, standbyPartitions(topic))
		}
	}
	return e.list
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
