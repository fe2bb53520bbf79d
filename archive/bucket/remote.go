package bucket

import "kaas/logstore/remotelog"

// Remote returns the segment as a volume records it. It returns false unless it is a segment object.
func (s *Segment) Remote() (remotelog.Segment, bool) {
	l, ok := s.Locator()
	if !ok || s.End <= s.Base {
		return remotelog.Segment{}, false
	}
	locator := l.Bytes()
	return remotelog.Segment{
		BaseOffset: s.Base, EndOffset: s.End, SizeBytes: s.SizeBytes,
		MaxTimestampMs: s.MaxTimestampMs, MaxTimestampAt: s.MaxTimestampOffset, ModifiedMs: s.ModifiedMs,
		LastHeaderSum: remotelog.HeaderSum(s.LastHeader[:]), Untimed: s.Untimed, Locator: string(locator[:]),
	}, true
}

// Remote returns the kaas-remote of a partition whose local segments begin at end. It stops before the
// first segment that is not a segment object, so callers check where it ends.
func (p *Partition) Remote(end int64) *remotelog.File {
	f := &remotelog.File{TopicID: p.TopicID, LogStart: p.LogStart}
	for _, s := range p.Segments {
		remote, ok := s.Remote()
		if !ok || s.End > end {
			break
		}
		f.Segments, f.Aborted = append(f.Segments, remote), append(f.Aborted, s.Aborted...)
	}
	return f.From(p.LogStart)
}
