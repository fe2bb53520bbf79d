package logstore

// NoteSourceEnd records the high watermark of a copy's source, in memory.
func (p *Partition) NoteSourceEnd(end int64) { p.sourceEndPlusOne.Store(end + 1) }

// SourceEnd is what NoteSourceEnd was told last since the log was opened.
func (p *Partition) SourceEnd() (end int64, known bool) {
	end = p.sourceEndPlusOne.Load() - 1
	return end, end >= 0
}
