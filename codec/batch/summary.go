package batch

import "math"

// Summary is what validation needs to know of all records of a batch.
type Summary struct {
	// MinTimestampMs leaves out records without a timestamp; it is math.MaxInt64 if none has one.
	// MaxTimestampMs is at least NoTimestamp.
	MinTimestampMs, MaxTimestampMs int64
	NullKeys                       bool
}

// Summarize checks every record as Scanner does, in one pass and without allocation.
func (v View) Summarize(b Bounds) (Summary, error) { return v.summarize(b, nil, 0) }

// summarize copies at most mostBytes of a record for the inspector.
func (v View) summarize(b Bounds, inspector Inspector, mostBytes int) (Summary, error) {
	sum := Summary{MinTimestampMs: math.MaxInt64, MaxTimestampMs: NoTimestamp}
	var s Scanner
	s.Open(v, b)
	defer s.Close()
	s.inspector = inspector
	for {
		if v.TimestampType() == CreateTime {
			s.skim(&sum)
		}
		if inspector == nil && !s.Next() || inspector != nil && !s.nextInspected(mostBytes) {
			return sum, s.Err()
		}
		sum.addTimestamp(s.TimestampMs)
		sum.NullKeys = sum.NullKeys || s.KeyBytes < 0
	}
}

func (s *Summary) addTimestamp(ms int64) {
	if ms != NoTimestamp {
		s.MinTimestampMs, s.MaxTimestampMs = min(s.MinTimestampMs, ms), max(s.MaxTimestampMs, ms)
	}
}

// skim is the fast path of Summarize. It passes over sound records that lie within the chunk, have
// consecutive offsets and no varint of more than 3 bytes. It stops before any other record and leaves
// it to Next, so it never has to say what is wrong. The numbers stay in their zigzag form: a length n
// is 2n, and a negative number is odd.
func (s *Scanner) skim(into *Summary) {
	b, at, sum, base := s.chunk, s.at, *into, s.view.BaseTimestamp()
	delta := int(s.last) + 1
	stop := min(delta+int(s.left), int(s.view.LastOffsetDelta())+1)
	// Length, attributes, timestamp delta, offset delta and key length take at most 13 bytes.
	for ; delta < stop && at+13 <= len(b); delta++ {
		length, p := shortVarint(b, at)
		end := p + length>>1
		timestamp, p := shortVarint(b, p+1)
		offset, p := shortVarint(b, p)
		key, p := shortVarint(b, p)
		p += bytesOf(key)
		if length|timestamp|offset|key >= shortVarintEnd || length&1 != 0 || length>>1 > s.maxRecord || offset != 2*delta || end > len(b) || p+3 > len(b) {
			break
		}
		keyEnd := p
		value, p := shortVarint(b, p)
		p += bytesOf(value)
		if value >= shortVarintEnd || p >= end || (p+1 != end || b[p] != 0) && !headersEndAt(b, p, end) {
			break
		}
		if s.inspector != nil {
			index := s.view.RecordCount() - s.left + int32(delta-1) - s.last
			if !s.inspector.Inspect(index, fieldBefore(b, keyEnd, key), fieldBefore(b, p, value), b[p:end]) {
				s.err = ErrOverBudget
				break
			}
		}
		sum.addTimestamp(base + int64(timestamp>>1^-(timestamp&1)))
		sum.NullKeys = sum.NullKeys || key&1 != 0
		at = end
	}
	s.at, s.left, s.last, *into = at, s.left-int32(delta-1-int(s.last)), int32(delta-1), sum
}

// fieldBefore returns the key or value of this zigzag length that ends at end.
func fieldBefore(b []byte, end, length int) []byte {
	if length&1 != 0 {
		return nil
	}
	return b[end-length>>1 : end]
}

// headersEndAt says whether sound headers, with their count, go from at to end.
func headersEndAt(b []byte, at, end int) bool {
	if at+3 > len(b) {
		return false
	}
	count, at := shortVarint(b, at)
	if count >= shortVarintEnd || count&1 != 0 {
		return false
	}
	for field := range count { // twice the number of headers: a key and a value each
		if at >= end || at+3 > len(b) {
			return false
		}
		length, next := shortVarint(b, at)
		if length >= shortVarintEnd || field&1 == 0 && length&1 != 0 {
			return false
		}
		at = next + bytesOf(length)
	}
	return at == end
}

// shortVarintEnd is the least result of shortVarint that means a longer varint.
const shortVarintEnd = 1 << 21

// shortVarint reads an unsigned varint of at most 3 bytes, which b must have from at on.
func shortVarint(b []byte, at int) (value, next int) {
	x := int(b[at])
	if x < 0x80 {
		return x, at + 1
	}
	y := int(b[at+1])
	if y < 0x80 {
		return x - 0x80 + y<<7, at + 2
	}
	return x - 0x4080 + y<<7 + int(b[at+2])<<14, at + 3
}

// bytesOf is the number of bytes behind a zigzag length: 0 for null.
func bytesOf(length int) int { return length >> 1 & (length&1 - 1) }
