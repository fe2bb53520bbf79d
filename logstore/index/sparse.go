package index

import "sort"

// EncodeSparse returns index files that have only some of the entries from a relative offset on:
// one for about each strideBytes of the log, and the last. Like whole ones, they tell the largest
// timestamp up to each of their offset entries.
func (m *Writable) EncodeSparse(from, strideBytes int64) (offsets, times []byte) {
	all, allTimes := m.Offsets.View(), m.Times.View()
	all = all[sort.Search(len(all), func(i int) bool { return int64(all[i].RelativeOffset) >= from }):]
	var kept []OffsetEntry
	var keptTimes []TimeEntry
	for len(all) > 0 {
		e := all[0]
		kept = append(kept, e)
		if n := sort.Search(len(allTimes), func(i int) bool { return allTimes[i].RelativeOffset > e.RelativeOffset }); n > 0 {
			keptTimes, allTimes = append(keptTimes, allTimes[n-1]), allTimes[n:]
		}
		next := sort.Search(len(all), func(i int) bool { return int64(all[i].Position-e.Position) >= strideBytes })
		all = all[max(min(next, len(all)-1), 1):]
	}
	return EncodeOffsets(kept), EncodeTimes(keptTimes)
}

// Continue follows Resume, and takes over those entries of EncodeSparse that come later. Its
// results are as for Resume, and 0 if there are none.
func (b *Builder) Continue(offsets, times []byte) (position, lastOffset int64) {
	more, known := Decode(offsets, times), b.Index.Offsets.View()
	for _, e := range more.Offsets.View() {
		if len(known) == 0 || e.Position > known[len(known)-1].Position {
			b.Index.Offsets.Append(e)
			position, lastOffset = int64(e.Position), b.Base+int64(e.RelativeOffset)
		}
	}
	for _, e := range more.Times.View() {
		if e.TimestampMs > b.MaxTimestampMs {
			b.Index.Times.Append(e)
			b.MaxTimestampMs, b.MaxTimestampAt = e.TimestampMs, b.Base+int64(e.RelativeOffset)
		}
	}
	return position, lastOffset
}
