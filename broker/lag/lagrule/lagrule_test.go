package lagrule

import (
	"fmt"
	"testing"

	"kaas/codec/offsetgap"
)

func TestUncommittedPartitions(t *testing.T) {
	topics := Topics{}
	topics.AddOffset("b", 2)
	topics.AddOffset("b", 0)
	for _, topic := range []string{"a", "b", "deleted"} {
		topics.AddConsumed(topic)
	}
	sizes := map[string]int{"a": 2, "b": 4, "unread": 1}
	for groupType, want := range map[string]string{"classic": "a0 a1 b1 b3 ", "share": ""} {
		got := ""
		for topic, partition := range topics.Uncommitted(groupType, func(topic string) int { return sizes[topic] }) {
			got += fmt.Sprintf("%s%d ", topic, partition)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", groupType, got, want)
		}
	}
}

func TestOffsets(t *testing.T) {
	const start, end = 10, 100
	gaps := offsetgap.List{{From: 2, To: 4}, {From: 50, To: 80}}
	for committed, want := range map[int64]int64{NoOffset: 60, 0: 68, 20: 50, 100: 0, 999: 0} {
		if got := Offsets(committed, end, Skipped(committed, start, end, gaps)); got != want {
			t.Errorf("from %d: got %d, want %d", committed, got, want)
		}
	}
}
