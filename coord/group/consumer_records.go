package group

import (
	"errors"
	"maps"
	"slices"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
)

func consumerKey(kind grouplog.Kind, group, item string) []byte {
	return grouplog.Key{Kind: kind, Group: group, Item: item}.Encode()
}

func consumerTombstone(kind grouplog.Kind, group, item string) coord.Record {
	return coord.Record{Key: consumerKey(kind, group, item)}
}

func consumerEpochRecord(group string, epoch int32, hash int64) coord.Record {
	v := grouplog.ConsumerGroup{Epoch: epoch, MetadataHash: hash}
	return coord.Record{Key: consumerKey(grouplog.KindConsumerGroup, group, ""), Value: v.Append(nil)}
}

func consumerMemberRecord(group, id string, said *grouplog.ConsumerMember) coord.Record {
	return coord.Record{Key: consumerKey(grouplog.KindConsumerMember, group, id), Value: said.Append(nil)}
}

func consumerPlanRecord(group string, epoch int32, wallMs int64) coord.Record {
	v := grouplog.Target{Epoch: epoch, TimestampMs: wallMs}
	return coord.Record{Key: consumerKey(grouplog.KindConsumerTarget, group, ""), Value: v.Append(nil)}
}

func consumerTargetRecord(group, id string, target assignor.Partitions) coord.Record {
	return coord.Record{Key: consumerKey(grouplog.KindConsumerTargetMember, group, id), Value: targetValue(target)}
}

func targetValue(target assignor.Partitions) []byte {
	topics := make([]grouplog.TopicPartitions, 0, len(target))
	for _, topic := range target.Sorted() {
		topics = append(topics, grouplog.TopicPartitions{TopicID: topic, Partitions: target[topic]})
	}
	return grouplog.AppendTargetMember(nil, topics)
}

func consumerCurrentRecord(group, id string, now *current) coord.Record {
	v := grouplog.ConsumerCurrent{
		Epoch: now.epoch, PreviousEpoch: now.previousEpoch, State: int8(now.state),
		Assigned: topicPartitions(now.assigned), Revoking: topicPartitions(now.revoking),
	}
	return coord.Record{Key: consumerKey(grouplog.KindConsumerCurrent, group, id), Value: v.Append(nil)}
}

func consumerRegexRecord(group, regex string, topics []string, version, wallMs int64) coord.Record {
	v := grouplog.ConsumerRegex{Topics: topics, Version: version, TimestampMs: wallMs}
	return coord.Record{Key: consumerKey(grouplog.KindConsumerRegex, group, regex), Value: v.Append(nil)}
}

func topicPartitions(o ownedPartitions) []grouplog.TopicPartitions {
	topics := make([]grouplog.TopicPartitions, 0, len(o))
	for _, topic := range o.sorted() {
		one := grouplog.TopicPartitions{TopicID: topic, Partitions: slices.Sorted(maps.Keys(o[topic]))}
		one.Epochs = make([]int32, 0, len(one.Partitions))
		for _, p := range one.Partitions {
			one.Epochs = append(one.Epochs, o[topic][p])
		}
		topics = append(topics, one)
	}
	return topics
}

// ownedFrom reads a list of the log. Kafka before 4.4 has no epochs there; the
// member's own epoch is the newest at which they can have been given.
func ownedFrom(topics []grouplog.TopicPartitions, memberEpoch int32) ownedPartitions {
	o := make(ownedPartitions, len(topics))
	for i := range topics {
		t := &topics[i]
		if len(t.Partitions) == 0 {
			continue
		}
		partitions := o[t.TopicID]
		if partitions == nil {
			partitions = make(map[int32]int32, len(t.Partitions))
			o[t.TopicID] = partitions
		}
		for j, p := range t.Partitions {
			partitions[p] = memberEpoch
			if t.Epochs != nil {
				partitions[p] = t.Epochs[j]
			}
		}
	}
	return o
}

// memberTombstones forget one member.
func memberTombstones(group, id string) []coord.Record {
	return []coord.Record{
		consumerTombstone(grouplog.KindConsumerCurrent, group, id),
		consumerTombstone(grouplog.KindConsumerTargetMember, group, id),
		consumerTombstone(grouplog.KindConsumerMember, group, id),
	}
}

// tombstones forget the whole group, its own record last.
func (c *consumerGroup) tombstones() []coord.Record {
	var records []coord.Record
	for _, mem := range c.ordered() {
		records = append(records, memberTombstones(c.id, mem.id)...)
	}
	for _, regex := range slices.Sorted(maps.Keys(c.regexes)) {
		records = append(records, consumerTombstone(grouplog.KindConsumerRegex, c.id, regex))
	}
	if c.partitionMetadata {
		records = append(records, consumerTombstone(grouplog.KindConsumerPartitionMetadata, c.id, ""))
	}
	return append(records, consumerTombstone(grouplog.KindConsumerTarget, c.id, ""), consumerTombstone(grouplog.KindConsumerGroup, c.id, ""))
}

func (m *Machine) decodeConsumer(key grouplog.Key, value []byte) (func(*consumerGroup), error) {
	id := key.Item
	switch key.Kind {
	case grouplog.KindConsumerGroup:
		v, err := grouplog.ReadConsumerGroup(value)
		return func(c *consumerGroup) { c.epoch, c.metadataHash = v.Epoch, v.MetadataHash }, err
	case grouplog.KindConsumerPartitionMetadata:
		return func(c *consumerGroup) { c.partitionMetadata = true }, nil
	case grouplog.KindConsumerMember:
		v, err := grouplog.ReadConsumerMember(value)
		if err == nil && v.Classic != nil && len(v.Classic.Protocols) == 0 {
			err = errors.New("a classic member without a protocol")
		}
		return func(c *consumerGroup) { m.consumerMember(c, id).replaySaid(c, v) }, err
	case grouplog.KindConsumerTarget:
		v, err := grouplog.ReadTarget(value)
		return func(c *consumerGroup) { c.assignmentEpoch, c.assignmentMs = v.Epoch, v.TimestampMs }, err
	case grouplog.KindConsumerTargetMember:
		topics, err := grouplog.ReadTargetMember(value)
		return func(c *consumerGroup) { c.targets[id] = ownedFrom(topics, 0).plain() }, err
	case grouplog.KindConsumerCurrent:
		v, err := grouplog.ReadConsumerCurrent(value)
		return func(c *consumerGroup) { m.consumerMember(c, id).replayCurrent(c, v) }, err
	default:
		v, err := grouplog.ReadConsumerRegex(value)
		return func(c *consumerGroup) {
			slices.Sort(v.Topics)
			c.regexes[id] = &regexTopics{topics: v.Topics, version: v.Version}
		}, err
	}
}

// consumerMember returns the member, made now when there is none.
func (m *Machine) consumerMember(c *consumerGroup, id string) *consumerMember {
	mem := c.members[id]
	if mem == nil {
		mem = &consumerMember{id: id}
		mem.said.RebalanceTimeoutMs = -1
		mem.session.Fire = func(t *coord.Turn) { m.consumerSessionTimer(t, c, mem) }
		mem.revocation.Fire = func(t *coord.Turn) {
			m.fenceLate(t, c, mem, "it did not revoke its partitions or rejoin in time")
		}
		mem.sync.Fire = func(t *coord.Turn) { m.fenceLate(t, c, mem, "it did not sync in time") }
		c.members[id] = mem
	}
	return mem
}

func (mem *consumerMember) replaySaid(c *consumerGroup, said *grouplog.ConsumerMember) {
	slices.Sort(said.Topics)
	said.Topics = slices.Compact(said.Topics)
	c.names.count(mem.said.Topics, -1)
	c.names.count(said.Topics, 1)
	mem.releaseInstance(c) // it may be another one now
	mem.said = *said
	if said.InstanceID != nil {
		c.static[*said.InstanceID] = mem.id
	}
}

func (mem *consumerMember) releaseInstance(c *consumerGroup) {
	if c.static[mem.instanceID()] == mem.id {
		delete(c.static, mem.instanceID())
	}
}

func (mem *consumerMember) replayCurrent(c *consumerGroup, v *grouplog.ConsumerCurrent) {
	assigned, revoking := ownedFrom(v.Assigned, v.Epoch), ownedFrom(v.Revoking, v.Epoch)
	c.own(mem.id, []ownedPartitions{mem.assigned, mem.revoking}, []ownedPartitions{assigned, revoking})
	mem.epoch, mem.previousEpoch, mem.state = v.Epoch, v.PreviousEpoch, memberState(v.State)
	mem.assigned, mem.revoking = assigned, revoking
}

// forgetConsumer applies a tombstone.
func (m *Machine) forgetConsumer(c *consumerGroup, key grouplog.Key) {
	mem := c.members[key.Item]
	switch key.Kind {
	case grouplog.KindConsumerGroup:
		c.membership = m.newClassicGroup(c.group)
	case grouplog.KindConsumerPartitionMetadata:
		c.partitionMetadata = false
	case grouplog.KindConsumerMember:
		if mem != nil {
			c.own(mem.id, []ownedPartitions{mem.assigned, mem.revoking}, nil)
			mem.releaseInstance(c)
			c.names.count(mem.said.Topics, -1)
			delete(c.members, mem.id)
		}
	case grouplog.KindConsumerTarget:
		c.assignmentEpoch, c.assignmentMs = 0, 0
	case grouplog.KindConsumerTargetMember:
		delete(c.targets, key.Item)
	case grouplog.KindConsumerCurrent:
		if mem != nil {
			c.own(mem.id, []ownedPartitions{mem.assigned, mem.revoking}, nil)
			mem.epoch, mem.previousEpoch, mem.state, mem.assigned, mem.revoking = 0, 0, memberStable, nil, nil
		}
	case grouplog.KindConsumerRegex:
		delete(c.regexes, key.Item)
	}
}

// loaded gives the group its volatile half: a whole session
// for each member, and for those that are to give partitions up a whole rebalance
// timeout.
func (c *consumerGroup) loaded(m *Machine, t *coord.Turn) {
	// A compacted log may name a partition's old owner after its new one; the members'
	// newest records together do not.
	c.owners = map[assignor.TopicID]map[int32]string{}
	for _, mem := range c.ordered() {
		c.own(mem.id, nil, []ownedPartitions{mem.assigned, mem.revoking})
		m.touchConsumer(t, c, mem)
		if len(mem.revoking) > 0 {
			t.Schedule(&mem.revocation, t.NowMs+int64(max(mem.said.RebalanceTimeoutMs, 0)))
		}
	}
}
