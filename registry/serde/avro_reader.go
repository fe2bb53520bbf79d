package serde

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
)

var errAvroShort = errors.New("the Avro value is cut short, or has a wrong length")

// avroReader converts Avro's binary encoding to JSON in one pass. It keeps the first error, and
// reads nothing after it.
type avroReader struct {
	rest, json []byte
	budget     budget
	// paidBytes is the part of json that the budget has been charged for.
	paidBytes int
	err       error
	// chooser tells which values of unions need a wrapper.
	chooser avroWriter
	// buildsTree makes the methods return what they read, with the types that a filter needs.
	buildsTree bool
	// aliases counts the wrappers in the tree.
	aliases int
	// hidden is the result of Decoded.Hidden.
	hidden error
}

func newAvroReader(payload []byte, memory budget) *avroReader {
	return &avroReader{rest: payload, json: make([]byte, 0, 64+2*len(payload)),
		budget: memory, chooser: avroWriter{budget: memory}}
}

func (r *avroReader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// spend charges bytes and the JSON that was written since the last call.
func (r *avroReader) spend(bytes int) (ok bool) {
	r.fail(r.budget.spend(bytes + len(r.json) - r.paidBytes))
	r.paidBytes = len(r.json)
	return r.err == nil
}

func (r *avroReader) long() int64 {
	n, size := binary.Varint(r.rest)
	if size <= 0 {
		r.fail(errAvroShort)
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *avroReader) take(size int64) (taken []byte) {
	if size < 0 || size > int64(len(r.rest)) {
		r.fail(errAvroShort)
		return nil
	}
	taken, r.rest = r.rest[:size], r.rest[size:]
	return taken
}

func (r *avroReader) index(count int, of string) (i int64, ok bool) {
	if i = r.long(); i < 0 || i >= int64(count) {
		r.fail(fmt.Errorf("an Avro %s has no index %d", of, i))
	}
	return i, r.err == nil
}

func (r *avroReader) integer(kind avroKind) int64 {
	n := r.long()
	if kind == avroInt && (n < math.MinInt32 || n > math.MaxInt32) {
		r.fail(errors.New("an Avro int has more than 32 bits"))
	}
	return n
}

// bytes reads a value of the type bytes or of a fixed type.
func (r *avroReader) bytes(t *avroType) []byte {
	if t.kind == avroFixed {
		return r.take(int64(t.sizeBytes))
	}
	return r.take(r.long())
}

func (r *avroReader) decimal(d decimal, err error) {
	r.fail(err)
	if r.err == nil {
		r.json = d.appendTo(r.json)
	}
}

func (r *avroReader) value(t *avroType, depth int) (tree any) {
	if depth > limits.DecodedNesting {
		r.fail(errTooDeep)
	}
	if !r.spend(valueBytes) {
		return nil
	}
	start := len(r.json)
	switch {
	case t.logical != nil:
		t.logical.read(r, t)
	case t.kind == avroRecord:
		return r.record(t, depth+1)
	case t.kind == avroArray, t.kind == avroMap:
		return r.blocks(t, depth+1)
	case t.kind == avroUnion:
		return r.union(t, depth)
	case t.kind == avroEnum:
		if i, ok := r.index(len(t.names), "enum"); ok {
			r.json = appendString(r.json, t.names[i])
		}
	case t.kind == avroBytes, t.kind == avroFixed:
		r.json = appendAvroBytes(r.json, r.bytes(t))
	default:
		r.primitive(t.kind)
	}
	return r.leaf(t.kind, start)
}

// leaf takes a value of the tree from the JSON after start, so that a filter compares what is shown.
func (r *avroReader) leaf(kind avroKind, start int) any {
	if !r.buildsTree || r.err != nil {
		return nil
	}
	v, err := jsontree.Parse(r.json[start:])
	switch {
	case err != nil:
		r.fail(err)
		return nil
	case kind.isFloat():
		return v.Float()
	}
	return v.Native((*jsontree.Value).Scalar)
}

func (r *avroReader) primitive(kind avroKind) {
	switch kind {
	case avroNull:
		r.json = append(r.json, "null"...)
	case avroBoolean:
		if b := r.take(1); r.err == nil {
			r.json = strconv.AppendBool(r.json, b[0] == 1) // as in Java
		}
	case avroInt, avroLong:
		r.json = strconv.AppendInt(r.json, r.integer(kind), 10)
	case avroFloat:
		if b := r.take(4); r.err == nil {
			r.json = appendFloat(r.json, float64(math.Float32frombits(binary.LittleEndian.Uint32(b))), 32)
		}
	case avroDouble:
		if b := r.take(8); r.err == nil {
			r.json = appendFloat(r.json, math.Float64frombits(binary.LittleEndian.Uint64(b)), 64)
		}
	case avroString:
		text := r.take(r.long())
		if !utf8.Valid(text) {
			r.hidden = errors.New("bytes of a string that are not UTF-8")
		}
		r.json = appendString(r.json, text)
	}
}

func (r *avroReader) record(t *avroType, depth int) (fields map[string]any) {
	if r.buildsTree {
		fields = make(map[string]any, len(t.parts))
	}
	r.json = append(r.json, '{')
	r.spend(recordBytes)
	for i := 0; i < len(t.parts) && r.err == nil; i++ {
		if i > 0 {
			r.json = append(r.json, ',')
		}
		r.json = append(appendString(r.json, t.names[i]), ':')
		field := r.value(t.parts[i], depth)
		if r.buildsTree {
			fields[t.names[i]] = field
		}
	}
	r.json = append(r.json, '}')
	return fields
}

// blocks reads an array or a map. A count allocates nothing, so a false one ends at the budget or with the input.
func (r *avroReader) blocks(t *avroType, depth int) (tree any) {
	var keys []string
	var items []any
	brackets := "[]"
	if t.kind == avroMap {
		brackets = "{}"
		r.spend(recordBytes)
	}
	r.json = append(r.json, brackets[0])
	start := len(r.json)
	for count := r.long(); count != 0 && r.err == nil; count = r.long() {
		if count < 0 {
			count = -max(count, -math.MaxInt64)
			r.long() // the block's size, for readers that skip it
		}
		for ; count > 0 && r.err == nil; count-- {
			if len(r.json) > start {
				r.json = append(r.json, ',')
			}
			if t.kind == avroMap {
				keyStart := len(r.json)
				r.primitive(avroString)
				if key, ok := r.leaf(avroString, keyStart).(string); ok {
					keys = append(keys, key)
				}
				r.json = append(r.json, ':')
			}
			item := r.value(t.parts[0], depth)
			if r.buildsTree {
				items = append(items, item)
			}
		}
	}
	r.json = append(r.json, brackets[1])
	if t.kind == avroArray || !r.buildsTree {
		return items
	}
	entries := make(map[string]any, len(keys))
	for i, key := range keys {
		entries[key] = items[i]
	}
	return entries
}

// appendString replaces bytes that are not UTF-8.
func appendString[T string | []byte](dst []byte, text T) []byte {
	plain := 0
	for plain < len(text) && text[plain]-' ' <= '~'-' ' && text[plain] != '"' && text[plain] != '\\' {
		plain++
	}
	dst = append(append(dst, '"'), text[:plain]...)
	if plain == len(text) {
		return append(dst, '"')
	}
	for _, c := range string(text[plain:]) {
		if c < utf8.RuneSelf {
			dst = appendEscaped(dst, byte(c))
		} else {
			dst = utf8.AppendRune(dst, c)
		}
	}
	return append(dst, '"')
}

// appendAvroBytes writes each byte as the character with its number, as Avro's JSON encoding does.
func appendAvroBytes(dst, data []byte) []byte {
	dst = append(dst, '"')
	for _, c := range data {
		dst = appendEscaped(dst, c)
	}
	return append(dst, '"')
}

func appendEscaped(dst []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	switch {
	case c == '"', c == '\\':
		return append(dst, '\\', c)
	case c >= ' ' && c <= '~':
		return append(dst, c)
	case c >= '\b' && c <= '\r' && c != '\v':
		return append(dst, '\\', "btnvfr"[c-'\b'])
	}
	return append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}
