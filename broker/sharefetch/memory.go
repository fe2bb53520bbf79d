package sharefetch

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/served"
)

const (
	// sharePartitionBytes is the memory of a share partition without its machine.
	sharePartitionBytes = 1 << 10
	// offsetBytes is the memory of an offset whose state differs from that of its neighbours, on the
	// leader and the coordinator together.
	offsetBytes = 128
	// minOffsets may always be in flight in a share partition, so that its group makes progress.
	minOffsets = 8
	// fragmentedBytes is a machine with about 100 ranges of records in different states.
	fragmentedBytes = 8 << 10
)

// usage has the sums over all share partitions.
type usage struct {
	partitions atomic.Int64
	// bytes is what they have taken of GroupMemory.
	bytes atomic.Int64
	// offsets are those in flight.
	offsets atomic.Int64
}

// Usage returns the number of share partitions in memory, and of their offsets in flight.
func (s *Server) Usage() (partitions, offsets int64) {
	return s.usage.partitions.Load(), s.usage.offsets.Load()
}

// baseBytes is what a share partition of this group is charged besides its machine.
func baseBytes(group string) int64 { return sharePartitionBytes + int64(len(group)) }

// hasMemory leaves the last tenth of GroupMemory to the members of groups. Share partitions can always
// have a tenth, so that a flood of new groups does not stop the existing share groups.
func (s *Server) hasMemory(bytes int64) bool {
	tenth := s.GroupMemory.LimitBytes() / 10
	return s.usage.bytes.Load()+bytes <= tenth || s.GroupMemory.FreeBytes()-bytes >= tenth
}

// charge counts memory of share partitions. bytes may be negative.
func (s *Server) charge(bytes int64) {
	s.usage.bytes.Add(bytes)
	s.GroupMemory.Release(-bytes)
}

// refuseForMemory reports that a share partition is not loaded. It returns REPLICA_NOT_AVAILABLE,
// which clients retry.
func (s *Server) refuseForMemory(group string, p *served.Partition) *kerr.Error {
	s.GroupMemory.CountRefusal()
	s.Faults.Warn(s.Logger,
		"a share fetch is refused because the memory for groups is full; "+
			"raise the memory limit, add brokers or use fewer share groups",
		"group", group, "topic", p.TopicName, "partition", p.Index,
		"limit_bytes", s.GroupMemory.LimitBytes())
	return kerr.ReplicaNotAvailable
}

func (s *Server) halfFull() bool { return s.GroupMemory.UsedBytes() > s.GroupMemory.LimitBytes()/2 }

// mayLoad reports whether stored state with so many ranges fits, which open could not know. If not,
// other share partitions have the memory, and free it as their records are finished.
func (s *Server) mayLoad(ranges int) bool {
	return ranges <= minOffsets || s.usage.bytes.Load() <= s.GroupMemory.LimitBytes()
}

// maxOffsets returns how many offsets the share partition may have in flight.
//
// Acquired records take almost no memory. But acknowledgements can give each a state of its own, and
// cannot be refused. So the offsets of all share partitions are limited to what GroupMemory could hold
// in that case. They are not charged, because the case is rare. The first share partitions may have
// taken them all, so the others get an equal part until twice as many are in flight.
//
// +checklocks:sp.mu
func (sp *sharePartition) maxOffsets() int64 {
	s := sp.server
	limit := s.GroupMemory.LimitBytes()
	// The limit may include a loan, and twice that would not fit the broker's memory.
	fitting := max(min(limit, s.GroupMemory.PlannedBytes()), limit/2) / offsetBytes
	partitions, total := s.Usage()
	if total >= 2*fitting || s.GroupMemory.UsedBytes() > limit {
		return minOffsets
	}
	if sp.machineBytes > fragmentedBytes && s.halfFull() { // the rest is for other groups
		return max(sp.offsets, minOffsets)
	}
	return max(sp.offsets+fitting-total, fitting/max(partitions, 1), minOffsets)
}

// countMemory updates the server's usage after a change of the machine.
//
// +checklocks:sp.mu
func (sp *sharePartition) countMemory() {
	s, m := sp.server, sp.machine
	if m.MemoryBytes() > sharePartitionBytes && s.halfFull() {
		m.Trim()
	}
	if bytes := m.MemoryBytes(); bytes != sp.machineBytes {
		s.charge(bytes - sp.machineBytes)
		sp.machineBytes = bytes
	}
	if offsets := m.Offsets(); offsets != sp.offsets {
		s.usage.offsets.Add(offsets - sp.offsets)
		sp.offsets = offsets
	}
}
