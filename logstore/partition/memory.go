package partition

import (
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

const (
	// MemoryPerIndexEntryBytes of the memory limit allow one entry in the indexes of active
	// segments, which takes about 30 bytes.
	MemoryPerIndexEntryBytes = 2048
	// MemoryPerAbortedBytes of the limit allow one more aborted transaction in each active segment.
	MemoryPerAbortedBytes = 128 << 10

	// RemoteSegmentBytes covers an entry of the remote list and one of the archived list.
	RemoteSegmentBytes = 256
	// sealBytes covers the smallest indexes of a segment that waits for the janitor.
	sealBytes       = 1024
	abortedTxnBytes = 32

	// While the memory for segments is full, they grow to between these sizes.
	leastGrownBytes = 1 << 20
	mostGrownBytes  = 1 << 30
	// remoteGrowthRatio keeps the active segment of a tiered log small beside the part in the
	// bucket, which need not fit the volume.
	remoteGrowthRatio = 64
	// leastAbortedToRoll take much more memory than the segment that a roll adds.
	leastAbortedToRoll = 128

	// trimTries is how often TrimProducers waits for a busy log, a millisecond each.
	trimTries = 100
)

// Memory counts what the logs of a store keep in memory, and makes the decisions that depend on it.
// An active segment is part of its partition, which is in another share of the budget.
type Memory struct {
	Producers *producer.Pool

	segments     *budget.Share
	indexEntries int64
	// These bound the aborted transactions of one active segment, and of all.
	maxAborted, maxActiveAborted int64

	activeBytes   atomic.Int64
	activeAborted atomic.Int64
	warned        atomic.Bool
}

// memoryTally is what one log has in Memory.
type memoryTally struct {
	activeBytes   int64 // about the size of the active segment, whose index is in memory
	listBytes     int64
	activeAborted int64
	rollDelayed   bool // the roll of the active segment has been counted as refused
}

// NewMemory returns the Memory of a store with this budget.
func NewMemory(b *budget.Budget, clock *Clock) *Memory {
	m := &Memory{
		Producers:        producer.NewPool(b.Producers, clock.StepMs),
		segments:         b.Segments,
		indexEntries:     max(b.LimitBytes/MemoryPerIndexEntryBytes, 1),
		maxAborted:       b.LimitBytes / MemoryPerAbortedBytes,
		maxActiveAborted: b.Segments.PlannedBytes() / 4 / abortedTxnBytes,
	}
	m.Producers.UseClock(clock.UpMs)
	b.Producers.OnLimitChange(m.TrimProducers)
	return m
}

// TrimProducers packs and forgets idle producers until they fit their share.
func (m *Memory) TrimProducers() {
	for try := 0; try < trimTries && !m.Producers.Trim(); try++ {
		time.Sleep(time.Millisecond)
	}
}

// MaxAborted is how many aborted transactions a segment should have at most.
func (m *Memory) MaxAborted() int64 { return m.maxAborted }

// ActiveBytes is about the size of all active segments.
func (m *Memory) ActiveBytes() int64 { return m.activeBytes.Load() }

// IndexIntervalBytes is index.interval.bytes, or more if the indexes of logBytes would not fit the
// memory otherwise. A lookup in a sparser index reads more batch headers.
func (m *Memory) IndexIntervalBytes(c *Config, logBytes int64) int64 {
	return max(int64(c.IndexIntervalBytes), logBytes/m.indexEntries)
}

// indexEntryDue decides on an index entry at a position of an active segment.
func (m *Memory) indexEntryDue(t *memoryTally, c *Config, position, sinceBytes int64) bool {
	const countedEveryBytes = 64 << 10 // keeps most appends from writing the store's counter
	if position-t.activeBytes >= countedEveryBytes {
		m.countActive(t, position)
	}
	return sinceBytes > m.IndexIntervalBytes(c, m.ActiveBytes())
}

func (m *Memory) countActive(t *memoryTally, sizeBytes int64) {
	m.activeBytes.Add(sizeBytes - t.activeBytes)
	t.activeBytes = sizeBytes
}

// countSegments brings the tally of l up to date.
//
// +checklocks:l.mu
func (m *Memory) countSegments(l *Log) {
	all := l.Segments().All
	if len(all) == 0 {
		m.countAborted(&l.memory, 0)
		m.segments.Release(l.memory.listBytes)
		l.memory.listBytes = 0
		return
	}
	bytes := int64(len(all)-1) * segment.HeapBytes
	for _, seal := range l.seals {
		bytes += sealBytes + seal.Snapshot.EncodedBytes()
		bytes += int64(seal.Segment.Txns.InMemory()) * abortedTxnBytes
	}
	if list := l.Remote(); list != nil {
		segments, aborted := list.Counts()
		bytes += segments*RemoteSegmentBytes + aborted*abortedTxnBytes
	}
	m.segments.Take(bytes - l.memory.listBytes) // nobody waits for this share, so it may be negative
	l.memory.listBytes = bytes
	m.countAborted(&l.memory, all[len(all)-1].Txns.InMemory())
}

func (m *Memory) countAborted(t *memoryTally, count int) {
	more := int64(count) - t.activeAborted
	t.activeAborted += more
	m.activeAborted.Add(more)
	m.segments.Take(more * abortedTxnBytes)
}

// tooManyAborted says that an active segment must roll, so that its aborted transactions can leave
// the memory.
func (m *Memory) tooManyAborted(active *segment.Segment) bool {
	count := int64(active.Txns.InMemory())
	crowded := m.activeAborted.Load() > m.maxActiveAborted
	return count > m.maxAborted || crowded && count >= leastAbortedToRoll
}

// admitRoll decides on a roll that the configuration asks for, before an append of nextBytes.
//
// While the memory for segments is full, the active segment must first be as large as those before
// it. Their number then grows with the logarithm of the log's size. Retention and compaction go on,
// since they shrink the older part, and a log's only segment always rolls.
//
// +checklocks:l.mu
func (m *Memory) admitRoll(l *Log, nextBytes int) bool {
	if m.segments.FreeBytes() >= segment.HeapBytes {
		return true
	}
	local, remote := l.Segments(), l.Remote()
	if len(local.All) == 1 && remote == nil {
		return true
	}
	sizeBytes := local.Active().SizeBytes.Load()
	wantedBytes := max(l.SizeBytes()-sizeBytes, leastGrownBytes)
	if remote != nil {
		wantedBytes = max(wantedBytes, remote.SizeBytes()/remoteGrowthRatio)
	}
	if sizeBytes+int64(nextBytes) > min(wantedBytes, mostGrownBytes) {
		return true
	}
	if l.memory.rollDelayed {
		return false
	}
	l.memory.rollDelayed = true
	m.segments.CountRefusal()
	if !m.warned.Swap(true) {
		l.Logger().Warn("the memory for segments is full, so they grow beyond segment.ms and "+
			"segment.bytes and are deleted later; raise those keys, shorten the retention or raise "+
			"the memory limit", "segments", len(local.All), "limitBytes", m.segments.LimitBytes())
	}
	return false
}
