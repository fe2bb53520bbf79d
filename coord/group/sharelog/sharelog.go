// Package sharelog reads and writes the records of share groups in __consumer_offsets, byte for byte as
// Kafka 4.4 does. The values of KindTarget and KindTargetMember are those of consumer groups, in consumerlog.
package sharelog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"kaas/coord/group/assignor"
	"kaas/coord/group/flexible"
)

// Kind is the int16 that a record's key begins with.
type Kind int16

// The records of a share group, with Kafka's names.
const (
	KindMember       Kind = 10 // ShareGroupMemberMetadata
	KindGroup        Kind = 11 // ShareGroupMetadata
	KindTarget       Kind = 12 // ShareGroupTargetAssignmentMetadata
	KindTargetMember Kind = 13 // ShareGroupTargetAssignmentMember
	KindCurrent      Kind = 14 // ShareGroupCurrentMemberAssignment
	KindPartitions   Kind = 15 // ShareGroupStatePartitionMetadata
)

// Known reports whether the kind is a share group's.
func (k Kind) Known() bool { return k >= KindMember && k <= KindPartitions }

func (k Kind) hasMember() bool { return k == KindMember || k == KindTargetMember || k == KindCurrent }

// Key is the key of any of these records.
type Key struct {
	Kind          Kind
	Group, Member string
}

// Encode returns the key's bytes.
func (k Key) Encode() []byte {
	dst := kbin.AppendInt16(make([]byte, 0, 6+len(k.Group)+len(k.Member)), int16(k.Kind))
	dst = kbin.AppendString(dst, k.Group)
	if k.Kind.hasMember() {
		dst = kbin.AppendString(dst, k.Member)
	}
	return dst
}

// ReadKey decodes a key of a known kind.
func ReadKey(src []byte) (Key, error) {
	r := kbin.Reader{Src: src}
	k := Key{Kind: Kind(r.Int16()), Group: r.String()}
	if k.Kind.hasMember() {
		k.Member = r.String()
	}
	if err := r.Complete(); err != nil {
		return Key{}, fmt.Errorf("sharelog: key of kind %d: %w", k.Kind, err)
	}
	return k, nil
}

// newValue begins a value with its version.
func newValue() []byte { return make([]byte, 2, 64) }

// Group is the value of KindGroup.
type Group struct {
	Epoch        int32
	MetadataHash int64
}

// Encode returns the value's bytes.
func (v Group) Encode() []byte {
	return append(kbin.AppendInt64(kbin.AppendInt32(newValue(), v.Epoch), v.MetadataHash), 0)
}

// ReadGroup decodes one.
func ReadGroup(src []byte) (Group, error) {
	d := flexible.NewDecoder(src)
	v := Group{Epoch: d.Int32(), MetadataHash: d.Int64()}
	d.Tags(nil)
	return v, d.End("sharelog: group metadata")
}

// Member is the value of KindMember.
type Member struct {
	RackID               *string
	ClientID, ClientHost string
	Topics               []string // sorted
}

// Equal reports whether both are the same record.
func (v *Member) Equal(o *Member) bool {
	return v.ClientID == o.ClientID && v.ClientHost == o.ClientHost && slices.Equal(v.Topics, o.Topics) &&
		(v.RackID == nil) == (o.RackID == nil) && (v.RackID == nil || *v.RackID == *o.RackID)
}

// Encode returns the value's bytes.
func (v *Member) Encode() []byte {
	dst := kbin.AppendCompactNullableString(newValue(), v.RackID)
	dst = kbin.AppendCompactString(dst, v.ClientID)
	dst = kbin.AppendCompactString(dst, v.ClientHost)
	return append(flexible.AppendStrings(dst, v.Topics), 0)
}

// ReadMember decodes one.
func ReadMember(src []byte) (Member, error) {
	d := flexible.NewDecoder(src)
	v := Member{RackID: d.CompactNullableString(), ClientID: d.CompactString(), ClientHost: d.CompactString(), Topics: d.Strings()}
	d.Tags(nil)
	slices.Sort(v.Topics)
	v.Topics = slices.Compact(v.Topics)
	return v, d.End("sharelog: member metadata")
}

// Current is the value of KindCurrent. Its state field is always STABLE, which is 0.
type Current struct {
	Epoch, PreviousEpoch int32
	Assigned             assignor.Partitions
}

// Encode returns the value's bytes.
func (v *Current) Encode() []byte {
	dst := append(kbin.AppendInt32(kbin.AppendInt32(newValue(), v.Epoch), v.PreviousEpoch), 0)
	dst = kbin.AppendCompactArrayLen(dst, len(v.Assigned))
	for _, id := range v.Assigned.Sorted() {
		dst = append(flexible.AppendInts(kbin.AppendUuid(dst, id), v.Assigned[id]), 0)
	}
	return append(dst, 0)
}

// ReadCurrent decodes one.
func ReadCurrent(src []byte) (Current, error) {
	d := flexible.NewDecoder(src)
	v := Current{Epoch: d.Int32(), PreviousEpoch: d.Int32(), Assigned: assignor.Partitions{}}
	d.Int8()
	for range d.Length(18) {
		if id, partitions := d.Uuid(), Union(d.Ints(), nil); len(partitions) > 0 {
			v.Assigned[id] = partitions
		}
		d.Tags(nil)
	}
	d.Tags(nil)
	return v, d.End("sharelog: current assignment")
}

// Topic is how far the share coordinator has the state of a topic's partitions. The lists are sorted, and
// are replaced rather than changed.
type Topic struct {
	Name string
	// Initializing partitions may have state, and Initialized ones have it. A partition is in both lists
	// while its start offset is altered.
	Initializing, Initialized []int32
	// Deleting: any partition may still have state that is to be deleted.
	Deleting bool
}

// Topics is the value of KindPartitions.
type Topics map[assignor.TopicID]Topic

// Sorted lists the ids.
func (v Topics) Sorted() []assignor.TopicID {
	return slices.SortedFunc(maps.Keys(v), assignor.CompareTopics)
}

// Encode returns the value's bytes.
func (v Topics) Encode() []byte {
	var lists [3][]byte // initializing, initialized, deleting
	var lengths [3]int
	for _, id := range v.Sorted() {
		t := v[id]
		head := kbin.AppendCompactString(kbin.AppendUuid(nil, id), t.Name)
		for i, partitions := range [][]int32{t.Initializing, t.Initialized} {
			if len(partitions) > 0 {
				lists[i] = append(flexible.AppendInts(append(lists[i], head...), partitions), 0)
				lengths[i]++
			}
		}
		if t.Deleting {
			lists[2] = append(append(lists[2], head...), 0)
			lengths[2]++
		}
	}
	dst := newValue()
	for i, list := range lists {
		dst = append(kbin.AppendCompactArrayLen(dst, lengths[i]), list...)
	}
	return append(dst, 0)
}

// ReadTopics decodes one.
func ReadTopics(src []byte) (Topics, error) {
	d, v := flexible.NewDecoder(src), Topics{}
	for _, read := range []func(*Topic){
		func(t *Topic) { t.Initializing = Union(d.Ints(), nil) },
		func(t *Topic) { t.Initialized = Union(d.Ints(), nil) },
		func(t *Topic) { t.Deleting = true },
	} {
		for range d.Length(18) {
			id := d.Uuid()
			t := v[id]
			t.Name = d.CompactString()
			read(&t)
			d.Tags(nil)
			v[id] = t
		}
	}
	d.Tags(nil)
	return v, d.End("sharelog: state partition metadata")
}

// Union returns a new sorted list without duplicates.
func Union(a, b []int32) []int32 {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}
