package group

import (
	"slices"

	"kaas/coord"
	"kaas/internal/clock"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions of OffsetCommit from which on it behaves differently.
const (
	commitRetentionFrom     = 2 // retention_time_ms stands in v2–v4 only (KIP-211)
	commitRetentionTo       = 4
	commitNamesUnknownGroup = 9 // GROUP_ID_NOT_FOUND instead of ILLEGAL_GENERATION (KIP-848)
)

// OffsetCommit records offsets. The handler has authorised and resolved the
// topics: every topic of the request exists, with name and id both set. All
// offsets of one request stand in one batch of the log.
func (m *Machine) OffsetCommit(t *coord.Turn, req *kmsg.OffsetCommitRequest, done func(*kmsg.OffsetCommitResponse)) {
	if code := m.admitCommit(t, req); code != 0 {
		done(CommitResponse(req, code))
		return
	}
	if t.Stalled() { // only now, because a classic member's commit renews its session
		done(CommitResponse(req, ErrorCode(coord.ErrStalled)))
		return
	}
	response := CommitResponse(req, 0)
	expireMs := noExpiry
	if req.Version >= commitRetentionFrom && req.Version <= commitRetentionTo && req.RetentionTimeMillis >= 0 {
		expireMs = clock.AddMillis(t.WallMs, req.RetentionTimeMillis)
	}
	b := commitBatch{group: req.Group, room: t.Room()}
	for i := range req.Topics {
		topic := &req.Topics[i]
		b.records = slices.Grow(b.records, min(len(topic.Partitions), t.Room()/offsetKeyBytes(req.Group, topic.Topic)))
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			o := offset{offset: p.Offset, leaderEpoch: p.LeaderEpoch, commitMs: t.WallMs, expireMs: expireMs, topicID: topic.TopicID}
			response.Topics[i].Partitions[j].ErrorCode = m.addOffset(&b, topic.Topic, p.Partition, o, p.Metadata)
		}
	}
	if b.refused != 0 {
		done(CommitResponse(req, b.refused))
		return
	}
	if len(b.records) > 0 {
		if err := t.Emit(b.withMarks()...); err != nil {
			done(CommitResponse(req, codeInvalidCommitSize))
			return
		}
		m.counts.Commits.Add(int64(len(b.records)))
	}
	replyToCommit(m, t, done, response, func(code int16) *kmsg.OffsetCommitResponse { return CommitResponse(req, code) })
}

// admitCommit says whether this member may commit now.
func (m *Machine) admitCommit(t *coord.Turn, req *kmsg.OffsetCommitRequest) int16 {
	if g := m.groups[req.Group]; g != nil {
		return g.membership.admitCommit(m, t, req)
	}
	return m.commitWithoutGroup(req.Group, req.Generation, req.Version >= commitNamesUnknownGroup)
}

func (m *Machine) commitWithoutGroup(id string, generation int32, namesUnknownGroup bool) int16 {
	switch {
	case generation < 0 && m.admitGroup(id) != nil:
		return codeGroupMaxSizeReached
	case generation < 0:
		return 0 // a consumer that assigns by hand; its first commit makes the group
	case namesUnknownGroup:
		return m.unknownGroupCode(id)
	}
	return codeIllegalGeneration
}

// commitBatch collects the offset records of one commit request.
type commitBatch struct {
	group   string
	records []coord.Record
	room    int
	marked  []markedValue

	// These are for admitOffset. refused is an error code for the whole request.
	transactional             bool
	storedBytes, pendingBytes int64
	lastTopic                 string
	refused                   int16
}

// markedValue is the value of records[index] with its mark.
type markedValue struct {
	index int
	value []byte
}

// withMarks returns the records with as many marks as fit, so that mirroring makes no commit too large.
func (b *commitBatch) withMarks() []coord.Record {
	for _, marked := range b.marked {
		record := &b.records[marked.index]
		b.room -= len(marked.value) - len(record.Value)
		if b.room < 0 {
			break
		}
		record.Value = marked.value
	}
	return b.records
}

// addOffset returns the error code for the partition.
func (m *Machine) addOffset(b *commitBatch, topic string, partition int32, o offset, metadata *string) int16 {
	if m.metadataTooLarge(metadata) {
		return codeOffsetMetadataTooLarge
	}
	if b.room >= 0 && b.refused == 0 { // beyond it the emit fails anyway, and each record repeats the group id
		o.metadata = orEmpty(metadata)
		if code := m.admitOffset(b, topic, partition, &o); code != 0 {
			return code
		}
		b.records = append(b.records, offsetRecord(b.group, topic, partition, &o))
		b.room -= b.records[len(b.records)-1].Bytes()
		o.mark = m.clientMark(b.group, topic, partition, o.topicID)
		if o.mark != nil {
			b.marked = append(b.marked, markedValue{len(b.records) - 1, offsetRecord(b.group, topic, partition, &o).Value})
		}
	}
	return 0
}

// CommitResponse answers every partition of the request with the same code.
func CommitResponse(req *kmsg.OffsetCommitRequest, code int16) *kmsg.OffsetCommitResponse {
	r := kmsg.NewPtrOffsetCommitResponse()
	r.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	for i := range req.Topics {
		from, to := &req.Topics[i], &r.Topics[i]
		to.Topic, to.TopicID = from.Topic, from.TopicID
		to.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(from.Partitions))
		for j := range from.Partitions {
			to.Partitions[j] = kmsg.OffsetCommitResponseTopicPartition{Partition: from.Partitions[j].Partition, ErrorCode: code}
		}
	}
	return r
}

// metadataTooLarge: it is answered for the partition, before anything is asked about it.
func (m *Machine) metadataTooLarge(metadata *string) bool {
	return metadata != nil && coord.JavaLength(*metadata) > int(m.config.OffsetMetadataMaxChars)
}
