package segment

import (
	"sort"
)

// List is the segments of a log by their base offsets. It is immutable; a change publishes a new list. The last segment is the active one.
type List struct{ All []*Segment }

// Find returns the index of the segment whose base offset is the largest <= offset, or -1.
func (l *List) Find(offset int64) int {
	return sort.Search(len(l.All), func(i int) bool { return l.All[i].BaseOffset > offset }) - 1
}

// From returns the segments that hold what lies after a position, and where it begins in the first; none when its segment was
// replaced.
func (l *List) From(p Position) (all []*Segment, at int64) {
	i := l.Find(p.Offset)
	switch {
	case i < 0:
		return nil, 0
	case l.All[i].BaseOffset == p.Offset:
		return l.All[i:], 0
	case l.All[i].BaseOffset == p.Base:
		return l.All[i:], p.At
	}
	return nil, 0
}

// Active is the segment that is appended to.
func (l *List) Active() *Segment { return l.All[len(l.All)-1] }
