package avrocheck

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"

	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/scan"
)

const (
	cutShort = "the data ends before the value does"
	intBytes = 5

	// Python's deserializer (fastavro) reads 200 levels. It counts one for a union, an array or a map,
	// and two for a record that the schema refers to by name. maxDepth is for what has parts, and leaves
	// two levels for an optional number or string in it.
	maxDepth     = 198
	recordLevels = 2
)

var errTooDeep error = format.TooDeep("it is nested more than 200 levels deep, where a record counts as two")

// walker is one check. Its methods take the position of a value, and return the position after it or
// scan.Failed.
type walker struct {
	scan.State
	*program
	// emptyLeft is how many more values without bytes may follow.
	emptyLeft int64
	// failedItem is the repetition in which the last call of run failed.
	failedItem int
}

func (t *recordType) Check(value []byte, steps int) (used int, err error) {
	if t.isRaw {
		return 0, nil
	}
	w := walker{program: t.program, emptyLeft: limits.RecordEmptyValues + int64(len(value))}
	w.Steps = steps
	end := w.run(value, 0, t.start, 1, 0)
	if end != scan.Failed && end < len(value) {
		w.Fail(fmt.Sprintf("the Avro value ends after %d of %d bytes", end, len(value)))
	}
	return w.Result(steps)
}

// run checks the parts of a record, an array or a map, a number of times. The usual encodings take no
// call: their cases end with continue, and all others reach scalar.
func (w *walker) run(data []byte, pos int, of op, times, depth int) int {
	if depth > maxDepth {
		return w.Stop(errTooDeep)
	}
	ops := w.ops[of.first:][:of.size]
	for item := range times {
		if !w.Spend(len(ops)) {
			return scan.Failed
		}
		for i := range ops {
			o := &ops[i]
		dispatch:
			// The end of the data looks like a long varint, which no shortcut takes.
			head := 0xff
			if uint(pos) < uint(len(data)) {
				head = int(data[pos])
			}
			// isSmall says that head is a whole varint, and that its value head/2 is not negative.
			isSmall := head&0x81 == 0
			// The usual types come first. These comparisons are faster than the jump through a table
			// that a switch on the code becomes.
			switch {
			case o.code == opString:
				if end := pos + 1 + head>>1; isSmall && end <= len(data) && scan.IsASCII(data[pos+1:end]) {
					pos = end
					continue
				}
			case o.code == opLong:
				if head < 0x80 {
					pos++
					continue
				}
				if size := scan.VarintBytes(data[pos:]); size <= 8 {
					pos += size
					continue
				}
			case o.code == opUnion:
				branch := head >> 1
				if isSmall && branch < int(o.size) {
					pos++
				} else if branch, pos = w.index(data, pos, o.size, "the union has no branch"); pos == scan.Failed {
					return w.failedAt(of, i, item)
				}
				w.Steps--
				o = &w.ops[int(o.first)+branch]
				goto dispatch
			case o.code == opInt:
				if head < 0x80 {
					pos++
					continue
				}
				if size := scan.VarintBytes(data[pos:]); size < intBytes {
					pos += size
					continue
				}
			case o.code == opTime:
				if size := scan.VarintBytes(data[pos:]); head&1 == 0 && size <= int(o.size) {
					pos += size
					continue
				}
			case o.code == opNull:
				continue
			case o.code == opFixed:
				if int(o.size) <= len(data)-pos {
					pos += int(o.size)
					continue
				}
			case o.code == opBoolean:
				if head <= 1 {
					pos++
					continue
				}
			case o.code == opEnum:
				if isSmall && head>>1 < int(o.size) {
					pos++
					continue
				}
			case o.code == opRecord:
				if pos = w.run(data, pos, *o, 1, depth+int(o.unionLevels)+recordLevels); pos == scan.Failed {
					return w.failedAt(of, i, item)
				}
				continue
			case o.code == opArray, o.code == opMap:
				if pos = w.blocks(data, pos, *o, depth+int(o.unionLevels)+1); pos == scan.Failed {
					return w.failedAt(of, i, item)
				}
				continue
			case o.code == opBytes, o.code == opDecimal:
				if end := pos + 1 + head>>1; isSmall && end <= len(data) && head > 0 {
					pos = end
					continue
				}
			}
			if pos = w.scalar(data, pos, *o, depth); pos == scan.Failed {
				return w.failedAt(of, i, item)
			}
		}
	}
	return pos
}

func (w *walker) failedAt(of op, part, item int) int {
	w.failedItem = item
	return w.InField(w.names[int(of.first)+part])
}

// blocks checks an array or a map. A path has the position of a map's entry, because its key is data.
func (w *walker) blocks(data []byte, pos int, of op, depth int) int {
	if depth > maxDepth {
		return w.Stop(errTooDeep)
	}
	// The key of a map is its first part, so only an array can have empty or fixed items.
	item := w.ops[of.first]
	for done := 0; w.Spend(1); {
		if pos < len(data) && data[pos] == 0 {
			return pos + 1
		}
		var count, sizeBytes int64
		count, pos = w.long(data, pos)
		if count == 0 {
			return pos
		}
		hasSize := count < 0
		if hasSize {
			count = -max(count, -math.MaxInt64)
			if sizeBytes, pos = w.long(data, pos); pos == scan.Failed {
				return pos
			}
		}
		start, left := pos, int64(len(data)-pos)
		switch {
		case item.isEmpty():
			pos = w.empty(pos, item, count, depth)
		case count > left:
			return w.Fail("it counts more items than the data has bytes")
		case item.code == opFixed && count*int64(item.size) <= left:
			pos += int(count) * int(item.size)
		default:
			skipped := 0
			if item.code == opInt || item.code == opLong {
				pos, skipped = w.skipNumbers(data, pos, int(count), item.code)
			}
			if pos = w.run(data, pos, of, int(count)-skipped, depth); pos == scan.Failed {
				return w.InItem(done + skipped + w.failedItem)
			}
		}
		if pos == scan.Failed {
			return pos
		}
		// A reader that lacks the field skips the block by this size.
		if hasSize && sizeBytes != int64(pos-start) {
			return w.Fail("the size of a block is not that of its items")
		}
		done += int(count)
	}
	return scan.Failed
}

// skipNumbers passes the ints or longs of a block, eight bytes at a time. It leaves the rest to run:
// near the end of the block or of the steps, and from the first number that may be too large.
func (w *walker) skipNumbers(data []byte, pos, count int, of code) (end, skipped int) {
	for ; count-skipped >= 8 && w.Steps > 0; w.Steps-- {
		ends := scan.VarintEnds(data[pos:])
		// This has a bit for each byte that has an end in itself or in one of the next three.
		covered := ends | ends>>8 | ends>>16 | ends>>24
		if ends == 0 || of == opInt && bits.OnesCount64(covered<<24) < intBytes {
			break
		}
		pos += bits.Len64(ends) / 8
		skipped += bits.OnesCount64(ends)
	}
	return pos, skipped
}

// empty counts values that have no bytes.
func (w *walker) empty(pos int, o op, count int64, depth int) int {
	if depth+int(o.unionLevels)+recordLevels*int(o.first) > maxDepth {
		return w.Stop(errTooDeep)
	}
	if count > w.emptyLeft/o.emptyValues() {
		return w.Fail(fmt.Sprintf("it has more than %d values that take no bytes", limits.RecordEmptyValues))
	}
	w.emptyLeft -= count * o.emptyValues()
	return pos
}

// scalar checks any encoding of a value without parts.
func (w *walker) scalar(data []byte, pos int, o op, depth int) int {
	switch o.code {
	case opEmpty:
		return w.empty(pos, o, 1, depth)
	case opBoolean:
		if pos < len(data) {
			return w.Fail("a boolean is neither 0 nor 1")
		}
		return w.Fail(cutShort)
	case opFixed:
		return w.Fail(cutShort)
	case opInt:
		_, pos = w.int(data, pos)
	case opLong:
		_, pos = w.long(data, pos)
	case opEnum:
		_, pos = w.index(data, pos, o.size, "the enum has no symbol")
	case opTime:
		return w.time(data, pos, &timeRanges[o.first])
	case opDuration:
		return w.duration(data, pos)
	default:
		var content []byte
		if content, pos = w.sized(data, pos); pos != scan.Failed && !w.content(content, o.code) {
			return scan.Failed
		}
	}
	return pos
}

// long returns 0 if it fails.
func (w *walker) long(data []byte, pos int) (n int64, end int) {
	n, size := binary.Varint(data[pos:])
	switch {
	case size > 0:
		return n, pos + size
	case size == 0:
		return 0, w.Fail(cutShort)
	}
	return 0, w.Fail("a number has more than 64 bits")
}

func (w *walker) int(data []byte, pos int) (n int64, end int) {
	n, end = w.long(data, pos)
	if end-pos > intBytes || n != int64(int32(n)) {
		return 0, w.Fail("an int has more than 32 bits")
	}
	return n, end
}

func (w *walker) index(data []byte, pos int, count int32, lacks string) (index, end int) {
	n, end := w.int(data, pos)
	if end != scan.Failed && (n < 0 || n >= int64(count)) {
		return 0, w.Fail(fmt.Sprintf("%s with this index; it has %d", lacks, count))
	}
	return int(n), end
}

func (w *walker) sized(data []byte, pos int) (content []byte, end int) {
	size, pos := w.long(data, pos)
	switch {
	case pos == scan.Failed:
		return nil, pos
	case size < 0:
		return nil, w.Fail("its length is negative")
	case size > int64(len(data)-pos):
		return nil, w.Fail(cutShort)
	}
	end = pos + int(size)
	return data[pos:end], end
}
