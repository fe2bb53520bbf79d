package compaction

import "sync/atomic"

// Totals count the work of all rounds since the start of the store.
type Totals struct {
	CleanerRounds atomic.Int64 // successful ones
	// These include failed rounds. A round reads each dirty batch twice and each clean one once.
	CleanerReadBytes, CleanerWrittenBytes atomic.Int64
}

func (t *Totals) add(s *roundStats, failed bool) {
	if !failed {
		t.CleanerRounds.Add(1)
	}
	t.CleanerReadBytes.Add(s.bytesRead)
	t.CleanerWrittenBytes.Add(s.bytesWritten)
}

// roundStats count the work of one round.
type roundStats struct {
	keys                     int
	recordsRead, recordsKept int64
	bytesRead, bytesWritten  int64
	recordsWithoutKey        int64 // dropped: the topic was not always compacted
}
