package grouplog

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// NoTopology stands for a topology epoch that is not known.
const NoTopology = -1

// Pair is a client tag or a configuration value.
type Pair struct{ Key, Value string }

// StreamsGroup is the value of KindStreamsGroup.
type StreamsGroup struct {
	Epoch        int32
	MetadataHash int64
	// ValidatedTopology is the topology's epoch while all its topics exist and fit, or else NoTopology.
	ValidatedTopology int32
	// Configs are those that the assignment of this epoch depends on.
	Configs []Pair
}

// Encode returns the value's bytes.
func (v *StreamsGroup) Encode() []byte {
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

// ReadStreamsGroup decodes a StreamsGroup.
func ReadStreamsGroup(src []byte) (*StreamsGroup, error) {
	d := newDecoder(src)
	v := &StreamsGroup{Epoch: d.Int32(), MetadataHash: d.Int64(), ValidatedTopology: NoTopology}
	d.Tags(func(tag uint32, r *decoder) {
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

// StreamsMember is the value of KindStreamsMember.
type StreamsMember struct {
	InstanceID, RackID   *string
	ClientID, ClientHost string
	RebalanceTimeoutMs   int32
	TopologyEpoch        int32
	ProcessID            string
	Endpoint             *Endpoint
	Tags                 []Pair // sorted by key
}

// Equal reports whether both are the same record.
func (v *StreamsMember) Equal(o *StreamsMember) bool {
	return v.AssignsAlike(o) && v.SameEndpoint(o) && samePointee(v.InstanceID, o.InstanceID) &&
		v.ClientID == o.ClientID && v.ClientHost == o.ClientHost && v.RebalanceTimeoutMs == o.RebalanceTimeoutMs
}

// AssignsAlike compares the fields that an assignor may use.
func (v *StreamsMember) AssignsAlike(o *StreamsMember) bool {
	return v.TopologyEpoch == o.TopologyEpoch && v.ProcessID == o.ProcessID && samePointee(v.RackID, o.RackID) && slices.Equal(v.Tags, o.Tags)
}

// SameEndpoint compares the endpoints.
func (v *StreamsMember) SameEndpoint(o *StreamsMember) bool {
	return samePointee(v.Endpoint, o.Endpoint)
}

// Encode returns the value's bytes.
func (v *StreamsMember) Encode() []byte {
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

// ReadStreamsMember decodes a StreamsMember.
func ReadStreamsMember(src []byte) (*StreamsMember, error) {
	d := newDecoder(src)
	v := &StreamsMember{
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

// EncodeTargetTasks returns the value of KindStreamsTargetMember.
func EncodeTargetTasks(tasks Tasks) []byte {
	return append(appendTasks(newValue(), tasks, false), noTags)
}

// ReadTargetTasks decodes the value of KindStreamsTargetMember.
func ReadTargetTasks(src []byte) (Tasks, error) {
	d := newDecoder(src)
	tasks := readTasks(d, 0)
	d.Tags(nil)
	return tasks, d.End("target tasks")
}

// StreamsState is how far a member is on its way to its target.
type StreamsState int8

// The states of a member.
const (
	StreamsStable     StreamsState = 1
	StreamsUnrevoked  StreamsState = 2 // it must give up tasks first
	StreamsUnreleased StreamsState = 3 // it waits for tasks that others hold
)

// StreamsCurrent is the value of KindStreamsCurrent.
type StreamsCurrent struct {
	Epoch, PreviousEpoch int32
	State                StreamsState
	Assigned, Revoking   Tasks
}

// Equal reports whether both are the same record.
func (v *StreamsCurrent) Equal(o *StreamsCurrent) bool {
	return v.Epoch == o.Epoch && v.PreviousEpoch == o.PreviousEpoch && v.State == o.State &&
		slices.Equal(v.Assigned, o.Assigned) && slices.Equal(v.Revoking, o.Revoking)
}

// Encode returns the value's bytes.
func (v *StreamsCurrent) Encode() []byte {
	dst := kbin.AppendInt32(kbin.AppendInt32(newValue(), v.Epoch), v.PreviousEpoch)
	dst = appendTasks(kbin.AppendInt8(dst, int8(v.State)), v.Assigned, true)
	return append(appendTasks(dst, v.Revoking, true), noTags)
}

// ReadStreamsCurrent decodes a StreamsCurrent.
func ReadStreamsCurrent(src []byte) (*StreamsCurrent, error) {
	d := newDecoder(src)
	v := &StreamsCurrent{Epoch: d.Int32(), PreviousEpoch: d.Int32(), State: StreamsState(d.Int8())}
	v.Assigned = readTasks(d, v.Epoch)
	v.Revoking = readTasks(d, v.Epoch)
	d.Tags(nil)
	return v, d.End("current tasks")
}

// The value of KindStreamsTopology has the fields of a heartbeat's topology.
type (
	topology    = kmsg.StreamsGroupHeartbeatRequestTopology
	subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// EncodeTopology returns the value of KindStreamsTopology.
func EncodeTopology(v *topology) []byte {
	return append(appendArray(kbin.AppendInt32(newValue(), v.Epoch), v.Subtopologies, appendSubtopology), noTags)
}

// ReadTopology decodes the value of KindStreamsTopology.
func ReadTopology(src []byte) (*topology, error) {
	d := newDecoder(src)
	v := &topology{Epoch: d.Int32(), Subtopologies: readArray(d, 8, readSubtopology)}
	d.Tags(nil)
	return v, d.End("topology")
}

func appendSubtopology(dst []byte, s *subtopology) []byte {
	dst = kbin.AppendCompactString(dst, s.SubtopologyID)
	dst = appendStrings(dst, s.SourceTopics)
	dst = appendStrings(dst, s.SourceTopicRegex)
	dst = appendArray(dst, s.StateChangelogTopics, appendTopicInfo)
	dst = appendStrings(dst, s.RepartitionSinkTopics)
	dst = appendArray(dst, s.RepartitionSourceTopics, appendTopicInfo)
	dst = appendArray(dst, s.CopartitionGroups, func(dst []byte, g *copartition) []byte {
		for _, indexes := range [][]int16{g.SourceTopics, g.SourceTopicRegex, g.RepartitionSourceTopics} {
			dst = appendArray(dst, indexes, func(dst []byte, i *int16) []byte { return kbin.AppendInt16(dst, *i) })
		}
		return append(dst, noTags)
	})
	return append(dst, noTags)
}

func readSubtopology(d *decoder) subtopology {
	s := subtopology{
		SubtopologyID: d.CompactString(), SourceTopics: d.Strings(), SourceTopicRegex: d.Strings(), StateChangelogTopics: readArray(d, 9, readTopicInfo),
		RepartitionSinkTopics: d.Strings(), RepartitionSourceTopics: readArray(d, 9, readTopicInfo), CopartitionGroups: readArray(d, 4, readCopartition),
	}
	d.Tags(nil)
	return s
}

func readCopartition(d *decoder) copartition {
	indexes := func() []int16 { return readArray(d, 2, (*decoder).Int16) }
	g := copartition{SourceTopics: indexes(), SourceTopicRegex: indexes(), RepartitionSourceTopics: indexes()}
	d.Tags(nil)
	return g
}

func appendTopicInfo(dst []byte, t *kmsg.TopicInfo) []byte {
	dst = kbin.AppendInt16(kbin.AppendInt32(kbin.AppendCompactString(dst, t.Topic), t.NumPartitions), t.ReplicationFactor)
	dst = appendArray(dst, t.Configs, func(dst []byte, c *kmsg.TopicInfoConfig) []byte { return appendPair(dst, &Pair{c.Key, c.Value}) })
	return append(dst, noTags)
}

func readTopicInfo(d *decoder) kmsg.TopicInfo {
	t := kmsg.TopicInfo{Topic: d.CompactString(), NumPartitions: d.Int32(), ReplicationFactor: d.Int16()}
	t.Configs = readArray(d, 3, func(d *decoder) kmsg.TopicInfoConfig {
		p := readPair(d)
		return kmsg.TopicInfoConfig{Key: p.Key, Value: p.Value}
	})
	d.Tags(nil)
	return t
}

func appendPair(dst []byte, p *Pair) []byte {
	return append(kbin.AppendCompactString(kbin.AppendCompactString(dst, p.Key), p.Value), noTags)
}

func readPair(d *decoder) Pair {
	p := Pair{d.CompactString(), d.CompactString()}
	d.Tags(nil)
	return p
}
