package segment

import (
	"sort"
	"sync/atomic"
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

// Position is an offset and where its batch stands.
type Position struct {
	Offset int64
	Base   int64 // base offset of the segment
	At     int64 // bytes from the start of the segment
}

// Mark is an offset together with where it stands in the files, readable without a lock.
//
// Proof: there is one writer at a time. It makes seq odd, stores the fields and makes seq even again; all
// accesses are sequentially consistent atomics. A reader that sees the same even seq before and after its loads has seen
// no store in between, so the three values belong together. The offset alone may be loaded by itself.
type Mark struct {
	seq    atomic.Uint32
	offset atomic.Int64
	base   atomic.Int64
	at     atomic.Int64
}

// Store publishes a position; one writer at a time.
func (m *Mark) Store(p Position) {
	m.seq.Add(1)
	m.offset.Store(p.Offset)
	m.base.Store(p.Base)
	m.at.Store(p.At)
	m.seq.Add(1)
}

// Load returns a position that was stored.
func (m *Mark) Load() Position {
	for {
		seq := m.seq.Load()
		if seq&1 != 0 {
			continue
		}
		p := Position{m.offset.Load(), m.base.Load(), m.at.Load()}
		if m.seq.Load() == seq {
			return p
		}
	}
}

// Offset loads the offset alone.
func (m *Mark) Offset() int64 { return m.offset.Load() }
