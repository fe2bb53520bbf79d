package group

import (
	"slices"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetFetch reads the committed offsets of one group. Topics nil asks for all
// of them. The handler has authorised and resolved the topics (name and id both
// set) and filters what is returned for all. A group that does not exist has no
// offsets, which is no error.
func (m *Machine) OffsetFetch(t *coord.Turn, req *kmsg.OffsetFetchRequestGroup, requireStable bool, done func(*kmsg.OffsetFetchResponseGroup)) {
	r := kmsg.NewOffsetFetchResponseGroup()
	r.Group = req.Group
	g := m.groups[req.Group]
	if g == nil {
		g = &group{} // no offsets
	} else if r.ErrorCode = g.membership.checkFetch(req.MemberID, req.MemberEpoch); r.ErrorCode != 0 {
		done(&r)
		return
	}
	if req.Topics == nil {
		r.Topics = g.fetchAll(requireStable)
	}
	for i := range req.Topics {
		asked := &req.Topics[i]
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: asked.Topic, TopicID: asked.TopicID}
		topic.Partitions = slices.Grow(topic.Partitions, len(asked.Partitions))
		stored := g.offsets.topics[asked.Topic]
		for _, partition := range asked.Partitions {
			o := stored.find(partition)
			if o != nil && (o.kept() || !sameTopic(o.topicID, asked.TopicID)) {
				o = nil // of an earlier topic with this name
			}
			p := g.fetchOne(asked.Topic, partition, o, requireStable)
			if m.awaitsMirror(g, asked.Topic, asked.TopicID, partition) {
				p.ErrorCode = codeUnstableOffset
				if !requireStable { // such a client may not know that code
					r.ErrorCode = ErrorCode(coord.ErrLoading)
				}
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	}
	reply(t, done, &r, func(code int16) *kmsg.OffsetFetchResponseGroup {
		failed := kmsg.NewOffsetFetchResponseGroup()
		failed.Group, failed.ErrorCode = req.Group, code
		return &failed
	})
}

// fetchAll lists the group's offsets in all topics.
func (g *group) fetchAll(requireStable bool) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	for _, name := range g.offsets.topicNames() {
		stored := g.offsets.topics[name].sorted()
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: name}
		topic.Partitions = slices.Grow(topic.Partitions, len(stored))
		for i := range stored {
			if o := &stored[i]; !o.kept() {
				topic.TopicID = o.topicID
				topic.Partitions = append(topic.Partitions, g.fetchOne(name, o.partition, o, requireStable))
			}
		}
		if len(topic.Partitions) > 0 {
			topics = append(topics, topic)
		}
	}
	return topics
}

// noMetadata is shared by the responses, and never changed. Most offsets have no metadata.
var noMetadata = new("")

// fetchOne is the answer for one partition. o is nil if it has no offset.
func (g *group) fetchOne(topic string, partition int32, o *offset, requireStable bool) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = partition, noOffset, noLeaderEpoch, noMetadata
	if requireStable && g.offsets.hasPending(topic, partition) {
		p.ErrorCode = codeUnstableOffset
		return p
	}
	if o != nil {
		p.Offset, p.LeaderEpoch = o.offset, o.leaderEpoch
		if o.metadata != "" {
			p.Metadata = new(o.metadata)
		}
	}
	return p
}

// sameTopic compares ids where both are known.
func sameTopic(a, b [16]byte) bool { return a == b || a == [16]byte{} || b == [16]byte{} }
