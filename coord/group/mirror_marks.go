package group

import (
	"slices"

	"kaas/coord"
	"kaas/coord/offsetmark"
	"kaas/meta"
	"kaas/meta/config"
)

// keptTopicID stands in an offset whose mirrored topic was deleted. No topic has this id, so the
// offset counts for none until the mirror has found that a new copy has the same records.
var keptTopicID = [16]byte([]byte("kaas-kept-offset"))

func (o *offset) kept() bool { return o.topicID == keptTopicID }

// outlivesTopic reports whether the records that the offset counts may be copied again.
func (m *Machine) outlivesTopic(o *offset) bool {
	return m.config.Mirrors && o.mark != nil && o.mark.SourceTopicID != ""
}

// mirrorState is the topic's mirror.state. A topic that the image lacks yet may be following.
func (m *Machine) mirrorState(id meta.UUID) string {
	if image := m.image(); image != nil {
		if topic := image.TopicByID(id); topic != nil {
			return topic.Config[config.MirrorStateKey]
		}
	}
	return config.MirrorFollowing
}

// clientMark returns the mark for a client's commit, or nil if the topic is no copy.
func (m *Machine) clientMark(groupID, topic string, partition int32, id meta.UUID) *offsetmark.Mark {
	if !m.config.Mirrors {
		return nil
	}
	state := m.mirrorState(id)
	if state == config.MirrorPromoted {
		return nil
	}
	if before, _ := m.offsetOf(groupID, topic, partition); before.mark != nil && before.topicID == id {
		mark := *before.mark
		mark.Author = offsetmark.Client
		return &mark
	}
	if state == "" {
		return nil
	}
	// A copy usually has the id of its source. Otherwise the mirror's next round corrects this.
	return &offsetmark.Mark{Author: offsetmark.Client, SourceTopicID: id.String()}
}

func (m *Machine) offsetOf(groupID, topic string, partition int32) (offset, bool) {
	if g := m.groups[groupID]; g != nil {
		return g.offsets.get(topic, partition)
	}
	return offset{}, false
}

// endOffsets returns the records that delete or keep the offsets whose topic is gone.
func (m *Machine) endOffsets(g *group, topics []string, gone func(topic string, id [16]byte) bool) []coord.Record {
	var kept []coord.Record
	tombstones := g.offsetTombstones(topics, func(topic string, partition int32, o offset) bool {
		if o.kept() || !gone(topic, o.topicID) {
			return false
		}
		if !m.outlivesTopic(&o) {
			return true
		}
		o.topicID = keptTopicID
		kept = append(kept, offsetRecord(g.id, topic, partition, &o))
		return false
	})
	return append(tombstones, kept...)
}

// awaitsMirror reports whether the mirror has yet to decide if the offset of a deleted copy counts
// for the topic with this id. A consumer that was told of no offset would reset its position.
func (m *Machine) awaitsMirror(g *group, topic string, id meta.UUID, partition int32) bool {
	o, _ := g.offsets.get(topic, partition)
	return m.outlivesTopic(&o) && !sameTopic(o.topicID, id) && m.mirrorState(id) == config.MirrorFollowing
}

// unknownGroupCode is the error for a member whose group does not exist with its protocol.
// GROUP_ID_NOT_FOUND stops a client. But in a cluster that mirrors, or did, the member may have come
// over from the source while it ran, and UNKNOWN_MEMBER_ID makes it join.
func (m *Machine) unknownGroupCode(id string) int16 {
	_, classic := lookup[*classicGroup](m, id)
	if (classic || m.groups[id] == nil) && (m.config.Mirrors || m.hasMirroredTopics()) {
		return codeUnknownMemberID
	}
	return codeGroupIDNotFound
}

func (m *Machine) hasMirroredTopics() bool {
	image := m.image()
	return image != nil && slices.ContainsFunc(image.Topics(), func(t *meta.Topic) bool {
		return t.Config[config.MirrorStateKey] != ""
	})
}
