package assignor

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
)

func TestSharedTopicsSaveMemoryAndChangeNoPlan(t *testing.T) {
	const size = 600
	var topics []TopicID
	for i := range size {
		topics = append(topics, TopicID{byte(i >> 8), byte(i)})
	}
	lists := [][]TopicID{topics, topics[:size/2], topics[size/3:]}
	var shared, separate []Member
	for i := range size {
		shared = append(shared, Member{ID: fmt.Sprint(i), Topics: lists[i%3]})
		separate = append(separate, Member{ID: fmt.Sprint(i), Topics: slices.Clone(lists[i%3])})
	}
	partitions := func(TopicID) int32 { return 2 }
	shared[0].Current = Uniform(shared[:1], partitions)[0]
	separate[0].Current = shared[0].Current
	for _, name := range []string{NameUniform, NameRange} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		plan := ByName(name)(shared, partitions)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 2000*size {
			t.Errorf("%s has allocated %d bytes", name, allocated)
		}
		if !slices.EqualFunc(plan, ByName(name)(separate, partitions), Equal) {
			t.Errorf("%s makes another plan for shared topics", name)
		}
	}
}
