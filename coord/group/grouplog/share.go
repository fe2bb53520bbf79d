package grouplog

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"kaas/coord/group/assignor"
)

// ShareGroup is the value of KindShareGroup.
type ShareGroup struct {
	Epoch        int32
	MetadataHash int64
}

// Encode returns the value's bytes.
func (v ShareGroup) Encode() []byte {
	return append(kbin.AppendInt64(kbin.AppendInt32(newValue(), v.Epoch), v.MetadataHash), 0)
}

// ReadShareGroup decodes a ShareGroup.
func ReadShareGroup(src []byte) (ShareGroup, error) {
	d := newDecoder(src)
	v := ShareGroup{Epoch: d.Int32(), MetadataHash: d.Int64()}
	d.Tags(nil)
	return v, d.End("share group metadata")
}

// ShareMember is the value of KindShareMember.
type ShareMember struct {
	RackID               *string
	ClientID, ClientHost string
	Topics               []string // sorted
}

// Equal reports whether both are the same record.
func (v *ShareMember) Equal(o *ShareMember) bool {
	return v.ClientID == o.ClientID && v.ClientHost == o.ClientHost && slices.Equal(v.Topics, o.Topics) &&
		samePointee(v.RackID, o.RackID)
}

// Encode returns the value's bytes.
func (v *ShareMember) Encode() []byte {
	dst := kbin.AppendCompactNullableString(newValue(), v.RackID)
	dst = kbin.AppendCompactString(dst, v.ClientID)
	dst = kbin.AppendCompactString(dst, v.ClientHost)
	return append(appendStrings(dst, v.Topics), 0)
}

// ReadShareMember decodes a ShareMember.
func ReadShareMember(src []byte) (ShareMember, error) {
	d := newDecoder(src)
	v := ShareMember{RackID: d.CompactNullableString(), ClientID: d.CompactString(), ClientHost: d.CompactString(), Topics: d.Strings()}
	d.Tags(nil)
	slices.Sort(v.Topics)
	v.Topics = slices.Compact(v.Topics)
	return v, d.End("share member metadata")
}

// ShareCurrent is the value of KindShareCurrent. Its state field is always STABLE, which is 0.
type ShareCurrent struct {
	Epoch, PreviousEpoch int32
	Assigned             assignor.Partitions
}

// Encode returns the value's bytes.
func (v *ShareCurrent) Encode() []byte {
	dst := append(kbin.AppendInt32(kbin.AppendInt32(newValue(), v.Epoch), v.PreviousEpoch), 0)
	dst = kbin.AppendCompactArrayLen(dst, len(v.Assigned))
	for _, id := range v.Assigned.Sorted() {
		dst = append(appendInts(kbin.AppendUuid(dst, id), v.Assigned[id]), 0)
	}
	return append(dst, 0)
}

// ReadShareCurrent decodes a ShareCurrent.
func ReadShareCurrent(src []byte) (ShareCurrent, error) {
	d := newDecoder(src)
	v := ShareCurrent{Epoch: d.Int32(), PreviousEpoch: d.Int32(), Assigned: assignor.Partitions{}}
	d.Int8()
	for range d.Length(18) {
		if id, partitions := d.Uuid(), Union(d.Ints(), nil); len(partitions) > 0 {
			v.Assigned[id] = partitions
		}
		d.Tags(nil)
	}
	d.Tags(nil)
	return v, d.End("share current assignment")
}

// ShareTopic is how far the share coordinator has the state of a topic's partitions. The lists are sorted, and
// are replaced rather than changed.
type ShareTopic struct {
	Name string
	// Initializing partitions may have state, and Initialized ones have it. A partition is in both lists
	// while its start offset is altered.
	Initializing, Initialized []int32
	// Deleting: any partition may still have state that is to be deleted.
	Deleting bool
}

// ShareTopics is the value of KindSharePartitions.
type ShareTopics map[assignor.TopicID]ShareTopic

// Sorted lists the ids.
func (v ShareTopics) Sorted() []assignor.TopicID {
	return slices.SortedFunc(maps.Keys(v), assignor.CompareTopics)
}

// Encode returns the value's bytes.
func (v ShareTopics) Encode() []byte {
	var lists [3][]byte // initializing, initialized, deleting
	var lengths [3]int
	for _, id := range v.Sorted() {
		t := v[id]
		head := kbin.AppendCompactString(kbin.AppendUuid(nil, id), t.Name)
		for i, partitions := range [][]int32{t.Initializing, t.Initialized} {
			if len(partitions) > 0 {
				lists[i] = append(appendInts(append(lists[i], head...), partitions), 0)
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

// ReadShareTopics decodes ShareTopics.
func ReadShareTopics(src []byte) (ShareTopics, error) {
	d, v := newDecoder(src), ShareTopics{}
	for _, read := range []func(*ShareTopic){
		func(t *ShareTopic) { t.Initializing = Union(d.Ints(), nil) },
		func(t *ShareTopic) { t.Initialized = Union(d.Ints(), nil) },
		func(t *ShareTopic) { t.Deleting = true },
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
	return v, d.End("share state partition metadata")
}

// Union returns a new sorted list without duplicates.
func Union(a, b []int32) []int32 {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}
