package jsonschema

import "slices"

// matching pairs the parts of two combinations. An index is -1 for a part without a partner.
type matching struct {
	*checker
	readers, writers   []*node
	writerOf, readerOf []int
	size               int
	// next is where the search for a reader starts. Parts mostly keep their order.
	next int
}

func newMatching(c *checker, readers, writers []*node) *matching {
	c.spend(len(readers) + len(writers))
	return &matching{
		checker:  c,
		readers:  readers,
		writers:  writers,
		writerOf: slices.Repeat([]int{-1}, len(readers)),
		readerOf: slices.Repeat([]int{-1}, len(writers)),
	}
}

// extend adds pairs up to a severity, and reports whether the shorter side is complete.
func (m *matching) extend(most severity) bool {
	// An unchanged part takes its twin, although another part may accept it too.
	twins := func(r, w int) bool { return m.same(m.readers[r], m.writers[w]) }
	fits := func(r, w int) bool { return m.compare(m.readers[r], m.writers[w]).severity <= most }
	for w := range m.writers {
		if most == clean && m.readerOf[w] < 0 && m.takeFree(w, twins) {
			m.size++
		}
	}
	for w := range m.writers {
		if m.readerOf[w] < 0 && !m.complete() && m.augment(w, fits, map[int]bool{}) {
			m.size++
		}
	}
	return m.complete()
}

func (m *matching) complete() bool { return m.size == min(len(m.readers), len(m.writers)) }

func (m *matching) takeFree(w int, fits func(r, w int) bool) bool {
	for i := range m.readers {
		if !m.spend(1) {
			return false
		}
		if r := (m.next + i) % len(m.readers); m.writerOf[r] < 0 && fits(r, w) {
			m.writerOf[r], m.readerOf[w] = w, r
			m.next = r + 1
			return true
		}
	}
	return false
}

// augment finds a reader for a writer. If it must, it takes one from a writer that can move to another.
func (m *matching) augment(w int, fits func(r, w int) bool, visited map[int]bool) bool {
	if m.takeFree(w, fits) {
		return true
	}
	for r, other := range m.writerOf {
		if !m.spend(1) {
			return false
		}
		if other < 0 || visited[r] || !fits(r, w) {
			continue
		}
		visited[r] = true
		if m.augment(other, fits, visited) {
			m.writerOf[r], m.readerOf[w] = w, r
			return true
		}
	}
	return false
}
