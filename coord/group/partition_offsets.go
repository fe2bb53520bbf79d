package group

import (
	"cmp"
	"slices"
)

// scannedOffsets is how many offsets of a topic are searched without an index.
const scannedOffsets = 16

// partitionOffsets are a group's offsets in one topic. They lie in one array, because with an object
// for each offset, reading a group and collecting garbage mostly wait for memory. Nil is empty.
type partitionOffsets struct {
	values []offset // in no order
	// index has the position of each partition in values. It is nil while there are few.
	index map[int32]int32
}

// all returns the offsets in no order. They are valid until the next change or call of sorted.
func (p *partitionOffsets) all() []offset {
	if p == nil {
		return nil
	}
	return p.values
}

// sorted is all, ordered by partition.
func (p *partitionOffsets) sorted() []offset {
	byPartition := func(a, b offset) int { return cmp.Compare(a.partition, b.partition) }
	values := p.all()
	for i := 1; i < len(values); i++ {
		if values[i-1].partition > values[i].partition {
			slices.SortFunc(values, byPartition)
			p.reindex()
			break
		}
	}
	return values
}

// position returns -1 if the partition has no offset.
func (p *partitionOffsets) position(partition int32) int {
	if p != nil && p.index != nil {
		if i, ok := p.index[partition]; ok {
			return int(i)
		}
		return -1
	}
	values := p.all()
	for i := range values {
		if values[i].partition == partition {
			return i
		}
	}
	return -1
}

// find returns nil if the partition has no offset. The result is valid as long as that of all.
func (p *partitionOffsets) find(partition int32) *offset {
	if i := p.position(partition); i >= 0 {
		return &p.values[i]
	}
	return nil
}

// add stores the offset of a partition that has none.
func (p *partitionOffsets) add(value offset) {
	if n := len(p.values); n == cap(p.values) {
		// append would double the array, which is more than offsetBytes allows for.
		p.values = append(make([]offset, 0, n+max(1, min(n, 4), n/4)), p.values...)
	}
	p.values = append(p.values, value)
	if p.index != nil {
		p.index[value.partition] = int32(len(p.values) - 1)
	} else {
		p.reindex()
	}
}

// removeAt deletes the offset at a position, and moves the last one there.
func (p *partitionOffsets) removeAt(i int) {
	last := len(p.values) - 1
	if p.index != nil {
		p.index[p.values[last].partition] = int32(i)
		delete(p.index, p.values[i].partition)
	}
	p.values[i] = p.values[last]
	p.values[last] = offset{}
	p.values = p.values[:last]
}

// shrinkSparse frees the room of deleted offsets, which no estimate counts, once it is a third.
func (p *partitionOffsets) shrinkSparse() {
	if len(p.values) < cap(p.values)*2/3 {
		p.values = slices.Clone(p.values)
		p.reindex()
	}
}

func (p *partitionOffsets) reindex() {
	p.index = nil
	if len(p.values) <= scannedOffsets {
		return
	}
	p.index = make(map[int32]int32, len(p.values))
	for i := range p.values {
		p.index[p.values[i].partition] = int32(i)
	}
}
