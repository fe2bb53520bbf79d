package recovery

import (
	"errors"

	"kaas/logstore/index"
	"kaas/logstore/journal"
	"kaas/logstore/producer"
)

// This file lets a recovery skip the part of the active segment that a journal.Summary describes.
// Whenever anything about the log is unusual, it reads the segment instead.

// summary returns the one that describes the last segment, or nil.
func (p *Plan) summary() *journal.Summary {
	s := p.Summary
	if s == nil || !p.JournalStays || s.TopicID != p.TopicID || len(p.Segments) == 0 ||
		p.Segments[len(p.Segments)-1].Base != s.BaseOffset {
		return nil
	}
	if p.Stop != nil || p.Kept != nil || p.Mirror != nil || p.Gaps.Due || p.HasDamageFile {
		return nil
	}
	return s
}

// summaryOf is Plan.summary once the journal is replayed.
func (l *draft) summaryOf(g *Segment) *journal.Summary {
	plan := l.dir.plan
	s := plan.summary()
	if s == nil || g.BaseOffset != s.BaseOffset || g.SizeBytes < s.SizeBytes || l.repaired || l.Unwritten != nil {
		return nil
	}
	if plan.Journal != nil && plan.Journal.Stale() > 0 {
		return nil
	}
	return s
}

// skipSummarized follows resume, which has returned at. It adds the index entries and leader epochs
// of a summary, and returns the position at which the scan goes on.
func (s *scanner) skipSummarized(g *Segment, b *index.Builder, at int64) int64 {
	l, summary := s.log, s.log.summaryOf(g)
	if summary == nil || summary.EndOffset < l.RecoveryPoint {
		return at
	}
	// The index files must reach where the summary's entries begin.
	if summary.IndexedFrom > g.BaseOffset && (at == 0 || summary.IndexedFrom > l.RecoveryPoint) {
		return at
	}
	if index.CheckOffsets(summary.Offsets, summary.SizeBytes) != nil || index.CheckTimes(summary.Times) != nil {
		return at
	}
	if later, offset := b.Continue(summary.Offsets, summary.Times); later > 0 {
		if err := s.dir.checkIndexEntry(g, later, offset); err != nil {
			s.dir.warnIndexRebuilt(g, err)
			s.dir.plan.Summary = nil
			*b = index.NewBuilder(g.BaseOffset, s.in.IndexIntervalBytes)
			return 0
		}
		at = later
	}
	l.Epochs.AssignEntries(summary.Epochs)
	l.epochsLost = false
	return at
}

// useSummary replaces the producers of a snapshot at the offset from by later ones, and returns
// where the replay goes on.
func (r *replayer) useSummary(from int64) int64 {
	l := r.log
	s := l.summaryOf(l.Active())
	// An earlier segment is replayed only if the snapshot at its end has yet to be made.
	if s == nil || from < s.BaseOffset || from >= s.EndOffset || s.EndOffset > l.EndOffset {
		return from
	}
	states, err := producer.Decode(s.Producers)
	aborted, abortedErr := index.DecodeAborted(s.Aborted, s.BaseOffset)
	if err := errors.Join(err, abortedErr); err != nil {
		r.dir.logger.Warn("summary ignored", "dir", l.Dir, "reason", err)
		return from
	}
	states.SnapshotOffset, states.Changed = l.Producers.SnapshotOffset, true // no snapshot has them
	r.useProducers(states)
	r.summarized = &aborted
	return s.EndOffset
}
