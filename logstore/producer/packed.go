package producer

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"sort"
)

const (
	// blockEntries is how many producers a block has at most. A lookup decodes half of them.
	blockEntries = 32
	// packedEntryBytes is about what a producer with one batch takes.
	packedEntryBytes = 11
	// blockHeaderBytes is the size of a block without its data.
	blockHeaderBytes = 48
	// blocksAtOnce is how many blocks are rewritten before appends get the partition's lock, and
	// headersAtOnce how many are looked at.
	blocksAtOnce  = snapshotProducersAtOnce / blockEntries
	headersAtOnce = 4096
)

// packed has idle producers in a few bytes each, without losing anything of their entries. None
// has an open transaction. The form exists only in memory.
//
// The data of a block never changes, so a copy of the list of blocks is a snapshot.
type packed struct {
	blocks []block // in the order of the producer ids

	count     int
	dataBytes int64
	fileBytes int64 // what the entries take in a snapshot
	// retiredBytes are those of replaced blocks that a waiting snapshot may still have.
	retiredBytes int64
}

type block struct {
	data      []byte
	firstID   int64
	oldestMs  int64 // the lowest usedMs or lastTimestampMs
	count     uint16
	fileBytes uint16
	shared    bool // with a snapshot
}

// An entry is a byte with the number of its batches and these flags, and then varints. Most are the
// difference from the previous value of their kind in the block.
const (
	packedCountMask = 0x07
	packedMarked    = 0x08
	packedHasEpochs = 0x10 // otherwise the epoch is 0, and there was no marker
	packedHasUsed   = 0x20 // otherwise usedMs is lastTimestampMs
)

// previous has the values that the next entry of a block is relative to.
type previous struct{ id, lastTimestampMs, usedMs, offset, timestampMs int64 }

func newBlock(entries []entry) block {
	b := block{firstID: entries[0].id, oldestMs: math.MaxInt64, count: uint16(len(entries))}
	data := make([]byte, 0, 1024)
	last := previous{id: b.firstID}
	for i := range entries {
		e := &entries[i]
		data = last.append(data, e)
		b.oldestMs = min(b.oldestMs, e.usedMs, e.lastTimestampMs)
		b.fileBytes += uint16(snapshotEntryBytes + 1 + e.olderBatches()*olderBatchBytes)
	}
	b.data = bytes.Clone(data)
	return b
}

func (last *previous) append(data []byte, e *entry) []byte {
	difference := func(value int64, before *int64) {
		data = binary.AppendVarint(data, value-*before)
		*before = value
	}
	flags := byte(e.count)
	if e.marked {
		flags |= packedMarked
	}
	if e.epoch != 0 || e.coordinatorEpoch != -1 {
		flags |= packedHasEpochs
	}
	if e.usedMs != e.lastTimestampMs {
		flags |= packedHasUsed
	}
	data = append(data, flags)
	difference(e.id, &last.id)
	difference(e.lastTimestampMs, &last.lastTimestampMs)
	if flags&packedHasUsed != 0 {
		difference(e.usedMs, &last.usedMs)
	}
	if flags&packedHasEpochs != 0 {
		data = binary.AppendVarint(data, int64(e.epoch))
		data = binary.AppendVarint(data, int64(e.coordinatorEpoch))
	}
	var sequence int64
	for _, b := range e.batches[:e.count] {
		difference(int64(b.lastSequence), &sequence)
		data = binary.AppendVarint(data, int64(b.offsetDelta))
		difference(b.LastOffset, &last.offset)
		difference(b.TimestampMs, &last.timestampMs)
	}
	return data
}

// blockReader decodes the entries of a block.
type blockReader struct {
	data []byte
	last previous
}

func (b *block) reader() blockReader { return blockReader{b.data, previous{id: b.firstID}} }

func (r *blockReader) number() int64 {
	value, size := binary.Varint(r.data)
	r.data = r.data[size:]
	return value
}

func (r *blockReader) sum(before *int64) int64 {
	*before += r.number()
	return *before
}

// next returns false at the end of the block.
func (r *blockReader) next(e *entry) bool {
	if len(r.data) == 0 {
		return false
	}
	flags := r.data[0]
	r.data = r.data[1:]
	*e = entry{coordinatorEpoch: -1, txnFirstOffset: -1}
	e.count, e.marked = int8(flags&packedCountMask), flags&packedMarked != 0
	e.id = r.sum(&r.last.id)
	e.lastTimestampMs = r.sum(&r.last.lastTimestampMs)
	e.usedMs = e.lastTimestampMs
	if flags&packedHasUsed != 0 {
		e.usedMs = r.sum(&r.last.usedMs)
	}
	if flags&packedHasEpochs != 0 {
		e.epoch = int16(r.number())
		e.coordinatorEpoch = int32(r.number())
	}
	var sequence int64
	for i := range e.batches[:e.count] {
		b := &e.batches[i]
		b.lastSequence = int32(r.sum(&sequence))
		b.offsetDelta = int32(r.number())
		b.LastOffset = r.sum(&r.last.offset)
		b.TimestampMs = r.sum(&r.last.timestampMs)
	}
	return true
}

// blockBuffer holds the entries of a block, and one more.
type blockBuffer [blockEntries + 1]entry

func (b *block) decode(into *blockBuffer) []entry {
	r := b.reader()
	for i := range b.count {
		r.next(&into[i])
	}
	return into[:b.count]
}

// entriesOf yields the producers of blocks. An entry is valid until the next one.
func entriesOf(blocks []block) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		var e entry
		for i := range blocks {
			for r := blocks[i].reader(); r.next(&e); {
				if !yield(&e) {
					return
				}
			}
		}
	}
}

func (p *packed) heapBytes() int64 { return p.dataBytes + int64(cap(p.blocks))*blockHeaderBytes }

// blockOf returns the block in which a producer belongs. There must be one.
func (p *packed) blockOf(id int64) int {
	return max(sort.Search(len(p.blocks), func(i int) bool { return p.blocks[i].firstID > id })-1, 0)
}

// find returns a copy of a producer's entry, or nil.
func (p *packed) find(id int64) *entry {
	if p.count == 0 {
		return nil
	}
	var e entry
	for r := p.blocks[p.blockOf(id)].reader(); r.next(&e) && e.id <= id; {
		if e.id == id {
			return new(e)
		}
	}
	return nil
}

// put adds a producer or replaces it.
func (p *packed) put(e *entry) {
	if p.count == 0 {
		p.insert(0, []entry{*e})
		return
	}
	var buffer blockBuffer
	i := p.blockOf(e.id)
	entries := p.blocks[i].decode(&buffer)
	at := 0
	for at < len(entries) && entries[at].id < e.id {
		at++
	}
	if at == len(entries) || entries[at].id != e.id {
		entries = entries[:len(entries)+1]
		copy(entries[at+1:], entries[at:])
	}
	entries[at] = *e
	if len(entries) > blockEntries {
		// Ids mostly rise, so the last block stays nearly full. It leaves room for latecomers.
		split := blockEntries / 2
		if i == len(p.blocks)-1 {
			split = blockEntries - 2
		}
		p.insert(i+1, entries[split:])
		entries = entries[:split]
	}
	p.replace(i, entries)
}

// take removes a producer and returns it, or nil.
func (p *packed) take(id int64) *entry {
	e := p.find(id)
	if e != nil {
		i := p.blockOf(id)
		p.rewrite(i, func(other *entry) bool { return other.id != id })
		p.removeEmpty(i, i+1)
	}
	return e
}

// load adds entries in any order. It is fast for those that follow all others.
func (p *packed) load(entries []entry) {
	if len(entries) == 0 {
		return
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.id, b.id) })
	var buffer blockBuffer
	if p.count > 0 {
		if last := p.blocks[len(p.blocks)-1].decode(&buffer); last[len(last)-1].id >= entries[0].id {
			for i := range entries {
				p.put(&entries[i])
			}
			return
		}
	}
	p.insert(len(p.blocks), entries)
}

func (p *packed) insert(i int, entries []entry) {
	if n := len(p.blocks); n == cap(p.blocks) {
		// The partitions of a flood grow in step, so doubling would leap over the pool's marks.
		p.blocks = append(slices.Grow([]block(nil), n+n/8+1), p.blocks...)
	}
	p.blocks = slices.Insert(p.blocks, i, block{})
	p.replace(i, entries)
}

// replace leaves an empty block for removeEmpty if there are no entries.
func (p *packed) replace(i int, entries []entry) {
	old, b := p.blocks[i], block{}
	if len(entries) > 0 {
		b = newBlock(entries)
	}
	p.blocks[i] = b
	p.count += int(b.count) - int(old.count)
	p.dataBytes += int64(cap(b.data) - cap(old.data))
	p.fileBytes += int64(b.fileBytes) - int64(old.fileBytes)
	if old.shared {
		p.retiredBytes += int64(cap(old.data))
	}
}

// rewrite calls keep for each entry of a block. keep may change all of it but the id.
func (p *packed) rewrite(i int, keep func(*entry) bool) {
	var buffer blockBuffer
	kept := buffer[:0]
	for e := range entriesOf(p.blocks[i : i+1]) {
		if keep(e) {
			kept = append(kept, *e)
		}
	}
	p.replace(i, kept)
}

func (p *packed) removeEmpty(from, to int) {
	kept := slices.DeleteFunc(p.blocks[from:to], func(b block) bool { return b.count == 0 })
	p.blocks = slices.Delete(p.blocks, from+len(kept), to)
	if len(p.blocks) <= cap(p.blocks)/4 {
		p.blocks = append([]block(nil), p.blocks...)
	}
}

// update calls change for each entry.
func (p *packed) update(change func(*entry)) {
	for i := range p.blocks {
		p.rewrite(i, func(e *entry) bool {
			change(e)
			return true
		})
	}
}

// dropSome removes the entries for which drop is true from the next few blocks, beginning at the
// one of fromID. It passes over blocks without a time up to untilMs.
func (p *packed) dropSome(fromID, untilMs int64, drop func(*entry) bool) (nextID int64, more bool) {
	if p.count == 0 {
		return 0, false
	}
	first := p.blockOf(fromID)
	i, rewritten := first, 0
	for ; i < len(p.blocks) && i-first < headersAtOnce && rewritten < blocksAtOnce; i++ {
		if p.blocks[i].oldestMs <= untilMs {
			p.rewrite(i, func(e *entry) bool { return !drop(e) })
			rewritten++
		}
	}
	if more = i < len(p.blocks); more {
		nextID = p.blocks[i].firstID
	}
	p.removeEmpty(first, i)
	return nextID, more
}

// oldestMs returns the lowest time of any entry.
func (p *packed) oldestMs() int64 {
	oldest := int64(math.MaxInt64)
	for i := range p.blocks {
		oldest = min(oldest, p.blocks[i].oldestMs)
	}
	return oldest
}

// share returns the blocks for a snapshot that is encoded later.
func (p *packed) share() []block {
	for i := range p.blocks {
		p.blocks[i].shared = true
	}
	p.retiredBytes += int64(len(p.blocks)) * blockHeaderBytes
	return slices.Clone(p.blocks)
}
