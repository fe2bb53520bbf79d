package logstore

import (
	"log/slog"
	"sync/atomic"

	"kaas/internal/base/budget"
	"kaas/internal/storage/tier"
	"kaas/logstore/segment"
)

const (
	// remoteSegmentBytes covers an entry of the remote list and one of the archived list.
	remoteSegmentBytes = 256
	// pendingSealBytes covers the smallest indexes of a segment that waits for the janitor.
	pendingSealBytes = 1024
	abortedTxnBytes  = 32

	// While the share is full, segments grow to between these sizes.
	leastGrownBytes = 1 << 20
	mostGrownBytes  = 1 << 30
	// remoteGrowthRatio keeps the active segment of a tiered log small beside the part in the
	// bucket, which need not fit the volume.
	remoteGrowthRatio = 64
	// leastAbortedToRoll take much more memory than the segment that a roll adds.
	leastAbortedToRoll = 128
)

// segmentMemory counts the segments of all partitions in their share, and decides on the rolls that
// depend on memory. An active segment is part of its partition, which is in another share.
type segmentMemory struct {
	share  *budget.Share
	logger *slog.Logger
	// These bound the aborted transactions of one active segment, and of all.
	maxAborted, maxActiveAborted int64

	activeAborted atomic.Int64
	warned        atomic.Bool
}

// segmentTally is what one partition has in segmentMemory.
type segmentTally struct {
	listBytes     int64
	activeAborted int64
	delayed       bool // the roll of the active segment has been counted as refused
}

// count brings a partition's tally up to date.
//
// +checklocks:p.mu
func (m *segmentMemory) count(p *Partition) {
	all := p.segments.Load().All
	if len(all) == 0 {
		m.release(&p.tally)
		return
	}
	bytes := int64(len(all)-1) * segment.HeapBytes
	for _, seal := range p.pending {
		bytes += pendingSealBytes + seal.snapshot.EncodedBytes()
		bytes += int64(seal.segment.AbortedCount()) * abortedTxnBytes
	}
	if r := p.remote.List(); r != nil {
		segments, aborted := r.Counts()
		bytes += segments*remoteSegmentBytes + aborted*abortedTxnBytes
	}
	m.share.Take(bytes - p.tally.listBytes) // nobody waits for this share, so it may be negative
	p.tally.listBytes = bytes
	m.countAborted(&p.tally, all[len(all)-1].AbortedCount())
}

// setRemote publishes a partition's remote segments and counts them.
func (m *segmentMemory) setRemote(p *Partition, r *tier.List) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remote.Publish(r)
	m.count(p)
}

func (m *segmentMemory) countAborted(t *segmentTally, count int) {
	more := int64(count) - t.activeAborted
	t.activeAborted += more
	m.activeAborted.Add(more)
	m.share.Take(more * abortedTxnBytes)
}

func (m *segmentMemory) release(t *segmentTally) {
	m.countAborted(t, 0)
	m.share.Release(t.listBytes)
	t.listBytes = 0
}

// tooManyAborted says that an active segment must roll, so that its aborted transactions can leave
// the memory.
func (m *segmentMemory) tooManyAborted(active *segment.Segment) bool {
	count := int64(active.AbortedCount())
	crowded := m.activeAborted.Load() > m.maxActiveAborted
	return count > m.maxAborted || crowded && count >= leastAbortedToRoll
}

// admitRoll decides on a roll that the configuration asks for, before an append of nextBytes.
//
// While the share is full, the active segment must first be as large as those before it. Their
// number then grows with the logarithm of the log's size. Retention and compaction go on, since
// they shrink the older part, and a log's only segment always rolls.
//
// +checklocks:p.mu
func (m *segmentMemory) admitRoll(p *Partition, nextBytes int) bool {
	if m.share.FreeBytes() >= segment.HeapBytes {
		return true
	}
	list, remote := p.segments.Load(), p.remote.List()
	if len(list.All) == 1 && remote == nil {
		return true
	}
	sizeBytes := list.Active().SizeBytes.Load()
	wantedBytes := max(p.totalBytes.Load()-sizeBytes, leastGrownBytes)
	if remote != nil {
		wantedBytes = max(wantedBytes, remote.SizeBytes()/remoteGrowthRatio)
	}
	if sizeBytes+int64(nextBytes) > min(wantedBytes, mostGrownBytes) {
		return true
	}
	if p.tally.delayed {
		return false
	}
	p.tally.delayed = true
	m.share.CountRefusal()
	if !m.warned.Swap(true) {
		m.logger.Warn("the memory for segments is full, so they grow beyond segment.ms and segment.bytes "+
			"and are deleted later; raise those keys, shorten the retention or raise the memory limit",
			"topic", p.topic, "partition", p.id, "segments", len(list.All), "limitBytes", m.share.LimitBytes())
	}
	return false
}
