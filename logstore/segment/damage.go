package segment

import (
	"fmt"
	"sync/atomic"

	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// CountDamagedIn names the gauge of the segments that have Damage. Call it before the first segment
// is made.
func (e *Env) CountDamagedIn(gauge *atomic.Int64) { e.damaged = gauge }

// Damage returns the ranges that are known to be damaged, in order. They must not be changed.
func (g *Segment) Damage() []logfile.DamagedRange {
	if ranges := g.damage.Load(); ranges != nil {
		return *ranges
	}
	return nil
}

// SetDamage replaces the ranges that Read keeps out of its slices. The caller keeps the segment in
// its partition's list.
func (g *Segment) SetDamage(ranges []logfile.DamagedRange) {
	var next *[]logfile.DamagedRange
	change := int64(0)
	if len(ranges) > 0 {
		next, change = new(ranges), 1
	}
	if g.damage.Swap(next) != nil {
		change--
	}
	if change != 0 && g.env.damaged != nil {
		g.env.damaged.Add(change)
	}
}

// readAround reads only between the damaged ranges before and behind the offset. If the offset is
// in one, the error wraps that logfile.DamagedRange.
func (g *Segment) readAround(r readRequest, ranges []logfile.DamagedRange) (Slice, error) {
	visibleEnd := r.end
	for _, d := range ranges {
		switch {
		case d.Unreadable || d.Position >= r.end:
		case r.offset >= d.ToOffset:
			r.start = d.End()
		case r.offset >= d.FromOffset:
			return Slice{FD: -1}, fmt.Errorf("%s at %d: %w: %w",
				g.Path(layout.LogSuffix), d.Position, logfile.ErrTorn, d)
		default:
			r.end = d.Position
		}
	}
	s, err := g.read(r)
	s.older = s.Len > 0 && r.end < visibleEnd // waiting for more bytes would not help
	return s, err
}
