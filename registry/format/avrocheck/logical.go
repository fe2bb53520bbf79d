package avrocheck

import (
	"encoding/binary"
	"math/bits"

	"kaas/registry/format/avroschema"
)

// A value of a logical type is refused if the library of Java or that of Python throws for it.

// timeRange has the values of a date or a time.
type timeRange struct {
	logicalType string
	kind        avroschema.Kind
	first, last int64
	problem     string
}

const (
	dayMs = 86_400_000
	// Python's dates reach from the year 1 to the year 9999.
	firstDay, endDay = -719_162, 2_932_897
	firstMs, endMs   = firstDay * dayMs, endDay * dayMs

	outsideDay   = "a time of day is negative, or not before 24:00"
	outsideYears = "a date or a timestamp is outside the years 1 to 9999"
)

// timeRanges lacks the timestamps in nanoseconds, since all of those are within the years.
var timeRanges = [...]timeRange{
	{"time-millis", avroschema.Int, 0, dayMs - 1, outsideDay},
	{"time-micros", avroschema.Long, 0, dayMs*1000 - 1, outsideDay},
	{"date", avroschema.Int, firstDay, endDay - 1, outsideYears},
	{"timestamp-millis", avroschema.Long, firstMs, endMs - 1, outsideYears},
	{"timestamp-micros", avroschema.Long, firstMs * 1000, endMs*1000 - 1, outsideYears},
	{"local-timestamp-millis", avroschema.Long, firstMs, endMs - 1, outsideYears},
	{"local-timestamp-micros", avroschema.Long, firstMs * 1000, endMs*1000 - 1, outsideYears},
}

func timeOp(t *avroschema.Type) (_ op, ok bool) {
	name, _ := t.LogicalNames()
	for i, r := range timeRanges {
		if r.logicalType == name && r.kind == t.Kind {
			// A varint has seven bits in a byte, and one of them is the sign.
			safeBytes := bits.Len64(uint64(r.last)) / 7
			return op{code: opTime, first: int32(i), size: int32(safeBytes)}, true
		}
	}
	return op{}, false
}

func (w *walker) time(data []byte, pos int, r *timeRange) int {
	var n int64
	if r.kind == avroschema.Int {
		n, pos = w.int(data, pos)
	} else {
		n, pos = w.long(data, pos)
	}
	if n < r.first || n > r.last {
		return w.Fail(r.problem)
	}
	return pos
}

const durationBytes = 12

// duration has months, days and milliseconds. Python adds them up, with 30 days for a month.
func (w *walker) duration(data []byte, pos int) int {
	if len(data)-pos < durationBytes {
		return w.Fail(cutShort)
	}
	part := func(i int) int64 { return int64(binary.LittleEndian.Uint32(data[pos+4*i:])) }
	if 30*part(0)+part(1)+part(2)/dayMs >= 1e9 {
		return w.Fail("a duration has a billion days or more")
	}
	return pos + durationBytes
}

// content checks the bytes that follow a length.
func (w *walker) content(content []byte, of code) (ok bool) {
	switch {
	case of == opString:
		return w.Text(content)
	case of == opUUID && !isUUID(content):
		w.Fail("the string is not a UUID")
	case of == opUUID:
		return w.Spend(uuidSteps)
	case of == opDecimal && len(content) == 0:
		w.Fail("a decimal has no bytes")
	case of == opBigDecimal && !isBigDecimal(content):
		w.Fail("a big-decimal lacks its digits or its scale")
	}
	return w.Err == nil
}

const (
	uuidBytes = 36
	uuidSteps = 4
)

// uuidWeights add up to 4 only for that many dashes among hexadecimal digits.
var uuidWeights = func() (weights [256]uint8) {
	for c := range weights {
		weights[c] = 5
	}
	for _, c := range "0123456789abcdefABCDEF" {
		weights[c] = 0
	}
	weights['-'] = 1
	return weights
}()

// isUUID takes the form of RFC 4122. Java reads shorter groups as another UUID, and Python throws.
func isUUID(text []byte) bool {
	if len(text) != uuidBytes || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
		return false
	}
	sum := 0
	for _, c := range text {
		sum += int(uuidWeights[c])
	}
	return sum == 4
}

func isBigDecimal(content []byte) bool {
	digitBytes, size := binary.Varint(content)
	if size <= 0 || digitBytes <= 0 || digitBytes > int64(len(content)-size) {
		return false
	}
	_, size = binary.Varint(content[size+int(digitBytes):])
	return size > 0 && size <= intBytes
}
