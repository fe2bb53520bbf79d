package describe

import (
	"runtime"
	"slices"
	"testing"

	"kaas/meta"
)

func TestPartitionListsAreSharedUntilTheTopicChanges(t *testing.T) {
	var lists partitionLists
	image, topic := &meta.Image{}, &meta.Topic{}
	topic.Partitions = slices.Grow(topic.Partitions, sharedListPartitions)[:sharedListPartitions]
	defer runtime.KeepAlive(lists.cache(image))
	if first, second := lists.of(image, topic), lists.of(image, topic); &first[0] != &second[0] {
		t.Error("the list was built twice")
	}
	moved := &meta.Topic{Partitions: slices.Clone(topic.Partitions)}
	moved.Partitions[0].Leader = 7
	if leader := lists.of(image, moved)[0].Leader; leader != 7 {
		t.Errorf("the leader is %d after a move to 7", leader)
	}
	if _, kept := lists.cache(&meta.Image{}).byTopic.Load(topic); kept {
		t.Error("the lists of an earlier image are kept")
	}
}
