package group

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"kaas/coord/group/grouplog"
	"kaas/coord/group/topology"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsTopology is a group's topology and what it comes to with the cluster's topics.
type streamsTopology struct {
	*topology.Topology
	required []string
	// readers has the subtopology that reads each source and repartition topic.
	readers map[string]string

	// These are the results of configure for image. They are not durable.
	image      *meta.Image
	hash       int64
	configured *topology.Configured
	invalid    *refusal
}

func newStreamsTopology(t *topology.Topology) *streamsTopology {
	readers := map[string]string{}
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		for _, name := range inputTopics(sub.SourceTopics, sub.RepartitionSourceTopics) {
			readers[name] = sub.SubtopologyID
		}
	}
	return &streamsTopology{Topology: t, required: topology.Required(t), readers: readers}
}

func inputTopics(sources []string, repartitions []kmsg.TopicInfo) []string {
	names := slices.Clone(sources)
	for i := range repartitions {
		names = append(names, repartitions[i].Topic)
	}
	return names
}

// configure applies the topology to the image. It costs nothing for the image of the last call.
func (t *streamsTopology) configure(image *meta.Image) *refusal {
	if t.image == image {
		return t.invalid
	}
	if hash := topicsHash(image, t.required); t.image == nil || hash != t.hash {
		configured, err := topology.Configure(t.Topology, func(name string) int32 { return partitionsOf(image, name) })
		if t.hash, t.configured, t.invalid = hash, configured, nil; err != nil {
			t.invalid = refuse(err.Code, err.Message)
		}
	}
	t.image = image
	return t.invalid
}

func partitionsOf(image *meta.Image, name string) int32 {
	if topic := image.Topic(name); topic != nil {
		return int32(len(topic.Partitions))
	}
	return 0
}

func (t *streamsTopology) ready() bool { return t.configured != nil && t.configured.Status == nil }

// topologyFor returns the topology that the group has after a heartbeat that offers one, or nil.
func (s *streamsGroup) topologyFor(offered *topology.Topology) (*streamsTopology, *refusal) {
	switch {
	case s.topology == nil && offered == nil:
		return nil, refuse(codeFencedMemberEpoch, "the group's topology could not be read from the log; the member must join again")
	case s.topology == nil:
		return newStreamsTopology(offered), nil
	case offered != nil && offered.Epoch >= s.topology.Epoch && !bytes.Equal(canonicalTopology(offered), canonicalTopology(s.topology.Topology)):
		return nil, refuse(codeInvalidRequest, "the topology differs from the group's, and a streams group cannot change its topology; "+
			"use another application.id, or stop the application and delete the group, which deletes its offsets")
	}
	return s.topology, nil
}

// canonicalTopology encodes a topology so that the order of its subtopologies does not matter.
func canonicalTopology(t *topology.Topology) []byte {
	sorted := slices.SortedFunc(slices.Values(t.Subtopologies), func(a, b kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) int {
		return strings.Compare(a.SubtopologyID, b.SubtopologyID)
	})
	return grouplog.EncodeTopology(&topology.Topology{Epoch: t.Epoch, Subtopologies: sorted})
}

// checkTasks refuses tasks that a ready topology does not have.
func (t *streamsTopology) checkTasks(lists ...[]kmsg.TaskIDs) *refusal {
	if !t.ready() {
		return nil
	}
	for _, ids := range slices.Concat(lists...) {
		sub := t.configured.Subtopology(ids.SubtopologyID)
		if sub == nil {
			return refuse(codeInvalidRequest, fmt.Sprintf("the member owns tasks of subtopology %q, which the topology does not have", ids.SubtopologyID))
		}
		for _, partition := range ids.Partitions {
			if partition < 0 || partition >= sub.Tasks {
				return refuse(codeInvalidRequest, fmt.Sprintf("the member owns task %d of subtopology %q, which has %d tasks", partition, sub.ID, sub.Tasks))
			}
		}
	}
	return nil
}
