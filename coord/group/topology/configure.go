package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

// The status codes of a heartbeat that a topology can cause.
const (
	MissingSourceTopics          int8 = 1
	IncorrectlyPartitionedTopics int8 = 2
	MissingInternalTopics        int8 = 3
)

// Configured is a topology applied to the topics of a cluster. It is immutable.
type Configured struct {
	// Status says why no tasks can be assigned. It is nil when the topology is ready.
	Status *kmsg.StreamsGroupHeartbeatResponseStatus
	// Subtopologies are sorted by id. They are nil unless the topology is ready or lacks only
	// internal topics.
	Subtopologies []Subtopology
	// Missing are the internal topics to create, sorted by name.
	Missing []kmsg.TopicInfo
}

// Subtopology is a subtopology with its partition counts decided. Its lists are sorted by name.
type Subtopology struct {
	ID                 string
	Tasks              int32
	Sources            []string
	RepartitionSinks   []string
	RepartitionSources []kmsg.TopicInfo
	// Changelogs is empty for a stateless subtopology.
	Changelogs []kmsg.TopicInfo
}

// Subtopology returns the subtopology with the id, or nil.
func (c *Configured) Subtopology(id string) *Subtopology {
	i, found := slices.BinarySearchFunc(c.Subtopologies, id, func(s Subtopology, id string) int { return strings.Compare(s.ID, id) })
	if !found {
		return nil
	}
	return &c.Subtopologies[i]
}

// Required returns the sorted names of the topics on which the result of Configure depends.
func Required(t *Topology) []string {
	var names []string
	for i := range t.Subtopologies {
		names = append(names, inputs(&t.Subtopologies[i])...)
		for _, topic := range t.Subtopologies[i].StateChangelogTopics {
			names = append(names, topic.Topic)
		}
	}
	return sortedSet(names)
}

// Configure decides the tasks and internal topics of t. partitions returns the partition count of a
// topic, or 0 if it does not exist. As in Kafka, a topology whose counts cannot be derived gets its
// error only once the source topics exist.
func Configure(t *Topology, partitions func(topic string) int32) (*Configured, *Error) {
	if err := Validate(t); err != nil { // a stored topology may come from another broker
		return nil, err
	}
	var absent []string
	for i := range t.Subtopologies {
		for _, name := range t.Subtopologies[i].SourceTopics {
			if partitions(name) == 0 {
				absent = append(absent, name)
			}
		}
	}
	if len(absent) > 0 {
		return &Configured{Status: status(MissingSourceTopics, "Source topics are missing: "+summarize(sortedSet(absent))+".")}, nil
	}
	c := newCounts(t, partitions)
	if err := c.deriveRepartitions(); err != nil {
		return nil, err
	}
	if conflict := c.copartition(); conflict != "" {
		return &Configured{Status: status(IncorrectlyPartitionedTopics, conflict)}, nil
	}
	if err := c.deriveChangelogs(); err != nil {
		return nil, err
	}
	return c.configured()
}

func (c *counts) configured() (*Configured, *Error) {
	result := &Configured{Subtopologies: make([]Subtopology, 0, len(c.subtopologies))}
	var tasks int64
	for _, s := range c.subtopologies {
		result.Subtopologies = append(result.Subtopologies, Subtopology{
			ID: s.SubtopologyID, Tasks: c.largest(inputs(s)), Sources: sortedSet(s.SourceTopics), RepartitionSinks: sortedSet(s.RepartitionSinkTopics),
			RepartitionSources: c.withCounts(s.RepartitionSourceTopics), Changelogs: c.withCounts(s.StateChangelogTopics),
		})
	}
	slices.SortFunc(result.Subtopologies, func(a, b Subtopology) int { return strings.Compare(a.ID, b.ID) })
	internal := map[string]kmsg.TopicInfo{}
	for _, s := range result.Subtopologies {
		tasks += int64(s.Tasks)
		for _, topic := range slices.Concat(s.RepartitionSources, s.Changelogs) {
			internal[topic.Topic] = topic
		}
	}
	if tasks > limits.StreamsTasks {
		return nil, invalid("The topology has %d tasks, and at most %d are allowed. Split the application, or use fewer partitions.", tasks, limits.StreamsTasks)
	}
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(internal)) {
		switch topic, have := internal[name], c.existing(name); {
		case have == 0:
			result.Missing, missing = append(result.Missing, topic), append(missing, name)
		case have != topic.NumPartitions:
			detail := fmt.Sprintf("Internal topic %s has %d partitions, but the topology needs %d. Reset the application, or add partitions.", name, have, topic.NumPartitions)
			return &Configured{Status: status(IncorrectlyPartitionedTopics, detail)}, nil
		}
	}
	if len(missing) > 0 {
		result.Status = status(MissingInternalTopics, "Internal topics are missing: "+summarize(missing))
	}
	return result, nil
}

func (c *counts) withCounts(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
	topics = slices.Clone(topics)
	for i := range topics {
		if topics[i].NumPartitions == 0 {
			topics[i].NumPartitions = c.decided[topics[i].Topic]
		}
	}
	slices.SortFunc(topics, func(a, b kmsg.TopicInfo) int { return strings.Compare(a.Topic, b.Topic) })
	return topics
}

func status(code int8, detail string) *kmsg.StreamsGroupHeartbeatResponseStatus {
	// The client chose the names in it, and together they can exceed a string of the protocol.
	detail = fmt.Sprintf("%.4000s", detail)
	return &kmsg.StreamsGroupHeartbeatResponseStatus{StatusCode: code, StatusDetail: detail}
}

func sortedSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// summarize keeps a status short, because every heartbeat repeats it.
func summarize(items []string) string {
	const shown = 3
	if len(items) <= shown {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:shown], ", "), len(items)-shown)
}
