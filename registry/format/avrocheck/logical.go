package avrocheck

import (
	"encoding/binary"

	"kaas/registry/format/avroschema"
)

// A value of a logical type is refused only if the conversion in Java's library throws for it.

// timeOfDay accepts 24:00, which PostgreSQL has and Kafka Connect writes and reads.
func (w *walker) timeOfDay(data []byte, pos int, unit code) int {
	var n, day int64
	if unit == opTimeMillis {
		n, pos = w.int(data, pos)
		day = avroschema.Day.Milliseconds()
	} else {
		n, pos = w.long(data, pos)
		day = avroschema.Day.Microseconds()
	}
	if n < 0 || n > day {
		return w.Fail("a time of day is not between 00:00 and 24:00")
	}
	return pos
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
	uuidBytes  = 36
	uuidDashes = 4
	uuidSteps  = 4
)

// uuidWeights add up to uuidDashes only for that many dashes among hexadecimal digits.
var uuidWeights = func() (weights [256]uint8) {
	for c := range weights {
		weights[c] = uuidDashes + 1
	}
	for _, c := range "0123456789abcdefABCDEF" {
		weights[c] = 0
	}
	weights['-'] = 1
	return weights
}()

// isUUID lets the groups have any length, as Java does.
func isUUID(text []byte) bool {
	if len(text) > uuidBytes {
		return false
	}
	sum := 0
	for _, c := range text {
		sum += int(uuidWeights[c])
	}
	return sum == uuidDashes
}

func isBigDecimal(content []byte) bool {
	digitBytes, size := binary.Varint(content)
	if size <= 0 || digitBytes <= 0 || digitBytes > int64(len(content)-size) {
		return false
	}
	_, size = binary.Varint(content[size+int(digitBytes):])
	return size > 0 && size <= intBytes
}
