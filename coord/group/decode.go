package group

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/group/consumerlog"
	"kaas/coord/group/sharelog"
	"kaas/coord/group/streamslog"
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

func recordTypeOf(kind int16) (recordType, bool) {
	offset := typeOf("OffsetCommit", readMessage[kmsg.OffsetCommitKey], readMessage[kmsg.OffsetCommitValue])
	t, known := map[int16]recordType{
		keyOffsetCommitOld: offset, keyOffsetCommit: offset,
		keyGroupMetadata: typeOf("GroupMetadata", readMessage[kmsg.GroupMetadataKey], decodeGroup),

		int16(consumerlog.KindGroup):        typeOf("ConsumerGroupMetadata", consumerlog.ReadKey, consumerlog.ReadGroup),
		int16(consumerlog.KindMember):       typeOf("ConsumerGroupMemberMetadata", consumerlog.ReadKey, consumerlog.ReadMember),
		int16(consumerlog.KindTarget):       typeOf("ConsumerGroupTargetAssignmentMetadata", consumerlog.ReadKey, consumerlog.ReadTarget),
		int16(consumerlog.KindTargetMember): typeOf("ConsumerGroupTargetAssignmentMember", consumerlog.ReadKey, consumerlog.ReadTargetMember),
		int16(consumerlog.KindCurrent):      typeOf("ConsumerGroupCurrentMemberAssignment", consumerlog.ReadKey, consumerlog.ReadCurrent),
		int16(consumerlog.KindRegex):        typeOf("ConsumerGroupRegularExpression", consumerlog.ReadKey, consumerlog.ReadRegex),

		int16(sharelog.KindMember):       typeOf("ShareGroupMemberMetadata", sharelog.ReadKey, sharelog.ReadMember),
		int16(sharelog.KindGroup):        typeOf("ShareGroupMetadata", sharelog.ReadKey, sharelog.ReadGroup),
		int16(sharelog.KindTarget):       typeOf("ShareGroupTargetAssignmentMetadata", sharelog.ReadKey, consumerlog.ReadTarget),
		int16(sharelog.KindTargetMember): typeOf("ShareGroupTargetAssignmentMember", sharelog.ReadKey, consumerlog.ReadTargetMember),
		int16(sharelog.KindCurrent):      typeOf("ShareGroupCurrentMemberAssignment", sharelog.ReadKey, sharelog.ReadCurrent),
		int16(sharelog.KindPartitions):   typeOf("ShareGroupStatePartitionMetadata", sharelog.ReadKey, sharelog.ReadTopics),

		int16(streamslog.KindGroup):        typeOf("StreamsGroupMetadata", streamslog.ReadKey, streamslog.ReadGroup),
		int16(streamslog.KindMember):       typeOf("StreamsGroupMemberMetadata", streamslog.ReadKey, streamslog.ReadMember),
		int16(streamslog.KindTarget):       typeOf("StreamsGroupTargetAssignmentMetadata", streamslog.ReadKey, consumerlog.ReadTarget),
		int16(streamslog.KindTargetMember): typeOf("StreamsGroupTargetAssignmentMember", streamslog.ReadKey, streamslog.ReadTargetMember),
		int16(streamslog.KindCurrent):      typeOf("StreamsGroupCurrentMemberAssignment", streamslog.ReadKey, streamslog.ReadCurrent),
		int16(streamslog.KindTopology):     typeOf("StreamsGroupTopology", streamslog.ReadKey, streamslog.ReadTopology),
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
