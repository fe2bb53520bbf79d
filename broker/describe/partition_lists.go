package describe

import (
	"sync"
	"sync/atomic"
	"weak"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/meta"
)

// sharedListPartitions is the size from which a topic's list is worth sharing.
const sharedListPartitions = 8

// partitionLists lets Metadata responses share the lists of partitions, which they only read. When
// thousands of clients ask at once, a list for each would keep the garbage collector busy.
//
// The cache has the topics of one image, and is referenced weakly. It thus takes about as much as
// one response, and only while clients keep asking.
type partitionLists struct {
	current atomic.Pointer[weak.Pointer[listCache]]
}

type listCache struct {
	image   *meta.Image
	byTopic sync.Map // keyed by the immutable *meta.Topic
}

func (l *partitionLists) of(image *meta.Image, topic *meta.Topic) []kmsg.MetadataResponseTopicPartition {
	if len(topic.Partitions) < sharedListPartitions {
		return listPartitions(topic)
	}
	cache := &l.cache(image).byTopic
	list, found := cache.Load(topic)
	if !found {
		list, _ = cache.LoadOrStore(topic, listPartitions(topic))
	}
	return list.([]kmsg.MetadataResponseTopicPartition)
}

func (l *partitionLists) cache(image *meta.Image) *listCache {
	if reference := l.current.Load(); reference != nil {
		if cache := reference.Value(); cache != nil && cache.image == image {
			return cache
		}
	}
	cache := &listCache{image: image}
	l.current.Store(new(weak.Make(cache)))
	return cache
}

func listPartitions(topic *meta.Topic) []kmsg.MetadataResponseTopicPartition {
	list := make([]kmsg.MetadataResponseTopicPartition, len(topic.Partitions))
	// One array for the replica lists of all partitions: each partition has one
	// replica, the leader.
	replicas := make([]int32, len(topic.Partitions))
	for i := range topic.Partitions {
		replicas[i] = topic.Partitions[i].Leader
		p := &list[i]
		p.Default()
		p.Partition, p.Leader, p.LeaderEpoch = int32(i), topic.Partitions[i].Leader, topic.Partitions[i].LeaderEpoch
		if p.Leader < 0 {
			p.ErrorCode = kerr.LeaderNotAvailable.Code
			continue
		}
		p.Replicas, p.ISR = replicas[i:i+1:i+1], replicas[i:i+1:i+1]
	}
	return list
}
