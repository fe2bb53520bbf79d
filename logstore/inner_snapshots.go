package logstore

import (
	"time"

	"kaas/logstore/partition"
)

// A takeover reads and copies what follows a log's newest producer snapshot. These constants decide
// when a partition on a shared volume gets another one; package partition writes it.
const (
	// snapshotEveryBytes is how much a log may grow without a snapshot.
	snapshotEveryBytes = 16 << 20
	// snapshotSoonerBytes replaces it while all logs together have grown by more than
	// snapshotBacklogBytes, because a failover reads all of them. A snapshot takes five syncs or
	// more, so more frequent ones would undo what the commit journal saves.
	snapshotSoonerBytes  = 4 << 20
	snapshotBacklogBytes = 128 << 20
	// snapshotInterval is how often the logs are looked at. It bounds the snapshots of a fast one.
	snapshotInterval = 500 * time.Millisecond
)

func (s *Store) snapshotLimitBytes() int64 {
	total := int64(0)
	for _, p := range s.All() {
		total += p.Files().BytesSinceSnapshot()
	}
	if total > snapshotBacklogBytes {
		return snapshotSoonerBytes
	}
	return snapshotEveryBytes
}

// writeInnerSnapshots writes one for each log that has grown by more than so many bytes since its
// last. It does nothing without a fence.
func (s *Store) writeInnerSnapshots(bytes int64) {
	if !s.Shared() {
		return
	}
	for _, p := range s.All() {
		if s.shared.stopping() {
			return
		}
		if p.Files().BytesSinceSnapshot() <= bytes || p.Err() != nil {
			continue
		}
		edit := p.BeginEditAnyway() // the directory keeps its name meanwhile
		err := partition.WriteInnerSnapshot(&p.Log)
		edit.End()
		if err != nil && s.fence.Err() == nil {
			s.shared.warnings.Warn(p.Logger(), "producer snapshot not written; a takeover reads more", "error", err)
		}
	}
}
