// Package lagrule says which partitions and offsets count as a group's lag. Brokers and client commands
// share it, so it imports nothing of the broker.
//
// A group reads a topic if it has an offset in it, or a member that consumes it. Every partition of such
// a topic counts. One without a committed offset counts from its log start offset, because only the
// consumers know where they will begin.
package lagrule

import (
	"iter"
	"maps"
	"slices"

	"kaas/codec/offsetgap"
)

// NoOffset stands for the offset of a partition that the group has not committed.
const NoOffset = -1

// Topics are those that a group reads, each with the partitions in which it has an offset.
type Topics map[string][]int32

// AddOffset notes a committed offset.
func (t Topics) AddOffset(topic string, partition int32) { t[topic] = append(t[topic], partition) }

// AddConsumed notes a topic that a member consumes.
func (t Topics) AddConsumed(topic string) {
	if _, known := t[topic]; !known {
		t[topic] = nil
	}
}

// Uncommitted yields the partitions that count although they have no offset, sorted by topic and number.
// partitions returns how many a topic has. A share group has none, because the broker chooses its
// start offsets, by default at the end.
func (t Topics) Uncommitted(groupType string, partitions func(topic string) int) iter.Seq2[string, int32] {
	return func(yield func(string, int32) bool) {
		if groupType == "share" {
			return
		}
		for _, topic := range slices.Sorted(maps.Keys(t)) {
			committed := t[topic]
			slices.Sort(committed)
			for partition := range int32(partitions(topic)) {
				if _, found := slices.BinarySearch(committed, partition); !found && !yield(topic, partition) {
					return
				}
			}
		}
	}
}

// Skipped counts the offsets from the committed one to the end that are no lag: those in gaps, and
// for NoOffset also those below the log start offset.
func Skipped(committed, start, end int64, gaps offsetgap.List) int64 {
	if committed == NoOffset {
		return start + gaps.Count(start, end)
	}
	return gaps.Count(committed, end)
}

// Offsets is a partition's lag. It is never negative, although a client may commit any offset.
func Offsets(committed, end, skipped int64) int64 { return max(end-max(committed, 0)-skipped, 0) }
