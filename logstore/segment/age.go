package segment

// Age tells how old the batches of a segment are whose header has no timestamp. Owner: Log.mu.
type Age struct {
	// AppendedMs is the time of the last append; after a start, the modification time of the file.
	AppendedMs int64
	// AllTimed: every batch with records is known to have a timestamp. SomeUntimed: one is known to
	// have none. Neither is set while the batch headers of an existing file have not been read.
	AllTimed, SomeUntimed bool
}

// NewestMs is the time by which retention and the compaction lag judge the segment: its largest
// timestamp, or the last append if that is later and a batch may lack a timestamp. Call
// LoadMaxTimestamp first. Caller: Log.mu.
func (g *Segment) NewestMs() int64 { return g.Age.NewestMs(g.MaxTimestampMs) }

// NewestMs is Segment.NewestMs for a segment of this age with this largest timestamp.
func (a Age) NewestMs(maxTimestampMs int64) int64 {
	if a.AllTimed && maxTimestampMs >= 0 {
		return maxTimestampMs
	}
	return max(maxTimestampMs, a.AppendedMs)
}
