package backup

import (
	"cmp"
	"errors"
	"slices"

	"kaas/archive/bucket"
	"kaas/logstore/checkpoint"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// A log that does not know how much it has lost, as after the loss of its log directory, notes no lost
// range and goes on behind a gap. An entry may have records in that gap, and keeps them like lost ones.
// The entry's own kaas-gaps has only what it lacks too, which tells those records from the markers
// that a log may have at the start of a gap.

// readGaps is for a log that has not been pinned. A damaged file has no ranges.
func (l *partitionLog) readGaps() error {
	if l.gaps != nil {
		return nil
	}
	gaps, err := recovery.ReadGaps(l.fs(), l.path)
	if err != nil && !errors.Is(err, checkpoint.ErrDamaged) {
		return whileReading(err)
	}
	l.gaps = &gaps
	return nil
}

// lostInGaps returns the log's gaps in which the entry has records.
func (p *tracked) lostInGaps() (ranges []volume.AbsentRange) {
	if p.entry == nil || p.log == nil || p.log.gaps == nil || len(p.log.gaps.Ranges) == 0 {
		return nil
	}
	own := gapsOf(p.entry)
	for _, r := range p.log.gaps.Ranges {
		for _, s := range slices.Backward(p.entry.Segments[:headLength(p.entry.Segments, r.To)]) {
			if s.End <= r.From {
				break
			}
			if len(own.Outside(max(s.Base, r.From), min(s.End, r.To))) > 0 {
				ranges = append(ranges, volume.AbsentRange{From: r.From, To: r.To})
				break
			}
		}
	}
	return ranges
}

// awaitsGap reports whether the log has yet to pass a gap in which the entry has records. Until
// then it has no record to add.
func (p *tracked) awaitsGap() bool {
	return slices.ContainsFunc(p.lostInGaps(), func(r volume.AbsentRange) bool { return p.log.end() < r.To })
}

// aimsBelowLoss reports whether a log was read before a gap in it was known.
func (t *ledger) aimsBelowLoss() (found bool) {
	for _, p := range t.tracked {
		if p.log == nil || p.log.failure != nil {
			continue
		}
		for _, r := range p.lostInGaps() {
			found = found || r.To > p.entry.LogStart && r.To > p.log.tail.floor
		}
	}
	return found
}

// withOwnGaps returns the files of an entry that follows p.entry and has these segments.
func (p *tracked) withOwnGaps(files []bucket.File, segments []*bucket.Segment) []bucket.File {
	if p.entry == nil {
		return files
	}
	gaps := gapsOf(&bucket.Partition{Files: files})
	ranges := slices.Clone(gaps.Ranges)
	lost, own := p.lostInGaps(), gapsOf(p.entry)
	for i, r := range ranges {
		n := headLength(segments, r.To)
		if n > 0 && slices.Contains(lost, volume.AbsentRange{From: r.From, To: r.To}) {
			ranges[i].From = max(r.From, segments[n-1].End)
		}
	}
	// The volume loses its file together with a directory.
	for _, r := range own.Ranges {
		overlaps := func(other recovery.Range) bool { return other.From < r.To && r.From < other.To }
		if n := headLength(segments, r.To); n > 0 && n < len(segments) && !slices.ContainsFunc(ranges, overlaps) {
			ranges = append(ranges, r)
		}
	}
	ranges = slices.DeleteFunc(ranges, func(r recovery.Range) bool { return r.From >= r.To })
	slices.SortFunc(ranges, func(a, b recovery.Range) int { return cmp.Compare(a.From, b.From) })
	if slices.Equal(ranges, gaps.Ranges) {
		return files
	}
	gaps.Ranges = ranges
	files = slices.DeleteFunc(files, func(f bucket.File) bool { return f.Path == recovery.GapsName })
	files = append(files, bucket.File{Path: recovery.GapsName, Mode: 0o644, Content: gaps.Encode()})
	slices.SortFunc(files, func(a, b bucket.File) int { return cmp.Compare(a.Path, b.Path) })
	return files
}
