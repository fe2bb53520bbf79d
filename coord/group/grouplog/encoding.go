package grouplog

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// valueVersion is the only version of all values.
const valueVersion = 0

// noTags is an empty list of tagged fields.
const noTags = 0

// appendStrings writes a compact array.
func appendStrings(dst []byte, list []string) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, s := range list {
		dst = kbin.AppendCompactString(dst, s)
	}
	return dst
}

// appendInts writes a compact array.
func appendInts(dst []byte, list []int32) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, n := range list {
		dst = kbin.AppendInt32(dst, n)
	}
	return dst
}

// appendTag writes a list of tagged fields that has tag 0 only.
func appendTag(dst, value []byte) []byte {
	dst = append(dst, 1, 0)
	dst = kbin.AppendUvarint(dst, uint32(len(value)))
	return append(dst, value...)
}

// appendInt64Tag writes tag 0, or no tags when it has its default.
func appendInt64Tag(dst []byte, n int64) []byte {
	if n == 0 {
		return append(dst, 0)
	}
	return appendTag(dst, kbin.AppendInt64(nil, n))
}

// decoder reads one value and remembers the first error.
type decoder struct {
	kbin.Reader
	version int16
}

// newDecoder reads the version that a value begins with.
func newDecoder(src []byte) *decoder {
	d := &decoder{Reader: kbin.Reader{Src: src}}
	d.version = d.Int16()
	return d
}

// End reports whether the value was whole and had version 0.
func (d *decoder) End(what string) error {
	if d.Ok() && d.version != valueVersion {
		return fmt.Errorf("%s value version %d, known is 0", what, d.version)
	}
	if err := d.Complete(); err != nil {
		return fmt.Errorf("%s value: %w", what, err)
	}
	return nil
}

// Fail makes everything after it fail.
func (d *decoder) Fail() { d.Span(-1) }

// Length reads the length of an array whose elements take at least elementBytes. It is 0 for a null
// array and for an impossible one.
func (d *decoder) Length(elementBytes int) int {
	n := int(d.CompactArrayLen())
	if n < 0 || n > len(d.Src)/elementBytes {
		if n >= 0 {
			d.Fail()
		}
		return 0
	}
	return n
}

// Strings reads a compact array.
func (d *decoder) Strings() []string {
	n := d.Length(1)
	list := make([]string, 0, n)
	for range n {
		list = append(list, d.CompactString())
	}
	return list
}

// Ints reads a compact array.
func (d *decoder) Ints() []int32 {
	n := d.Length(4)
	list := make([]int32, 0, n)
	for range n {
		list = append(list, d.Int32())
	}
	return list
}

// Tags reads the tagged fields of a struct. visit, which may be nil, gets a decoder of each field's bytes.
func (d *decoder) Tags(visit func(tag uint32, r *decoder)) {
	for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
		tag, size := d.Uvarint(), d.Uvarint()
		if int64(size) > int64(len(d.Src)) {
			d.Fail()
			return
		}
		field := &decoder{Reader: kbin.Reader{Src: d.Span(int(size))}}
		if visit != nil {
			visit(tag, field)
			if !field.Ok() {
				d.Fail()
			}
		}
	}
}

// newValue begins a value with its version.
func newValue() []byte { return kbin.AppendInt16(make([]byte, 0, 64), valueVersion) }

func appendArray[T any](dst []byte, list []T, element func([]byte, *T) []byte) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for i := range list {
		dst = element(dst, &list[i])
	}
	return dst
}

// readArray reads elements that take at least elementBytes each.
func readArray[T any](d *decoder, elementBytes int, element func(*decoder) T) []T {
	var list []T
	for range d.Length(elementBytes) {
		list = append(list, element(d))
	}
	return list
}

func samePointee[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }
