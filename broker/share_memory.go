package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/internal/served"
)

const (
	// sharePartitionBytes is the memory of a share partition without its machine. If the share for
	// groups has none left, a fetch gets REPLICA_NOT_AVAILABLE, which clients retry.
	sharePartitionBytes = 1 << 10
	// shareOffsetBytes is the memory of an offset whose state differs from that of its neighbours,
	// on the leader and the coordinator together.
	shareOffsetBytes = 128
	// shareLeastOffsets may always be in flight in a share partition, so that its group goes on.
	shareLeastOffsets = 8
	// shareFragmentedBytes is a machine with about 100 ranges of records in different states.
	shareFragmentedBytes = 8 << 10
)

func sharePartitionCost(group string) int64 { return sharePartitionBytes + int64(len(group)) }

// hasMemory leaves the last tenth of the share for groups to their members. Share partitions can
// always have a tenth, so that a flood of new groups does not stop the existing share groups.
func (t *shareTable) hasMemory(bytes int64) bool {
	tenth := t.memory.LimitBytes() / 10
	return t.usedBytes.Load()+bytes <= tenth || t.memory.FreeBytes()-bytes >= tenth
}

// charge counts memory of share partitions. bytes may be negative.
func (t *shareTable) charge(bytes int64) {
	t.usedBytes.Add(bytes)
	t.memory.Release(-bytes)
}

// refuse reports that a share partition is not loaded for lack of memory.
func (t *shareTable) refuse(group string, state *served.Partition) *kerr.Error {
	t.memory.CountRefusal()
	t.broker.data.faults.Warn(t.broker.Logger,
		"a share fetch is refused because the memory for groups is full; "+
			"raise the memory limit, add brokers or use fewer share groups",
		"group", group, "topic", state.TopicName, "partition", state.Index,
		"limit_bytes", t.memory.LimitBytes())
	return kerr.ReplicaNotAvailable
}

func (t *shareTable) halfFull() bool { return t.memory.UsedBytes() > t.memory.LimitBytes()/2 }

// maxOffsets is how many offsets the share partition may have in flight.
//
// Acquired records take almost no memory, but acknowledgements can give each a state of its own,
// and cannot be refused. So the offsets of all share partitions are limited to what the share
// could hold in that case. They are not charged, because it is rare. Those that came first may have
// taken them all, so the others get an equal part until twice as many are in flight.
//
// +checklocks:s.mu
func (s *sharePartition) maxOffsets() int64 {
	t := s.table
	limit := t.memory.LimitBytes()
	// Twice a loan would not fit the pool.
	fitting := max(min(limit, t.memory.PlannedBytes()), limit/2) / shareOffsetBytes
	total := t.offsets.Load()
	if total >= 2*fitting || t.memory.UsedBytes() > limit {
		return shareLeastOffsets
	}
	if s.machineBytes > shareFragmentedBytes && t.halfFull() { // the rest is for other groups
		return max(s.offsets, shareLeastOffsets)
	}
	return max(s.offsets+fitting-total, fitting/max(t.partitions.Load(), 1), shareLeastOffsets)
}

// mayLoad decides on stored state with so many ranges, which open could not know. If it is false,
// other share partitions have the memory, and free it as their records are finished.
func (t *shareTable) mayLoad(ranges int) bool {
	return ranges <= shareLeastOffsets || t.usedBytes.Load() <= t.memory.LimitBytes()
}

// countMemory follows each change of the machine.
//
// +checklocks:s.mu
func (s *sharePartition) countMemory() {
	t, m := s.table, s.machine
	if m.MemoryBytes() > sharePartitionBytes && t.halfFull() {
		m.Trim()
	}
	if bytes := m.MemoryBytes(); bytes != s.machineBytes {
		t.charge(bytes - s.machineBytes)
		s.machineBytes = bytes
	}
	if offsets := m.Offsets(); offsets != s.offsets {
		t.offsets.Add(offsets - s.offsets)
		s.offsets = offsets
	}
}
