package meta

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestWithTopicsKeepsTheOrder(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	image, want := NewImage("", 0, 0, nil, nil), map[string]*Topic{}
	for step := range 300 {
		var set []*Topic
		var remove []string
		for range random.IntN(4) {
			remove = append(remove, fmt.Sprint(random.IntN(30)))
			delete(want, remove[len(remove)-1])
		}
		for range random.IntN(4) {
			topic := &Topic{Name: fmt.Sprint(random.IntN(30)), ID: NewUUID()}
			set, want[topic.Name] = append(set, topic), topic
		}
		image = image.WithTopics(set, remove)
		same := func(topic *Topic, name string) bool { return topic == want[name] }
		if !slices.EqualFunc(image.Topics(), slices.Sorted(maps.Keys(want)), same) {
			t.Fatalf("step %d: the sorted topics differ from those that were set", step)
		}
	}
}
