package partition

import (
	"slices"
	"sync/atomic"

	"kaas/logstore/segment"
)

// segmentList is the list of a log's local segments, with what follows from it. Only its methods
// change the list, and they all go through publish.
type segmentList struct {
	// These are read without a lock and written with the append lock held.
	list      atomic.Pointer[segment.List]
	active    atomic.Pointer[segment.Segment] // the last of the list, or nil
	sizeBytes atomic.Int64

	log *Log
}

func (s *segmentList) init(l *Log) {
	s.log = l
	s.list.Store(&segment.List{})
}

// publish puts a list in force that is larger by moreBytes, and counts its memory.
//
// +checklocks:s.log.mu
func (s *segmentList) publish(all []*segment.Segment, moreBytes int64) {
	s.list.Store(&segment.List{All: all})
	s.sizeBytes.Add(moreBytes)
	var active *segment.Segment
	activeBytes := int64(0)
	if len(all) > 0 {
		active = all[len(all)-1]
		activeBytes = active.SizeBytes.Load()
	}
	s.active.Store(active)
	s.log.Env.Memory.countActive(&s.log.memory, activeBytes)
	s.log.Env.Memory.countSegments(s.log)
}

// replace puts other segments in the place of those from index from up to index to. It returns
// those, and the caller takes over the list's references to them.
//
// +checklocks:s.log.mu
func (s *segmentList) replace(from, to int, others ...*segment.Segment) (old []*segment.Segment) {
	all := s.list.Load().All
	old = all[from:to]
	s.publish(slices.Concat(all[:from], others, all[to:]), SizeOf(others)-SizeOf(old))
	return old
}

// add makes g the active segment.
//
// +checklocks:s.log.mu
func (s *segmentList) add(g *segment.Segment) {
	count := len(s.list.Load().All)
	s.replace(count, count, g)
}

// dropPrefix is replace that removes the first n segments.
//
// +checklocks:s.log.mu
func (s *segmentList) dropPrefix(n int) (old []*segment.Segment) { return s.replace(0, n) }

// reset is replace for the whole list.
//
// +checklocks:s.log.mu
func (s *segmentList) reset(all []*segment.Segment) (old []*segment.Segment) {
	old = s.list.Load().All
	s.publish(all, SizeOf(all)-s.sizeBytes.Load())
	return old
}

// closeIdle replaces the idle ones among the sealed segments from index from up to index to by
// copies that have no open file. With force, a segment is idle if nobody reads it right now.
//
// +checklocks:s.log.mu
func (s *segmentList) closeIdle(from, to int, force bool) {
	list := s.list.Load()
	changed, idle := segment.ReplaceIdle(list.All, from, to, force)
	if changed == nil {
		return
	}
	s.publish(changed, 0)
	for i, seal := range s.log.seals { // none of the idle ones is being written, which takes a reference
		if k := list.Find(seal.Segment.BaseOffset); k >= 0 && list.All[k] == seal.Segment {
			s.log.seals[i].Segment = changed[k]
		}
	}
	for _, g := range idle {
		g.Release()
	}
}

// appended counts bytes that the active segment has got.
//
// +checklocks:s.log.mu
func (s *segmentList) appended(bytes int) { s.sizeBytes.Add(int64(bytes)) }

// SizeOf adds up the sizes of segments.
func SizeOf(segments []*segment.Segment) (bytes int64) {
	for _, g := range segments {
		bytes += g.SizeBytes.Load()
	}
	return bytes
}
