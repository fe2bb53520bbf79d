package logstore

import (
	"time"

	"kaas/internal/base/budget"
	"kaas/internal/storage/commit"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
)

// What the store needs outside its shares is sized by the memory limit.
const (
	// journalMemoryRatio is the limit divided by the journal halves of all log directories, one of
	// each. All takeovers together keep as much of other brokers' journals in memory.
	journalMemoryRatio    = 16
	leastJournalHalfBytes = 1 << 20
	// memoryPerRecoveryBytes of the limit allow one more concurrent recovery or takeover in a log
	// directory. Each has about 2 MiB of buffers.
	memoryPerRecoveryBytes = 32 << 20
	// memoryPerIndexEntryBytes of the limit allow one entry in the indexes of active segments, which
	// takes about 30 bytes.
	memoryPerIndexEntryBytes = 2048
	// sealedIndexMemoryRatio is the limit divided by the sealed indexes that are read into the heap
	// between two sweeps. Their aborted transactions get as much.
	sealedIndexMemoryRatio = 64
	// pageTableMemoryRatio is the limit divided by the page tables of mapped segments.
	pageTableMemoryRatio = 32
	// memoryPerAbortedBytes of the limit allow one more aborted transaction in each active segment.
	memoryPerAbortedBytes = 128 << 10
	// recoveredSnapshotBytes is how much of a partition's snapshots may wait for the janitor to start.
	// Each segment allows smallSnapshotBytes more, because writing it out takes several syncs.
	recoveredSnapshotBytes = 8 << 10
	smallSnapshotBytes     = 256
	// trimTries is how often a recovery waits for a busy partition to give up producers, a
	// millisecond each. Appends do the rest.
	trimTries = 100
)

func (s *Store) initMemory() {
	if s.options.Memory != nil {
		s.memory = *s.options.Memory
	}
	if s.memory.LimitBytes == 0 {
		s.memory.LimitBytes = budget.Unlimited
	}
	s.segments.LimitHeapIndexes(s.memory.LimitBytes / sealedIndexMemoryRatio)
	s.segments.CountMapsIn(budget.NewShare("", s.memory.LimitBytes/pageTableMemoryRatio))
	s.segments.LimitAborted(s.memory.LimitBytes / sealedIndexMemoryRatio)
	s.producerPool = producer.NewPool(s.memory.Producers, s.clockStepMs)
	s.memory.Producers.OnLimitChange(s.trimProducers)
	s.sealedJournals = budget.NewShare("", s.memory.LimitBytes/journalMemoryRatio)
	s.segments.CountDeletedIn(s.memory.Segments)
	s.segmentMemory = segmentMemory{
		share:            s.memory.Segments,
		logger:           s.logger,
		maxAborted:       s.memory.LimitBytes / memoryPerAbortedBytes,
		maxActiveAborted: s.memory.Segments.PlannedBytes() / 4 / abortedTxnBytes,
	}
}

func (s *Store) journalHalfBytes() int64 {
	fitting := s.memory.LimitBytes / journalMemoryRatio / int64(len(s.options.Dirs))
	return min(max(fitting/leastJournalHalfBytes, 1)*leastJournalHalfBytes, commit.DefaultHalfBytes)
}

// recoveryGate bounds the memory of the recoveries in one log directory. Each directory has its
// own, because a recovery on a frozen volume never leaves.
type recoveryGate struct {
	running chan struct{}
	// large is held by the one recovery with many producers, which are not yet in the pool.
	large chan struct{}
}

func (s *Store) newRecoveryGate() recoveryGate {
	return recoveryGate{
		running: make(chan struct{}, max(s.memory.LimitBytes/memoryPerRecoveryBytes, 2)),
		large:   make(chan struct{}, 1),
	}
}

// admitRecovery waits until t may run. Call done without the partition's lock.
func (p *Partition) admitRecovery(t *recovery.Task) (done func()) {
	gate := p.logDir().recoveries
	gate.running <- struct{}{}
	large := false
	t.MaxProducers = p.store.producerPool.Capacity()
	t.AwaitMemory = func() {
		gate.large <- struct{}{}
		large = true
	}
	return func() {
		p.store.trimProducers()
		if large {
			<-gate.large
		}
		<-gate.running
	}
}

func (s *Store) trimProducers() {
	for try := 0; try < trimTries && !s.producerPool.Trim(); try++ {
		<-time.After(time.Millisecond)
	}
}

// MayHaveEvictedProducers says that transactions must be verified whatever the configuration is,
// because only the coordinator can fence an evicted producer. A restart resets the count of
// evictions, but leaves the share full.
func (s *Store) MayHaveEvictedProducers() bool {
	share := s.memory.Producers
	return share.Evictions() > 0 || share.UsedBytes() > share.MinimumBytes()/2
}

// setProducers replaces the partition's producers, in the pool too.
//
// +checklocks:p.mu
func (p *Partition) setProducers(states *producer.States) {
	if states == p.producers {
		return
	}
	p.producers.Leave()
	p.producers = states
	states.Join(p.store.producerPool, &p.mu, p.store.upMs())
}

// writeRecoveredSnapshots writes large snapshots that a start has made. Those of all partitions
// together can exceed the memory.
func (p *Partition) writeRecoveredSnapshots(t *recovery.Task) {
	if t.SnapshotBytes <= recoveredSnapshotBytes+smallSnapshotBytes*len(p.segments.Load().All) {
		return
	}
	if err := p.writeOut(); err != nil {
		p.store.logger.Warn("producer snapshot not written; retrying later",
			"topic", p.topic, "partition", p.id, "error", err)
	}
}

// indexIntervalBytes is index.interval.bytes, or more if the indexes of logBytes would not fit the
// memory otherwise. A lookup in a sparser index reads more batch headers.
func (s *Store) indexIntervalBytes(c *Config, logBytes int64) int64 {
	entries := max(s.memory.LimitBytes/memoryPerIndexEntryBytes, 1)
	return max(int64(c.IndexIntervalBytes), logBytes/entries)
}

// indexEntryDue decides on an index entry at a position of the active segment.
//
// +checklocks:p.mu
func (p *Partition) indexEntryDue(c *Config, position, sinceBytes int64) bool {
	const countedEveryBytes = 64 << 10 // keeps most appends from writing the shared counter
	if position-p.activeBytes >= countedEveryBytes {
		p.countActive(position)
	}
	return sinceBytes > p.store.indexIntervalBytes(c, p.store.activeBytes.Load())
}

// +checklocks:p.mu
func (p *Partition) countActive(sizeBytes int64) {
	p.store.activeBytes.Add(sizeBytes - p.activeBytes)
	p.activeBytes = sizeBytes
}
