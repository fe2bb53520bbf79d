package group

import (
	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
	"kaas/coord/group/topology"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Estimates of the heap, with map entries and timers and without strings.
// TestEstimatesMatchTheHeap compares them with the real one.
const (
	groupBytes = 880
	// epochsBytes is what a group with server-side assignment has more than a classic one.
	epochsBytes = 500
	// memberMapsBytes is for the first entries of a group's maps, which have room for eight.
	memberMapsBytes = 600
	memberBytes     = 520
	pendingBytes    = 160
	protocolBytes   = 80
	nameBytes       = 16 // in a list
	mapKeyBytes     = 48 // a name in a map

	offsetBytes      = 116
	offsetTopicBytes = 260
	offsetMapBytes   = 256
	markBytes        = 48
	transactionBytes = 300 // the maps for one producer's pending offsets
	// usualTextBytes is the length up to which a group id or an offset's metadata is nothing special.
	usualTextBytes = 128

	// These cover the target, the current assignment and the index of owners.
	assignmentBytes        = 640
	ownedTopicBytes        = 500
	ownedPartitionBytes    = 76
	taskBytes              = 190
	listedTopicBytes       = 180
	listedPartitionBytes   = 10
	stateCallBytes         = 512 // while the share coordinator is being called
	subtopologyBytes       = 420
	topologyTopicBytes     = 200
	streamsTaskOffsetEntry = 48
)

// footprint is what each group type keeps of its size, so that no request has to walk its members.
type footprint struct {
	// storedBytes stay when the group is empty.
	storedBytes, membersBytes int64
	// The current assignments follow the targets, so only the larger of the two counts. Once a target
	// is admitted, the members therefore reach it without asking for more.
	targetBytes, currentBytes int64
}

func (f *footprint) measured() *footprint { return f }

func (f *footprint) replace(before, after footprint) {
	f.storedBytes += after.storedBytes - before.storedBytes
	f.membersBytes += after.membersBytes - before.membersBytes
	f.targetBytes += after.targetBytes - before.targetBytes
	f.currentBytes += after.currentBytes - before.currentBytes
}

func textBytes(texts ...string) (bytes int64) {
	for _, text := range texts {
		bytes += coord.TextBytes(len(text))
	}
	return bytes
}

func namesBytes(names []string) int64 { return int64(len(names))*nameBytes + textBytes(names...) }

func (o *offset) bytes() int64 {
	bytes := offsetBytes + textBytes(o.metadata)
	if o.mark != nil {
		bytes += markBytes + textBytes(o.mark.SourceTopicID, o.mark.Batch)
	}
	return bytes
}

func protocolsBytes(protocols []grouplog.Protocol) (bytes int64) {
	for _, p := range protocols {
		bytes += protocolBytes + textBytes(p.Name) + coord.TextBytes(len(p.Metadata))
	}
	return bytes
}

// joinedBytes is the size of the member without its assignment.
func (m *member) joinedBytes() int64 {
	return memberBytes + textBytes(m.id, m.instanceID, m.client.ID, m.client.Host) +
		protocolsBytes(m.protocols)
}

// joinBytes is member.joinedBytes after the request.
func joinBytes(memberID string, client Client, req *kmsg.JoinGroupRequest) int64 {
	bytes := memberBytes + textBytes(memberID, orEmpty(req.InstanceID), client.ID, client.Host)
	for _, p := range req.Protocols {
		bytes += protocolBytes + textBytes(p.Name) + coord.TextBytes(len(p.Metadata))
	}
	return bytes
}

// weigh must follow each change of a member's protocols or assignment.
func (g *classicGroup) weigh(mem *member) {
	var bytes int64
	if g.members[mem.id] == mem {
		bytes = mem.joinedBytes() + coord.TextBytes(len(mem.assignment))
	}
	g.membersBytes += bytes - mem.countedBytes
	mem.countedBytes = bytes
	g.recount()
}

func (p *pendingMember) bytes() int64 { return pendingBytes + textBytes(p.id) }

func consumerBytes(id string, said *grouplog.ConsumerMember) int64 {
	bytes := memberBytes + namesBytes(said.Topics) + textBytes(id, id, said.ClientID, said.ClientHost,
		orEmpty(said.InstanceID), orEmpty(said.RackID), orEmpty(said.Regex))
	if said.Classic != nil {
		bytes += protocolsBytes(said.Classic.Protocols)
	}
	return bytes
}

// growthBytes is the size of the entries that a subscription to the topics would add.
func (s subscriptions) growthBytes(topics []string) (bytes int64) {
	for _, name := range topics {
		if s[name] == 0 {
			bytes += mapKeyBytes
		}
	}
	return bytes
}

func regexBytes(regex string, topics []string) int64 {
	return listedTopicBytes + textBytes(regex) + namesBytes(topics)
}

func (r *regexTopics) bytes(regex string) int64 {
	if r == nil {
		return 0
	}
	return regexBytes(regex, r.topics)
}

func ownedBytes[P []int32 | map[int32]int32](topics map[assignor.TopicID]P) int64 {
	if len(topics) == 0 {
		return 0
	}
	bytes := int64(assignmentBytes)
	for _, partitions := range topics {
		bytes += ownedTopicBytes + int64(len(partitions))*ownedPartitionBytes
	}
	return bytes
}

// part measures what a record with this key can change.
func (c *consumerGroup) part(key grouplog.Key) footprint {
	f := footprint{
		membersBytes: int64(len(c.names))*mapKeyBytes + c.regexes[key.Item].bytes(key.Item),
		targetBytes:  ownedBytes(c.targets[key.Item]),
	}
	if mem := c.members[key.Item]; mem != nil {
		f.membersBytes += consumerBytes(mem.id, &mem.said)
		f.currentBytes = ownedBytes(mem.assigned) + ownedBytes(mem.revoking)
	}
	return f
}

func shareMemberBytes(id string, said *grouplog.ShareMember) int64 {
	return memberBytes + namesBytes(said.Topics) +
		textBytes(id, said.ClientID, said.ClientHost, orEmpty(said.RackID))
}

func listedBytes(topics assignor.Partitions) int64 {
	if len(topics) == 0 {
		return 0
	}
	return assignmentBytes + int64(len(topics)*listedTopicBytes+topics.Count()*listedPartitionBytes)
}

// part measures what a record with this key can change.
func (s *shareGroup) part(key grouplog.Key) footprint {
	f := footprint{
		membersBytes: int64(len(s.names)) * mapKeyBytes,
		targetBytes:  listedBytes(s.targets[key.Item]),
	}
	if mem := s.members[key.Item]; mem != nil {
		f.membersBytes += shareMemberBytes(mem.id, &mem.ShareMember)
		f.currentBytes = listedBytes(mem.Assigned)
	}
	if key.Kind == grouplog.KindSharePartitions && len(s.topics) > 0 {
		f.storedBytes = assignmentBytes
		for _, topic := range s.topics {
			partitions := int64(len(topic.Initializing) + len(topic.Initialized))
			f.storedBytes += listedTopicBytes + textBytes(topic.Name) + partitions*listedPartitionBytes
		}
	}
	return f
}

func streamsMemberBytes(id string, v *grouplog.StreamsMember) int64 {
	bytes := memberBytes +
		textBytes(id, id, v.ClientID, v.ClientHost, v.ProcessID, orEmpty(v.InstanceID), orEmpty(v.RackID))
	if v.Endpoint != nil {
		bytes += listedTopicBytes + textBytes(v.Endpoint.Host)
	}
	for _, tag := range v.Tags {
		bytes += 2*nameBytes + textBytes(tag.Key, tag.Value)
	}
	return bytes
}

func tasksBytes(tasks grouplog.Tasks) int64 { return int64(len(tasks)) * taskBytes }

func taskOffsetsBytes(offsets []kmsg.TaskOffset) (bytes int64) {
	for i := range offsets {
		bytes += streamsTaskOffsetEntry + textBytes(offsets[i].SubtopologyID)
	}
	return bytes
}

// topologyBytes includes what streamsTopology derives from it.
func topologyBytes(t *topology.Topology) int64 {
	bytes := int64(assignmentBytes)
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		bytes += subtopologyBytes + textBytes(sub.SubtopologyID)
		for _, names := range [][]string{sub.SourceTopics, sub.RepartitionSinkTopics} {
			bytes += int64(len(names))*2*mapKeyBytes + namesBytes(names)
		}
		for _, topics := range [][]kmsg.TopicInfo{sub.RepartitionSourceTopics, sub.StateChangelogTopics} {
			for _, topic := range topics {
				bytes += topologyTopicBytes + textBytes(topic.Topic)
				for _, config := range topic.Configs {
					bytes += mapKeyBytes + textBytes(config.Key, config.Value)
				}
			}
		}
		for _, group := range sub.CopartitionGroups {
			bytes += topologyTopicBytes + 2*int64(len(group.SourceTopics)+len(group.RepartitionSourceTopics))
		}
	}
	return bytes
}

// part measures what a record with this key can change.
func (s *streamsGroup) part(key grouplog.Key) footprint {
	f := footprint{targetBytes: tasksBytes(s.targets[key.Item])}
	if mem := s.members[key.Item]; mem != nil {
		f.membersBytes = streamsMemberBytes(mem.id, &mem.metadata) +
			taskOffsetsBytes(mem.offsets) + taskOffsetsBytes(mem.endOffsets)
		f.currentBytes = tasksBytes(mem.Assigned) + tasksBytes(mem.Revoking)
	}
	if key.Kind == grouplog.KindStreamsTopology && s.topology != nil {
		f.storedBytes = topologyBytes(s.topology.Topology)
	}
	return f
}
