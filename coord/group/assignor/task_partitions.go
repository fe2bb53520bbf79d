package assignor

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TaskPartitions returns the partitions that the tasks of a streams group read, by topic, for the
// command line and the console. The topology may be nil.
func TaskPartitions(topology *kmsg.StreamsGroupDescribeResponseGroupTopology, tasks []kmsg.TaskIDs) map[string][]int32 {
	read := map[string][]int32{}
	if topology == nil {
		return read
	}
	for _, sub := range topology.Subtopologies {
		at := slices.IndexFunc(tasks, func(t kmsg.TaskIDs) bool { return t.SubtopologyID == sub.SubtopologyID })
		if at < 0 {
			continue
		}
		for _, topic := range sub.SourceTopics {
			read[topic] = append(read[topic], tasks[at].Partitions...)
		}
		for _, topic := range sub.RepartitionSourceTopics {
			read[topic.Topic] = append(read[topic.Topic], tasks[at].Partitions...)
		}
	}
	return read
}
