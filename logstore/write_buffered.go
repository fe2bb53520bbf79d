package logstore

// WriteBuffered writes the records that a partition has buffered in memory to its active segment,
// without a sync. It is for readers of the files, and may wait for the volume.
//
// It reports whether the files in logDir then have every record that was committed before the call.
// If not, the directory's commit journal may have more: the volume is full, or the partition is
// offline or not open there.
func (s *Store) WriteBuffered(logDir, topic string, partition int32) bool {
	p := s.Get(topic, partition)
	if p == nil {
		return false
	}
	openCount := p.OpenCount()
	g := p.active.Load() // a roll has written the segments before it
	if g == nil || p.Err() != nil || !g.Acquire() {
		return false
	}
	defer g.Release()
	if err := g.Flush(); err != nil {
		tailOwner{p}.WriteFailed(g.Buffer(), err)
		return false
	}
	// A recovery drops the buffered records, and then restores them from the journal.
	return p.Err() == nil && p.OpenCount() == openCount && p.Dir() == logDir
}
