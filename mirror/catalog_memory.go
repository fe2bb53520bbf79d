package mirror

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/budget"
)

// What sourceMetadata takes for a topic and for a partition.
const (
	listedTopicHeapBytes     = 160
	listedPartitionHeapBytes = 360
)

var errTooManyTopics = fmt.Errorf("%w; raise its memory limit, or select fewer topics with mirror.topics",
	errResponseTooLarge)

// setList keeps the wanted topics of a response. The source may be much larger than this cluster.
// The bound is above what the share for resources lets a broker create.
func (c *catalog) setList(response *kmsg.MetadataResponse, wanted func(topic string) bool) error {
	selected := kmsg.MetadataResponse{Brokers: response.Brokers, ClusterID: response.ClusterID}
	memory := &c.copier.o.Memory
	var heapBytes int64
	listedBytes := 0
	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		listedBytes += metadataBytes(&t)
		if !wanted(*t.Topic) {
			continue
		}
		heapBytes += int64(listedTopicHeapBytes + len(*t.Topic) + listedPartitionHeapBytes*len(t.Partitions))
		if heapBytes > budget.LargestItemBytes(memory)/2 {
			memory.Mirroring.CountRefusal()
			return errTooManyTopics
		}
		selected.Topics = append(selected.Topics, t)
	}
	c.list = indexMetadata(&selected)
	c.listedBytes = listedBytes
	c.held.Set(heapBytes)
	return nil
}

func (c *catalog) dropList() {
	c.list = sourceMetadata{}
	c.listedBytes = 0
	c.held.Release()
}

// neededEntries returns those from which portableSettings takes its result. Most of a topic's
// entries are other defaults.
func neededEntries(entries []kmsg.DescribeConfigsResponseResourceConfig) []kmsg.DescribeConfigsResponseResourceConfig {
	portable := portableSettings(entries)
	var needed []kmsg.DescribeConfigsResponseResourceConfig
	for _, e := range entries {
		if _, used := portable[e.Name]; used || e.Name == timestampDifferenceKey {
			needed = append(needed, e)
		}
	}
	return slices.Clone(needed)
}
