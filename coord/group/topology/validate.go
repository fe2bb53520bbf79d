// Package topology validates the topology of a streams group and decides its tasks and the partition
// counts of its internal topics. Its functions are pure, and their cost is bounded for any input.
package topology

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

// maxSubtopologies is the maximum number of subtopologies of one topology. Deciding the partition
// counts takes up to one pass over them for each, on the goroutine of the group's shard.
const maxSubtopologies = 2_000

// Topology is a topology as a member sends it.
type Topology = kmsg.StreamsGroupHeartbeatRequestTopology

type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

// Error is the error code and message for a heartbeat.
type Error struct {
	Code    int16
	Message string
}

func invalid(format string, args ...any) *Error {
	return &Error{kerr.StreamsInvalidTopology.Code, fmt.Sprintf(format, args...)}
}

// Validate checks what does not depend on the cluster's topics. Topic names are checked with their
// ACLs, by the handler.
func Validate(t *Topology) *Error {
	if err := checkSize(t); err != nil {
		return err
	}
	for i := range t.Subtopologies {
		if len(t.Subtopologies[i].SourceTopicRegex) > 0 {
			return &Error{kerr.InvalidRequest.Code, "A streams group cannot subscribe to a pattern. Name the source topics, or use group.protocol=classic."}
		}
	}
	if t.Epoch < 0 {
		return invalid("The topology epoch is %d. It must not be negative.", t.Epoch)
	}
	ids := make(map[string]bool, len(t.Subtopologies))
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		if ids[s.SubtopologyID] {
			return invalid("The topology has subtopology %.100q twice.", s.SubtopologyID)
		}
		ids[s.SubtopologyID] = true
		if err := checkSubtopology(s); err != nil {
			return err
		}
	}
	return nil
}

func checkSize(t *Topology) *Error {
	if len(t.Subtopologies) > maxSubtopologies {
		return invalid("The topology has %d subtopologies, and at most %d are allowed. Split the application.", len(t.Subtopologies), maxSubtopologies)
	}
	entries := 0
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		entries += len(s.SourceTopics) + len(s.RepartitionSinkTopics)
		for _, topics := range [][]kmsg.TopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
			for _, topic := range topics {
				entries += 1 + len(topic.Configs)
			}
		}
		for _, g := range s.CopartitionGroups {
			entries += 1 + len(g.SourceTopics) + len(g.SourceTopicRegex) + len(g.RepartitionSourceTopics)
		}
	}
	if entries > limits.TopologyEntries {
		return invalid("The topology lists %d topics, topic configs and copartition entries, and at most %d are allowed. Split the application.", entries, limits.TopologyEntries)
	}
	return nil
}

func checkSubtopology(s *subtopology) *Error {
	for _, topic := range s.StateChangelogTopics {
		if topic.NumPartitions != 0 {
			return invalid("Changelog topic %s asks for %d partitions. It must ask for 0, because it gets one for each task.", topic.Topic, topic.NumPartitions)
		}
	}
	for _, topics := range [][]kmsg.TopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
		if err := checkInternalTopics(s.SubtopologyID, topics); err != nil {
			return err
		}
	}
	for _, g := range s.CopartitionGroups {
		if !within(g.SourceTopics, len(s.SourceTopics)) || !within(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return invalid("A copartition group of subtopology %.100q has an index beyond the subtopology's topics.", s.SubtopologyID)
		}
	}
	return nil
}

func checkInternalTopics(id string, topics []kmsg.TopicInfo) *Error {
	names := make(map[string]bool, len(topics))
	for _, topic := range topics {
		if names[topic.Topic] {
			return invalid("Subtopology %.100q has internal topic %s twice.", id, topic.Topic)
		}
		names[topic.Topic] = true
		if topic.NumPartitions < 0 {
			return invalid("Internal topic %s asks for %d partitions. The number must not be negative.", topic.Topic, topic.NumPartitions)
		}
		keys := make(map[string]bool, len(topic.Configs))
		for _, config := range topic.Configs {
			if keys[config.Key] {
				return invalid("Internal topic %s has config %.100q twice.", topic.Topic, config.Key)
			}
			keys[config.Key] = true
		}
	}
	return nil
}

func within(indexes []int16, length int) bool {
	for _, i := range indexes {
		if i < 0 || int(i) >= length {
			return false
		}
	}
	return true
}
