package grouplog

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Kind is the int16 that a record's key begins with (Kafka's CoordinatorRecordType).
type Kind int16

// The records of a consumer group, with Kafka's names.
const (
	KindConsumerGroup             Kind = 3  // ConsumerGroupMetadata
	KindConsumerPartitionMetadata Kind = 4  // ConsumerGroupPartitionMetadata, up to Kafka 4.0
	KindConsumerMember            Kind = 5  // ConsumerGroupMemberMetadata
	KindConsumerTarget            Kind = 6  // ConsumerGroupTargetAssignmentMetadata
	KindConsumerTargetMember      Kind = 7  // ConsumerGroupTargetAssignmentMember
	KindConsumerCurrent           Kind = 8  // ConsumerGroupCurrentMemberAssignment
	KindConsumerRegex             Kind = 16 // ConsumerGroupRegularExpression
)

// The records of a share group. Its target assignment has the values of a consumer group's.
const (
	KindShareMember       Kind = 10 // ShareGroupMemberMetadata
	KindShareGroup        Kind = 11 // ShareGroupMetadata
	KindShareTarget       Kind = 12 // ShareGroupTargetAssignmentMetadata
	KindShareTargetMember Kind = 13 // ShareGroupTargetAssignmentMember
	KindShareCurrent      Kind = 14 // ShareGroupCurrentMemberAssignment
	KindSharePartitions   Kind = 15 // ShareGroupStatePartitionMetadata
)

// The records of a streams group.
const (
	KindStreamsGroup        Kind = 17
	KindStreamsMember       Kind = 19
	KindStreamsTarget       Kind = 20
	KindStreamsTargetMember Kind = 21
	KindStreamsCurrent      Kind = 22
	KindStreamsTopology     Kind = 23
)

// IsConsumer reports whether the kind is a consumer group's.
func (k Kind) IsConsumer() bool {
	return k >= KindConsumerGroup && k <= KindConsumerCurrent || k == KindConsumerRegex
}

// IsShare reports whether the kind is a share group's.
func (k Kind) IsShare() bool { return k >= KindShareMember && k <= KindSharePartitions }

// IsStreams reports whether the kind is a streams group's.
func (k Kind) IsStreams() bool {
	return k == KindStreamsGroup || k >= KindStreamsMember && k <= KindStreamsTopology
}

func (k Kind) hasItem() bool {
	switch k {
	case KindConsumerMember, KindConsumerTargetMember, KindConsumerCurrent, KindConsumerRegex,
		KindShareMember, KindShareTargetMember, KindShareCurrent,
		KindStreamsMember, KindStreamsTargetMember, KindStreamsCurrent:
		return true
	}
	return false
}

// Key is the key of any of these records.
type Key struct {
	Kind  Kind
	Group string
	// Item is the member id or the regular expression. It is empty in the records of a whole group.
	Item string
}

// Encode returns the key's bytes.
func (k Key) Encode() []byte {
	dst := kbin.AppendInt16(make([]byte, 0, 6+len(k.Group)+len(k.Item)), int16(k.Kind))
	dst = kbin.AppendString(dst, k.Group)
	if k.Kind.hasItem() {
		dst = kbin.AppendString(dst, k.Item)
	}
	return dst
}

// ReadKey decodes a key of a known kind.
func ReadKey(src []byte) (Key, error) {
	r := kbin.Reader{Src: src}
	k := Key{Kind: Kind(r.Int16())}
	if !k.Kind.IsConsumer() && !k.Kind.IsShare() && !k.Kind.IsStreams() {
		return Key{}, fmt.Errorf("unknown record kind %d", k.Kind)
	}
	k.Group = r.String()
	if k.Kind.hasItem() {
		k.Item = r.String()
	}
	if err := r.Complete(); err != nil {
		return Key{}, fmt.Errorf("key of kind %d: %w", k.Kind, err)
	}
	return k, nil
}
