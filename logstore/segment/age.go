package segment

import "kaas/codec/batch"

// Age tells how old the batches of a segment are whose header has no timestamp. The append lock guards it.
type Age struct {
	// AppendedMs is the time of the last append; after a start, the modification time of the file.
	AppendedMs int64
	// AllTimed: every batch with records is known to have a timestamp. SomeUntimed: one is known to
	// have none. Neither is set while the batch headers of an existing file have not been read.
	AllTimed, SomeUntimed bool
}

// NewestMs is the time by which retention and the compaction lag judge the segment: its largest
// timestamp, or the last append if that is later and a batch may lack a timestamp. Call
// LoadMaxTimestamp first. The caller holds the append lock.
func (g *Segment) NewestMs() int64 { return g.Age.NewestMs(g.MaxTimestampMs) }

// NewestMs is Segment.NewestMs for a segment of this age with this largest timestamp.
func (a Age) NewestMs(maxTimestampMs int64) int64 {
	if a.AllTimed && maxTimestampMs >= 0 {
		return maxTimestampMs
	}
	return max(maxTimestampMs, a.AppendedMs)
}

// IsUntimed reports whether a batch has records and no timestamp.
func IsUntimed(v batch.View) bool { return v.MaxTimestamp() < 0 && v.RecordCount() > 0 }

// LoadMaxTimestamp makes MaxTimestampMs known. The caller holds the append lock.
func (g *Segment) LoadMaxTimestamp() error {
	if g.MaxTimestampMs != UnknownTimestamp {
		return nil
	}
	if g.SizeBytes.Load() == 0 {
		g.MaxTimestampMs, g.MaxTimestampAt = -1, -1
		return nil
	}
	newest, ok, err := g.Index.newestTime()
	if err != nil {
		return err
	}
	g.MaxTimestampMs, g.MaxTimestampAt = -1, -1
	if ok {
		g.MaxTimestampMs, g.MaxTimestampAt = newest.TimestampMs, g.BaseOffset+int64(newest.RelativeOffset)
	}
	return nil
}

// FirstTimestampMs returns the largest timestamp of the first batch, and reads its header if that is
// not known yet. The segment must not be empty. The caller holds a reference.
func (g *Segment) FirstTimestampMs() (int64, error) {
	if ms := g.firstTimestampMs.Load(); ms != UnknownTimestamp {
		return ms, nil
	}
	f, err := g.Open()
	if err != nil {
		return 0, err
	}
	header := make([]byte, batch.HeaderBytes)
	if _, err := f.ReadAt(header, 0); err != nil {
		return 0, err
	}
	ms := batch.View(header).MaxTimestamp()
	g.firstTimestampMs.Store(ms)
	return ms, nil
}
