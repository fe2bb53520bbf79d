package grouplog

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// ConsumerGroup is ConsumerGroupMetadataValue.
type ConsumerGroup struct {
	Epoch int32
	// MetadataHash stands for the topics that the group subscribes to, with their ids
	// and partition counts; another hash means that the target assignment is old. 0 is unknown.
	MetadataHash int64
}

// ConsumerMember is ConsumerGroupMemberMetadataValue.
type ConsumerMember struct {
	InstanceID         *string
	RackID             *string
	ClientID           string
	ClientHost         string
	Topics             []string
	Regex              *string
	RebalanceTimeoutMs int32
	Assignor           *string
	// Classic is set for a member that speaks the classic protocol.
	Classic *ClassicJoin
}

// Equal says whether both are the same record.
func (m *ConsumerMember) Equal(o *ConsumerMember) bool {
	return m.ClientID == o.ClientID && m.ClientHost == o.ClientHost && m.RebalanceTimeoutMs == o.RebalanceTimeoutMs &&
		samePointee(m.InstanceID, o.InstanceID) && samePointee(m.RackID, o.RackID) && samePointee(m.Assignor, o.Assignor) && samePointee(m.Regex, o.Regex) &&
		slices.Equal(m.Topics, o.Topics) && m.Classic.equal(o.Classic)
}

func (c *ClassicJoin) equal(o *ClassicJoin) bool {
	if c == nil || o == nil {
		return c == o
	}
	return c.SessionTimeoutMs == o.SessionTimeoutMs && slices.EqualFunc(c.Protocols, o.Protocols, func(x, y Protocol) bool {
		return x.Name == y.Name && bytes.Equal(x.Metadata, y.Metadata)
	})
}

// ClassicJoin is what a member of the classic protocol sent in JoinGroup.
type ClassicJoin struct {
	SessionTimeoutMs int32
	Protocols        []Protocol
}

// Protocol is an assignor of the client's with its subscription.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Target is ConsumerGroupTargetAssignmentMetadataValue. Share and streams groups use it too.
type Target struct {
	Epoch int32
	// TimestampMs is when the target assignment was computed (KIP-1263), or 0.
	TimestampMs int64
}

// TopicPartitions are partitions of one topic. Epochs is as long as Partitions, or nil.
type TopicPartitions struct {
	TopicID    [16]byte
	Partitions []int32
	// Epochs at which the member was given each partition (KIP-1251); only in ConsumerCurrent.
	Epochs []int32
}

// ConsumerCurrent is ConsumerGroupCurrentMemberAssignmentValue.
type ConsumerCurrent struct {
	Epoch         int32
	PreviousEpoch int32
	State         int8
	Assigned      []TopicPartitions
	Revoking      []TopicPartitions
}

// ConsumerRegex is ConsumerGroupRegularExpressionValue.
type ConsumerRegex struct {
	Topics []string
	// Version of the metadata that it was resolved with.
	Version     int64
	TimestampMs int64
}

// Append encodes the value.
func (v *ConsumerGroup) Append(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, valueVersion)
	dst = kbin.AppendInt32(dst, v.Epoch)
	return appendInt64Tag(dst, v.MetadataHash)
}

// ReadConsumerGroup decodes a ConsumerGroup.
func ReadConsumerGroup(src []byte) (*ConsumerGroup, error) {
	d := newDecoder(src)
	v := &ConsumerGroup{Epoch: d.Int32()}
	d.Tags(func(tag uint32, r *decoder) {
		if tag == 0 {
			v.MetadataHash = r.Int64()
		}
	})
	return v, d.End("consumer group metadata")
}

// Append encodes the value.
func (v *ConsumerMember) Append(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, valueVersion)
	dst = kbin.AppendCompactNullableString(dst, v.InstanceID)
	dst = kbin.AppendCompactNullableString(dst, v.RackID)
	dst = kbin.AppendCompactString(dst, v.ClientID)
	dst = kbin.AppendCompactString(dst, v.ClientHost)
	dst = appendStrings(dst, v.Topics)
	dst = kbin.AppendCompactNullableString(dst, v.Regex)
	dst = kbin.AppendInt32(dst, v.RebalanceTimeoutMs)
	dst = kbin.AppendCompactNullableString(dst, v.Assignor)
	if v.Classic == nil {
		return append(dst, 0)
	}
	return appendTag(dst, v.Classic.append(nil))
}

// append encodes the struct as a nullable one: a byte that says that it is there.
func (c *ClassicJoin) append(dst []byte) []byte {
	dst = kbin.AppendInt8(dst, 1)
	dst = kbin.AppendInt32(dst, c.SessionTimeoutMs)
	dst = kbin.AppendCompactArrayLen(dst, len(c.Protocols))
	for i := range c.Protocols {
		dst = kbin.AppendCompactString(dst, c.Protocols[i].Name)
		dst = kbin.AppendCompactBytes(dst, c.Protocols[i].Metadata)
		dst = append(dst, 0)
	}
	return append(dst, 0)
}

// ReadConsumerMember decodes a ConsumerMember.
func ReadConsumerMember(src []byte) (*ConsumerMember, error) {
	d := newDecoder(src)
	v := &ConsumerMember{InstanceID: d.CompactNullableString(), RackID: d.CompactNullableString(), ClientID: d.CompactString(), ClientHost: d.CompactString()}
	v.Topics = d.Strings()
	v.Regex = d.CompactNullableString()
	v.RebalanceTimeoutMs = d.Int32()
	v.Assignor = d.CompactNullableString()
	d.Tags(func(tag uint32, r *decoder) {
		if tag == 0 {
			v.Classic = readClassic(r)
		}
	})
	return v, d.End("consumer member metadata")
}

func readClassic(d *decoder) *ClassicJoin {
	if d.Int8() < 0 {
		return nil
	}
	c := &ClassicJoin{SessionTimeoutMs: d.Int32()}
	for range d.Length(3) {
		p := Protocol{Name: d.CompactString()}
		p.Metadata = append([]byte{}, d.CompactBytes()...)
		d.Tags(nil)
		c.Protocols = append(c.Protocols, p)
	}
	d.Tags(nil)
	return c
}

// Append encodes the value.
func (v *Target) Append(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, valueVersion)
	dst = kbin.AppendInt32(dst, v.Epoch)
	return appendInt64Tag(dst, v.TimestampMs)
}

// ReadTarget decodes a Target.
func ReadTarget(src []byte) (*Target, error) {
	d := newDecoder(src)
	v := &Target{Epoch: d.Int32()}
	d.Tags(func(tag uint32, r *decoder) {
		if tag == 0 {
			v.TimestampMs = r.Int64()
		}
	})
	return v, d.End("consumer target assignment")
}

// AppendTargetMember encodes ConsumerGroupTargetAssignmentMemberValue.
func AppendTargetMember(dst []byte, topics []TopicPartitions) []byte {
	dst = kbin.AppendInt16(dst, valueVersion)
	return append(appendTopics(dst, topics), 0)
}

// ReadTargetMember decodes what AppendTargetMember has written.
func ReadTargetMember(src []byte) ([]TopicPartitions, error) {
	d := newDecoder(src)
	topics := readTopics(d)
	d.Tags(nil)
	return topics, d.End("consumer target assignment of a member")
}

// Append encodes the value.
func (v *ConsumerCurrent) Append(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, valueVersion)
	dst = kbin.AppendInt32(dst, v.Epoch)
	dst = kbin.AppendInt32(dst, v.PreviousEpoch)
	dst = kbin.AppendInt8(dst, v.State)
	dst = appendTopics(dst, v.Assigned)
	dst = appendTopics(dst, v.Revoking)
	return append(dst, 0)
}

// ReadConsumerCurrent decodes a ConsumerCurrent.
func ReadConsumerCurrent(src []byte) (*ConsumerCurrent, error) {
	d := newDecoder(src)
	v := &ConsumerCurrent{Epoch: d.Int32(), PreviousEpoch: d.Int32(), State: d.Int8(), Assigned: readTopics(d), Revoking: readTopics(d)}
	d.Tags(nil)
	return v, d.End("consumer current assignment")
}

// Append encodes the value.
func (v *ConsumerRegex) Append(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, valueVersion)
	dst = appendStrings(dst, v.Topics)
	dst = kbin.AppendInt64(dst, v.Version)
	dst = kbin.AppendInt64(dst, v.TimestampMs)
	return append(dst, 0)
}

// ReadConsumerRegex decodes a ConsumerRegex.
func ReadConsumerRegex(src []byte) (*ConsumerRegex, error) {
	d := newDecoder(src)
	v := &ConsumerRegex{Topics: d.Strings(), Version: d.Int64(), TimestampMs: d.Int64()}
	d.Tags(nil)
	return v, d.End("consumer regular expression")
}

func appendTopics(dst []byte, topics []TopicPartitions) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(topics))
	for i := range topics {
		dst = kbin.AppendUuid(dst, topics[i].TopicID)
		dst = appendInts(dst, topics[i].Partitions)
		if topics[i].Epochs == nil {
			dst = append(dst, 0)
		} else {
			dst = appendTag(dst, appendInts(nil, topics[i].Epochs))
		}
	}
	return dst
}

func readTopics(d *decoder) []TopicPartitions {
	n := d.Length(18)
	list := make([]TopicPartitions, 0, n)
	for range n {
		t := TopicPartitions{TopicID: d.Uuid(), Partitions: d.Ints()}
		d.Tags(func(tag uint32, r *decoder) {
			if tag == 0 {
				t.Epochs = r.Ints()
			}
		})
		if t.Epochs != nil && len(t.Epochs) != len(t.Partitions) {
			d.Fail()
		}
		list = append(list, t)
	}
	return list
}
