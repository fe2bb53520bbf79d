package meta

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestImageFindsCollisionsAndCountsPartitions(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	randomName := func() string {
		name := make([]byte, 1+random.IntN(6))
		for i := range name {
			name[i] = "a-Z._"[random.IntN(5)]
		}
		return string(name)
	}
	image := NewImage("", 0, 0, nil, nil)
	for range 1000 {
		added := &Topic{Name: randomName(), Partitions: make([]PartitionInfo, random.IntN(4))}
		image = image.WithTopics([]*Topic{added}, []string{randomName()})
		name, partitions := randomName(), 0
		collides := func(other *Topic) bool { return other.Name != name && TopicNamesCollide(other.Name, name) }
		found := image.CollidingTopic(name)
		if (found != nil) != slices.ContainsFunc(image.Topics(), collides) || found != nil && !collides(found) {
			t.Fatalf("%s collides with %v", name, found)
		}
		for _, topic := range image.Topics() {
			partitions += len(topic.Partitions)
		}
		if image.PartitionCount() != partitions {
			t.Fatalf("%d partitions are counted, want %d", image.PartitionCount(), partitions)
		}
	}
}
