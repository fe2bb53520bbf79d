package logstore

import (
	"kaas/internal/budget"
	"kaas/logstore/commit"
)

// What the store needs outside its shares is sized by the memory limit.
const (
	// journalMemoryRatio is the limit divided by the journal halves of all log directories, one of
	// each. All takeovers together keep as much of other brokers' journals in memory.
	journalMemoryRatio    = 16
	leastJournalHalfBytes = 1 << 20
	// sealedIndexMemoryRatio is the limit divided by the sealed indexes that are read into the heap
	// between two sweeps. Their aborted transactions get as much.
	sealedIndexMemoryRatio = 64
	// pageTableMemoryRatio is the limit divided by the page tables of mapped segments.
	pageTableMemoryRatio = 32
)

func (s *Store) initMemory() {
	if s.options.Memory != nil {
		s.memory = *s.options.Memory
	}
	if s.memory.LimitBytes == 0 {
		s.memory.LimitBytes = budget.Unlimited
	}
	s.segments.Cache.LimitHeapIndexes(s.memory.LimitBytes / sealedIndexMemoryRatio)
	s.segments.Cache.CountMapsIn(budget.NewShare("", s.memory.LimitBytes/pageTableMemoryRatio))
	s.segments.LimitAborted(s.memory.LimitBytes / sealedIndexMemoryRatio)
	s.sealedJournals = budget.NewShare("", s.memory.LimitBytes/journalMemoryRatio)
	s.segments.Deletions.CountIn(s.memory.Segments)
}

func (s *Store) journalHalfBytes() int64 {
	fitting := s.memory.LimitBytes / journalMemoryRatio / int64(len(s.options.Dirs))
	return min(max(fitting/leastJournalHalfBytes, 1)*leastJournalHalfBytes, commit.DefaultHalfBytes)
}

// MayHaveEvictedProducers says that transactions must be verified whatever the configuration is,
// because only the coordinator can fence an evicted producer. A restart resets the count of
// evictions, but leaves the share full.
func (s *Store) MayHaveEvictedProducers() bool {
	share := s.memory.Producers
	return share.Evictions() > 0 || share.UsedBytes() > share.MinimumBytes()/2
}
