package group

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/group/grouplog"
)

// recordType is a type of record in __consumer_offsets, with Kafka's name.
type recordType struct {
	name       string
	key, value func([]byte) (any, error)
}

func typeOf[K, V any](name string, key func([]byte) (K, error), value func([]byte) (V, error)) recordType {
	return recordType{name, func(src []byte) (any, error) { return key(src) }, func(src []byte) (any, error) { return value(src) }}
}

func readMessage[M any, P interface {
	*M
	ReadFrom([]byte) error
}](src []byte) (P, error) {
	message := P(new(M))
	return message, message.ReadFrom(src)
}

// readMemberKey reads a key of a share or streams group, whose item is always a member.
func readMemberKey(src []byte) (any, error) {
	key, err := grouplog.ReadKey(src)
	return struct{ Group, Member string }{key.Group, key.Item}, err
}

func recordTypeOf(kind int16) (recordType, bool) {
	offset := typeOf("OffsetCommit", readMessage[kmsg.OffsetCommitKey], readMessage[kmsg.OffsetCommitValue])
	t, known := map[int16]recordType{
		keyOffsetCommitOld: offset, keyOffsetCommit: offset,
		keyGroupMetadata: typeOf("GroupMetadata", readMessage[kmsg.GroupMetadataKey], decodeGroup),

		int16(grouplog.KindConsumerGroup):        typeOf("ConsumerGroupMetadata", grouplog.ReadKey, grouplog.ReadConsumerGroup),
		int16(grouplog.KindConsumerMember):       typeOf("ConsumerGroupMemberMetadata", grouplog.ReadKey, grouplog.ReadConsumerMember),
		int16(grouplog.KindConsumerTarget):       typeOf("ConsumerGroupTargetAssignmentMetadata", grouplog.ReadKey, grouplog.ReadTarget),
		int16(grouplog.KindConsumerTargetMember): typeOf("ConsumerGroupTargetAssignmentMember", grouplog.ReadKey, grouplog.ReadTargetMember),
		int16(grouplog.KindConsumerCurrent):      typeOf("ConsumerGroupCurrentMemberAssignment", grouplog.ReadKey, grouplog.ReadConsumerCurrent),
		int16(grouplog.KindConsumerRegex):        typeOf("ConsumerGroupRegularExpression", grouplog.ReadKey, grouplog.ReadConsumerRegex),

		int16(grouplog.KindShareMember):       typeOf("ShareGroupMemberMetadata", readMemberKey, grouplog.ReadShareMember),
		int16(grouplog.KindShareGroup):        typeOf("ShareGroupMetadata", readMemberKey, grouplog.ReadShareGroup),
		int16(grouplog.KindShareTarget):       typeOf("ShareGroupTargetAssignmentMetadata", readMemberKey, grouplog.ReadTarget),
		int16(grouplog.KindShareTargetMember): typeOf("ShareGroupTargetAssignmentMember", readMemberKey, grouplog.ReadTargetMember),
		int16(grouplog.KindShareCurrent):      typeOf("ShareGroupCurrentMemberAssignment", readMemberKey, grouplog.ReadShareCurrent),
		int16(grouplog.KindSharePartitions):   typeOf("ShareGroupStatePartitionMetadata", readMemberKey, grouplog.ReadShareTopics),

		int16(grouplog.KindStreamsGroup):        typeOf("StreamsGroupMetadata", readMemberKey, grouplog.ReadStreamsGroup),
		int16(grouplog.KindStreamsMember):       typeOf("StreamsGroupMemberMetadata", readMemberKey, grouplog.ReadStreamsMember),
		int16(grouplog.KindStreamsTarget):       typeOf("StreamsGroupTargetAssignmentMetadata", readMemberKey, grouplog.ReadTarget),
		int16(grouplog.KindStreamsTargetMember): typeOf("StreamsGroupTargetAssignmentMember", readMemberKey, grouplog.ReadTargetTasks),
		int16(grouplog.KindStreamsCurrent):      typeOf("StreamsGroupCurrentMemberAssignment", readMemberKey, grouplog.ReadStreamsCurrent),
		int16(grouplog.KindStreamsTopology):     typeOf("StreamsGroupTopology", readMemberKey, grouplog.ReadTopology),
	}[kind]
	return t, known
}

// DecodeRecord reads a record of __consumer_offsets for people. It returns the name of its type and the
// structs of its key and value, which may change between releases. A tombstone's value is nil.
func DecodeRecord(rawKey, rawValue []byte) (name string, key, value any, err error) {
	r := kbin.Reader{Src: rawKey}
	kind := r.Int16()
	if !r.Ok() {
		return "", nil, nil, errors.New("the key has no record type")
	}
	t, known := recordTypeOf(kind)
	if !known {
		return "", nil, nil, fmt.Errorf("the record type %d is unknown", kind)
	}
	if key, err = t.key(rawKey); err == nil && rawValue != nil {
		value, err = t.value(rawValue)
	}
	return t.name, key, value, err
}
