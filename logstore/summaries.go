package logstore

import (
	"time"

	"kaas/internal/limits"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
	"kaas/logstore/volume"
)

// This file writes and reads the summaries of a log directory, which package journal explains.

const (
	// New summaries are written when the journal has taken summariesEveryBytes, and
	// summariesCostRatio times the size of the last ones. A start reads about that much of the logs.
	summariesEveryBytes = 32 << 20
	summariesCostRatio  = 48
	// A summary has an index entry for each summaryStrideRatio-th of summariesEveryBytes.
	summaryStrideRatio = 256
	// summariesMemoryRatio bounds the file by the memory limit. It is in memory three times.
	summariesMemoryRatio = 128
	// A log whose records are not committed within summaryPatience is left out.
	summaryPatience = 200 * time.Millisecond
	summaryPoll     = time.Millisecond
)

type takenSummary struct {
	p         *Partition
	openCount int32
	endOffset int64
	encoded   []byte
}

// halfWrittenBack is commit.PipelineOptions.WrittenBack.
func (s *Store) halfWrittenBack(d *logDir, halfBytes int64) {
	if s.Shared() || s.OnNetwork() || d.summariesDueBytes.Add(-halfBytes) > 0 {
		return
	}
	sizeBytes, err := s.writeSummaries(d)
	if err != nil {
		s.logger.Warn("summaries not written; the next recovery reads more", "dir", d.path, "error", err)
	}
	d.summariesDueBytes.Store(max(s.options.summariesEveryBytes, summariesCostRatio*sizeBytes))
}

func (s *Store) writeSummaries(d *logDir) (sizeBytes int64, err error) {
	d.checkpointMu.Lock() // see dropSummaries
	defer d.checkpointMu.Unlock()
	maxBytes := min(s.memory.LimitBytes/summariesMemoryRatio, limits.StoreFileBytes/2)
	var taken []takenSummary
	for _, p := range s.All() {
		if p.logDir() != d {
			continue
		}
		openCount := p.OpenCount()
		summary := p.Files().Summarize(s.options.summariesEveryBytes / summaryStrideRatio)
		if summary == nil {
			continue
		}
		if b := summary.Encode(); sizeBytes+int64(len(b)) <= maxBytes {
			taken = append(taken, takenSummary{p, openCount, summary.EndOffset, b})
			sizeBytes += int64(len(b))
		}
	}
	encoded := committedSummaries(d, taken)
	status := d.Commits.Status()
	if len(encoded) == 0 || status.State != commit.JournalReady {
		return 0, nil
	}
	return sizeBytes, journal.WriteSummaries(s.fs, d.path, status.ID, status.LastBlock, encoded)
}

// committedSummaries waits for the commits that are under way. A log that was recovered meanwhile
// may have other records at the same offsets.
func committedSummaries(d *logDir, taken []takenSummary) (encoded [][]byte) {
	deadline := time.Now().Add(summaryPatience)
	for _, t := range taken {
		for t.p.DurableOffset() < t.endOffset && t.p.Err() == nil && time.Now().Before(deadline) {
			time.Sleep(summaryPoll)
		}
		if t.p.DurableOffset() >= t.endOffset && t.p.OpenCount() == t.openCount && t.p.logDir() == d {
			encoded = append(encoded, t.encoded)
		}
	}
	return encoded
}

// dropSummaries is part of the checkpoint that forgets partitions which have left. That precedes
// the creation of another one with the same name, and perhaps the same topic id.
//
// +checklocks:d.checkpointMu
func (s *Store) dropSummaries(d *logDir) error {
	d.summariesDueBytes.Store(0)
	return journal.RemoveSummaries(s.fs, d.path)
}

// readSummaries adds them to st, whose journal stays.
func (s *Store) readSummaries(d *logDir, st *volume.State, present map[checkpoint.Key]bool) {
	all, err := st.Journal.ReadSummaries()
	if err != nil {
		s.logger.Warn("summaries ignored; the recovery reads more", "dir", d.path, "reason", err)
	}
	d.summariesDueBytes.Store(0)
	st.Summaries = make(map[checkpoint.Key]*journal.Summary, len(all))
	for _, summary := range all {
		key := checkpoint.Key{Topic: summary.Topic, Partition: summary.Partition}
		st.Summaries[key] = summary
		if !present[key] {
			d.stale[key] = true
		}
	}
}
