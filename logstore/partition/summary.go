package partition

import (
	"kaas/logstore/index"
	"kaas/logstore/journal"
)

// summaryProducers bounds the producers of a summary, because appends wait while it is made.
const summaryProducers = 2048

// Summarize describes the active segment up to the log end, which may not be durable yet. The
// indexes get an entry for about each strideBytes. It returns nil for a segment that is shorter than
// that, and for a log whose recovery cannot use a summary.
func (f Files) Summarize(strideBytes int64) *journal.Summary {
	l := f.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || l.Mirror().File != nil || l.producers.Len() > summaryProducers {
		return nil
	}
	end, g := l.end.Position(), l.segments.active.Load()
	commitsSoon := l.Config().FlushMessages <= 1
	if end.At < strideBytes || end.Offset > l.DurableOffset() && !commitsSoon {
		return nil
	}
	aborted, err := g.Txns.Entries()
	if err != nil { // the recovery, and readers, deal with the file
		return nil
	}
	s := &journal.Summary{
		SummaryBounds: journal.SummaryBounds{
			TopicID: l.TopicID, Partition: l.ID,
			BaseOffset: end.Base, EndOffset: end.Offset, SizeBytes: end.At,
			IndexedFrom: l.Progress.RecordedPoint.Load(), SyncedOffset: l.Synced(),
		},
		Topic:     l.Topic,
		Aborted:   index.EncodeAbortedAll(aborted),
		Producers: l.producers.Encode(),
		Epochs:    l.epochs.AppendEntries(nil),
	}
	if entries := g.Index.Writable(); entries != nil {
		s.Offsets, s.Times = entries.EncodeSparse(s.IndexedFrom-end.Base, strideBytes)
	}
	return s
}
