package logstore

import (
	"kaas/internal/base/contain"
	"kaas/internal/base/limits"
	"kaas/logstore/segment"
)

// letGoSegments of a partition are looked at while its appends wait: 20 µs.
const letGoSegments = 256

// letGo closes the files of sealed segments that were not read since the last call, and if that leaves less than a fourth of the
// limit free, of others that nobody is reading. The janitor does it, or a reader that it does not keep up with, who holds no lock.
func (s *Store) letGo() {
	defer contain.Fatal()
	s.lettingGo.Lock()
	defer s.lettingGo.Unlock()
	all := s.All()
	s.segments.SweepMaps(len(all), func(i int) *segment.List { return all[i].segments.Load() })
	for _, p := range all {
		p.letGo(false)
	}
	for _, p := range all {
		if s.segments.Enough() {
			break
		}
		p.letGo(true)
	}
	s.segments.Settled()
	s.segments.SweepAfter(sweepAllowance(len(all)))
}

// sweepAllowance is how many segments may be opened, or be left open, without another sweep.
func sweepAllowance(partitions int) int64 { return limits.IdleSegmentOpens + int64(partitions) }

// manySealedOpen reports whether more sealed segments are open than the allowance. It takes no
// partition's lock, so it also counts those that a sweep has skipped.
func (s *Store) manySealedOpen() bool {
	all := s.All()
	left := sweepAllowance(len(all))
	for _, p := range all {
		for _, g := range p.segments.Load().All {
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

// closeSealed syncs and closes the partition's sealed segments. It slows down a producer that rolls segments faster than they are
// closed in the background. The caller holds no lock.
func (p *Partition) closeSealed() {
	defer contain.Fatal()
	p.syncFiles()
	p.letGo(true)
}

// roomForFiles is called before a segment may be opened that may not be open yet, by who can wait.
func (s *Store) roomForFiles() {
	if s.segments.Late() {
		s.letGo()
	}
}

// letGo passes over a partition whose list is being changed, which may wait for a disk.
//
// +checklocksignore: it does not know TryLock.
func (p *Partition) letGo(anyway bool) {
	if len(p.segments.Load().All) < 2 || !p.headMu.TryLock() {
		return
	}
	defer p.headMu.Unlock()
	for at, more := 0, true; more && !(anyway && p.store.segments.Enough()); at += letGoSegments {
		more = p.letGoFrom(at, anyway)
		p.store.segments.CloseReleased()
	}
}

// letGoFrom looks at some segments, for as long as appends may wait.
//
// +checklocks:p.headMu
func (p *Partition) letGoFrom(at int, anyway bool) (more bool) {
	if !p.lockUnlessBlocked() {
		return false
	}
	p.markLocked()
	defer p.mu.Unlock()
	list := p.segments.Load()
	to := min(at+letGoSegments, len(list.All)-1)
	if at >= to {
		return false
	}
	if list.All[to-1].NeedsSync() { // with flush.messages above 1 nothing else may ever sync it
		p.store.committer.Enqueue(&p.commits.Task)
	}
	if changed, gone := segment.LetGo(list.All, at, to, anyway); changed != nil {
		p.setSegments(changed)
		for i, seal := range p.pending { // none of them is being written: that takes a reference
			if k := list.Find(seal.segment.BaseOffset); k >= 0 && list.All[k] == seal.segment {
				p.pending[i].segment = changed[k]
			}
		}
		for _, g := range gone {
			g.Release()
		}
	}
	return to < len(list.All)-1
}
