package streamslog

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/group/flexible"
)

const noTags = 0

// NoTopology stands for a topology epoch that is not known.
const NoTopology = -1

// Pair is a client tag or a configuration value.
type Pair struct{ Key, Value string }

// Group is the value of KindGroup.
type Group struct {
	Epoch        int32
	MetadataHash int64
	// ValidatedTopology is the topology's epoch while all its topics exist and fit, or else NoTopology.
	ValidatedTopology int32
	// Configs are those that the assignment of this epoch depends on.
	Configs []Pair
}

// Encode returns the value's bytes.
func (v *Group) Encode() []byte {
	dst := kbin.AppendInt64(kbin.AppendInt32(newValue(), v.Epoch), v.MetadataHash)
	count := len(dst)
	dst = append(dst, noTags)
	tag := func(number byte, value []byte) {
		dst[count]++
		dst = append(kbin.AppendUvarint(append(dst, number), uint32(len(value))), value...)
	}
	if v.ValidatedTopology != NoTopology {
		tag(0, kbin.AppendInt32(nil, v.ValidatedTopology))
	}
	if len(v.Configs) > 0 {
		tag(1, appendArray(nil, v.Configs, appendPair))
	}
	return dst
}

// ReadGroup decodes a Group.
func ReadGroup(src []byte) (*Group, error) {
	d := flexible.NewDecoder(src)
	v := &Group{Epoch: d.Int32(), MetadataHash: d.Int64(), ValidatedTopology: NoTopology}
	d.Tags(func(tag uint32, r *flexible.Decoder) {
		switch tag {
		case 0:
			v.ValidatedTopology = r.Int32()
		case 1:
			v.Configs = readArray(r, 3, readPair)
		}
	})
	return v, d.End("streams group")
}

// Endpoint is where a member serves interactive queries.
type Endpoint struct {
	Host string
	Port uint16
}

// Member is the value of KindMember.
type Member struct {
	InstanceID, RackID   *string
	ClientID, ClientHost string
	RebalanceTimeoutMs   int32
	TopologyEpoch        int32
	ProcessID            string
	Endpoint             *Endpoint
	Tags                 []Pair // sorted by key
}

// Equal reports whether both are the same record.
func (v *Member) Equal(o *Member) bool {
	return v.AssignsAlike(o) && v.SameEndpoint(o) && samePointee(v.InstanceID, o.InstanceID) &&
		v.ClientID == o.ClientID && v.ClientHost == o.ClientHost && v.RebalanceTimeoutMs == o.RebalanceTimeoutMs
}

// AssignsAlike compares the fields that an assignor may use.
func (v *Member) AssignsAlike(o *Member) bool {
	return v.TopologyEpoch == o.TopologyEpoch && v.ProcessID == o.ProcessID && samePointee(v.RackID, o.RackID) && slices.Equal(v.Tags, o.Tags)
}

// SameEndpoint compares the endpoints.
func (v *Member) SameEndpoint(o *Member) bool { return samePointee(v.Endpoint, o.Endpoint) }

func samePointee[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }

// Encode returns the value's bytes.
func (v *Member) Encode() []byte {
	dst := kbin.AppendCompactNullableString(newValue(), v.InstanceID)
	dst = kbin.AppendCompactNullableString(dst, v.RackID)
	dst = kbin.AppendCompactString(dst, v.ClientID)
	dst = kbin.AppendCompactString(dst, v.ClientHost)
	dst = kbin.AppendInt32(dst, v.RebalanceTimeoutMs)
	dst = kbin.AppendInt32(dst, v.TopologyEpoch)
	dst = kbin.AppendCompactString(dst, v.ProcessID)
	if v.Endpoint == nil {
		dst = kbin.AppendInt8(dst, -1)
	} else {
		dst = kbin.AppendCompactString(kbin.AppendInt8(dst, 1), v.Endpoint.Host)
		dst = append(kbin.AppendUint16(dst, v.Endpoint.Port), noTags)
	}
	return append(appendArray(dst, v.Tags, appendPair), noTags)
}

// ReadMember decodes a Member.
func ReadMember(src []byte) (*Member, error) {
	d := flexible.NewDecoder(src)
	v := &Member{
		InstanceID: d.CompactNullableString(), RackID: d.CompactNullableString(), ClientID: d.CompactString(), ClientHost: d.CompactString(),
		RebalanceTimeoutMs: d.Int32(), TopologyEpoch: d.Int32(), ProcessID: d.CompactString(),
	}
	if d.Int8() >= 0 {
		v.Endpoint = &Endpoint{Host: d.CompactString(), Port: d.Uint16()}
		d.Tags(nil)
	}
	v.Tags = readArray(d, 3, readPair)
	d.Tags(nil)
	return v, d.End("streams member")
}

// EncodeTargetMember returns the value of KindTargetMember. That of KindTarget has the same layout as
// a consumer group's.
func EncodeTargetMember(tasks Tasks) []byte {
	return append(appendTasks(newValue(), tasks, false), noTags)
}

// ReadTargetMember decodes the value of KindTargetMember.
func ReadTargetMember(src []byte) (Tasks, error) {
	d := flexible.NewDecoder(src)
	tasks := readTasks(d, 0)
	d.Tags(nil)
	return tasks, d.End("target tasks")
}

// State is how far a member is on its way to its target.
type State int8

// The states of a member.
const (
	Stable     State = 1
	Unrevoked  State = 2 // it must give up tasks first
	Unreleased State = 3 // it waits for tasks that others hold
)

// Current is the value of KindCurrent.
type Current struct {
	Epoch, PreviousEpoch int32
	State                State
	Assigned, Revoking   Tasks
}

// Equal reports whether both are the same record.
func (v *Current) Equal(o *Current) bool {
	return v.Epoch == o.Epoch && v.PreviousEpoch == o.PreviousEpoch && v.State == o.State &&
		slices.Equal(v.Assigned, o.Assigned) && slices.Equal(v.Revoking, o.Revoking)
}

// Encode returns the value's bytes.
func (v *Current) Encode() []byte {
	dst := kbin.AppendInt32(kbin.AppendInt32(newValue(), v.Epoch), v.PreviousEpoch)
	dst = appendTasks(kbin.AppendInt8(dst, int8(v.State)), v.Assigned, true)
	return append(appendTasks(dst, v.Revoking, true), noTags)
}

// ReadCurrent decodes a Current.
func ReadCurrent(src []byte) (*Current, error) {
	d := flexible.NewDecoder(src)
	v := &Current{Epoch: d.Int32(), PreviousEpoch: d.Int32(), State: State(d.Int8())}
	v.Assigned = readTasks(d, v.Epoch)
	v.Revoking = readTasks(d, v.Epoch)
	d.Tags(nil)
	return v, d.End("current tasks")
}

// The value of KindTopology has the fields of a heartbeat's topology.
type (
	topology    = kmsg.StreamsGroupHeartbeatRequestTopology
	subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// EncodeTopology returns the value of KindTopology.
func EncodeTopology(v *topology) []byte {
	return append(appendArray(kbin.AppendInt32(newValue(), v.Epoch), v.Subtopologies, appendSubtopology), noTags)
}

// ReadTopology decodes the value of KindTopology.
func ReadTopology(src []byte) (*topology, error) {
	d := flexible.NewDecoder(src)
	v := &topology{Epoch: d.Int32(), Subtopologies: readArray(d, 8, readSubtopology)}
	d.Tags(nil)
	return v, d.End("topology")
}

func appendSubtopology(dst []byte, s *subtopology) []byte {
	dst = kbin.AppendCompactString(dst, s.SubtopologyID)
	dst = flexible.AppendStrings(dst, s.SourceTopics)
	dst = flexible.AppendStrings(dst, s.SourceTopicRegex)
	dst = appendArray(dst, s.StateChangelogTopics, appendTopic)
	dst = flexible.AppendStrings(dst, s.RepartitionSinkTopics)
	dst = appendArray(dst, s.RepartitionSourceTopics, appendTopic)
	dst = appendArray(dst, s.CopartitionGroups, func(dst []byte, g *copartition) []byte {
		for _, indexes := range [][]int16{g.SourceTopics, g.SourceTopicRegex, g.RepartitionSourceTopics} {
			dst = appendArray(dst, indexes, func(dst []byte, i *int16) []byte { return kbin.AppendInt16(dst, *i) })
		}
		return append(dst, noTags)
	})
	return append(dst, noTags)
}

func readSubtopology(d *flexible.Decoder) subtopology {
	s := subtopology{
		SubtopologyID: d.CompactString(), SourceTopics: d.Strings(), SourceTopicRegex: d.Strings(), StateChangelogTopics: readArray(d, 9, readTopic),
		RepartitionSinkTopics: d.Strings(), RepartitionSourceTopics: readArray(d, 9, readTopic), CopartitionGroups: readArray(d, 4, readCopartition),
	}
	d.Tags(nil)
	return s
}

func readCopartition(d *flexible.Decoder) copartition {
	indexes := func() []int16 { return readArray(d, 2, (*flexible.Decoder).Int16) }
	g := copartition{SourceTopics: indexes(), SourceTopicRegex: indexes(), RepartitionSourceTopics: indexes()}
	d.Tags(nil)
	return g
}

func appendTopic(dst []byte, t *kmsg.TopicInfo) []byte {
	dst = kbin.AppendInt16(kbin.AppendInt32(kbin.AppendCompactString(dst, t.Topic), t.NumPartitions), t.ReplicationFactor)
	dst = appendArray(dst, t.Configs, func(dst []byte, c *kmsg.TopicInfoConfig) []byte { return appendPair(dst, &Pair{c.Key, c.Value}) })
	return append(dst, noTags)
}

func readTopic(d *flexible.Decoder) kmsg.TopicInfo {
	t := kmsg.TopicInfo{Topic: d.CompactString(), NumPartitions: d.Int32(), ReplicationFactor: d.Int16()}
	t.Configs = readArray(d, 3, func(d *flexible.Decoder) kmsg.TopicInfoConfig {
		p := readPair(d)
		return kmsg.TopicInfoConfig{Key: p.Key, Value: p.Value}
	})
	d.Tags(nil)
	return t
}

func appendPair(dst []byte, p *Pair) []byte {
	return append(kbin.AppendCompactString(kbin.AppendCompactString(dst, p.Key), p.Value), noTags)
}

func readPair(d *flexible.Decoder) Pair {
	p := Pair{d.CompactString(), d.CompactString()}
	d.Tags(nil)
	return p
}

// newValue begins a value with its version, which is 0 for all kinds.
func newValue() []byte { return kbin.AppendInt16(make([]byte, 0, 64), 0) }

func appendArray[T any](dst []byte, list []T, element func([]byte, *T) []byte) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for i := range list {
		dst = element(dst, &list[i])
	}
	return dst
}

// readArray reads elements that take at least elementBytes each.
func readArray[T any](d *flexible.Decoder, elementBytes int, element func(*flexible.Decoder) T) []T {
	var list []T
	for range d.Length(elementBytes) {
		list = append(list, element(d))
	}
	return list
}
