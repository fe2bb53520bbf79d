package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/coord/offsetmark"
	"kaas/internal/crc32c"
)

// revision is never 0. It depends only on what is stored, so it survives a load.
func (o *offset) revision() uint32 {
	return crc32c.Sum(offsetRecord("", "", 0, o).Value) | 1
}

// hadMembers does not count the mirror's one join and leave, which make a consumer group.
func (g *group) hadMembers() bool {
	switch typed := g.membership.(type) {
	case *classicGroup:
		return typed.protocolType != ""
	case *consumerGroup:
		return typed.epoch > newConsumerEpoch+2
	}
	return true
}

// FetchForMirror is OffsetFetch of all topics for the mirror. It includes the marks, and the offsets
// of deleted copies. currentID returns the id that a name has now, or zero.
func (m *Machine) FetchForMirror(t *coord.Turn, id string, currentID func(topic string) [16]byte, done func(*kmsg.OffsetFetchResponseGroup)) {
	r := &kmsg.OffsetFetchResponseGroup{Group: id}
	g := m.groups[id]
	offsetmark.Field{HadMembers: g != nil && g.hadMembers()}.AddTo(&r.UnknownTags)
	if g == nil {
		g = &group{}
	}
	for name, partitions := range g.offsets.topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: name}
		topicID := currentID(name)
		for _, o := range partitions.all() {
			field := offsetmark.Field{Revision: o.revision(), Kept: o.kept() || !sameTopic(o.topicID, topicID)}
			if o.mark != nil {
				field.Mark = *o.mark
			}
			p := kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: o.partition, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: new(o.metadata),
			}
			field.AddTo(&p.UnknownTags)
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	}
	reply(t, done, r, func(code int16) *kmsg.OffsetFetchResponseGroup {
		return &kmsg.OffsetFetchResponseGroup{Group: id, ErrorCode: code}
	})
}

// CommitForMirror is OffsetCommit for the mirror. Each partition has its own action and result.
// UNKNOWN_MEMBER_ID says that the group has members, and UNSTABLE_OFFSET_COMMIT that the offset
// has changed since the mirror read it.
func (m *Machine) CommitForMirror(t *coord.Turn, req *kmsg.OffsetCommitRequest, done func(*kmsg.OffsetCommitResponse)) {
	refusal := m.admitCommit(t, req)
	response := CommitResponse(req, 0)
	for i := range req.Topics {
		topic := &req.Topics[i]
		for j := range topic.Partitions {
			record, code := m.mirrorRecord(t, req.Group, topic, &topic.Partitions[j], refusal)
			if record.Key != nil && t.Emit(record) != nil {
				code = codeInvalidCommitSize
			}
			response.Topics[i].Partitions[j].ErrorCode = code
		}
	}
	if g := m.groups[req.Group]; g != nil {
		m.dropIfVoid(t, g)
	}
	reply(t, done, response, func(code int16) *kmsg.OffsetCommitResponse { return CommitResponse(req, code) })
}

// mirrorRecord returns a record without a key if there is nothing to write. refusal is the error
// that an admin client's commit would get.
func (m *Machine) mirrorRecord(t *coord.Turn, groupID string, topic *kmsg.OffsetCommitRequestTopic,
	p *kmsg.OffsetCommitRequestTopicPartition, refusal int16,
) (coord.Record, int16) {
	before, exists := m.offsetOf(groupID, topic.Topic, p.Partition)
	kept := exists && !sameTopic(before.topicID, topic.TopicID)
	// A record now would win over the offset of an open transaction.
	pending := m.groups[groupID] != nil && m.groups[groupID].offsets.hasPending(topic.Topic, p.Partition)
	var revision uint32
	if exists {
		revision = before.revision()
	}
	field, marked := offsetmark.Read(&p.UnknownTags)
	switch {
	case field.Action == offsetmark.Describe && (!exists || kept || pending):
		return coord.Record{}, 0
	case field.Action == offsetmark.Describe:
		field.Author = offsetmark.Unknown
		if before.mark != nil {
			field.Author = before.mark.Author
		}
		before.mark, before.topicID = new(field.Mark), topic.TopicID
		return offsetRecord(groupID, topic.Topic, p.Partition, &before), 0
	case refusal != 0 && !kept:
		return coord.Record{}, refusal
	// The controller of an earlier release sends no marks, and does not see kept offsets.
	case pending, marked && field.Revision != revision, !marked && kept && m.outlivesTopic(&before):
		return coord.Record{}, codeUnstableOffset
	case field.Action == offsetmark.Delete:
		return offsetTombstone(groupID, topic.Topic, p.Partition), 0
	case m.metadataTooLarge(p.Metadata):
		return coord.Record{}, codeOffsetMetadataTooLarge
	}
	o := offset{
		offset: p.Offset, leaderEpoch: p.LeaderEpoch, metadata: orEmpty(p.Metadata),
		commitMs: t.WallMs, expireMs: noExpiry, topicID: topic.TopicID,
	}
	if marked {
		o.mark = new(field.Mark)
	}
	if code := m.admitOffset(&commitBatch{group: groupID}, topic.Topic, p.Partition, &o); code != 0 {
		return coord.Record{}, code
	}
	m.counts.Commits.Add(1)
	return offsetRecord(groupID, topic.Topic, p.Partition, &o), 0
}
