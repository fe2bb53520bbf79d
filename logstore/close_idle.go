package logstore

import (
	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/logstore/segment"
)

// closeIdle closes the files of sealed segments that were not read since the last call, and if that leaves less than a fourth of the
// limit free, of others that nobody is reading. The janitor calls it. So does a reader that holds no lock, when the janitor is behind.
func (s *Store) closeIdle() {
	defer contain.Fatal()
	s.closeIdleMu.Lock()
	defer s.closeIdleMu.Unlock()
	all := s.All()
	s.segments.Cache.SweepMaps(len(all), func(i int) *segment.List { return all[i].Segments() })
	for _, p := range all {
		p.Files().CloseIdle(false)
	}
	for _, p := range all {
		if s.segments.Cache.Enough() {
			break
		}
		p.Files().CloseIdle(true)
	}
	s.segments.Cache.Swept(sweepAllowance(len(all)))
}

// sweepAllowance is how many segments may be opened, or be left open, without another sweep.
func sweepAllowance(partitions int) int64 { return limits.IdleSegmentOpens + int64(partitions) }

// manySealedOpen reports whether more sealed segments are open than the allowance. It takes no
// partition's lock, so it also counts those that a sweep has skipped.
func (s *Store) manySealedOpen() bool {
	all := s.All()
	left := sweepAllowance(len(all))
	for _, p := range all {
		for _, g := range p.Segments().All {
			if g.Sealed.Load() && g.HoldsFiles() {
				left--
			}
			if left < 0 {
				return true
			}
		}
	}
	return false
}
