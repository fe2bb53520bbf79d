// Package flexible reads and writes the parts that the record values of consumer, share and streams
// groups have in common: version 0 in Kafka's flexible encoding, with compact arrays and tagged fields.
//
// Bytes from a log are not trusted. Every length is checked against what is left before memory is
// allocated for it, and unknown tagged fields are skipped.
package flexible

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// AppendStrings writes a compact array.
func AppendStrings(dst []byte, list []string) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, s := range list {
		dst = kbin.AppendCompactString(dst, s)
	}
	return dst
}

// AppendInts writes a compact array.
func AppendInts(dst []byte, list []int32) []byte {
	dst = kbin.AppendCompactArrayLen(dst, len(list))
	for _, n := range list {
		dst = kbin.AppendInt32(dst, n)
	}
	return dst
}

// AppendTag writes a list of tagged fields that has tag 0 only.
func AppendTag(dst, value []byte) []byte {
	dst = append(dst, 1, 0)
	dst = kbin.AppendUvarint(dst, uint32(len(value)))
	return append(dst, value...)
}

// AppendInt64Tag writes tag 0, or no tags when it has its default.
func AppendInt64Tag(dst []byte, n int64) []byte {
	if n == 0 {
		return append(dst, 0)
	}
	return AppendTag(dst, kbin.AppendInt64(nil, n))
}

// Decoder reads one value and remembers the first error.
type Decoder struct {
	kbin.Reader
	version int16
}

// NewDecoder reads the version that a value begins with.
func NewDecoder(src []byte) *Decoder {
	d := &Decoder{Reader: kbin.Reader{Src: src}}
	d.version = d.Int16()
	return d
}

// End reports whether the value was whole and had version 0.
func (d *Decoder) End(what string) error {
	if d.Ok() && d.version != 0 {
		return fmt.Errorf("%s value version %d, known is 0", what, d.version)
	}
	if err := d.Complete(); err != nil {
		return fmt.Errorf("%s value: %w", what, err)
	}
	return nil
}

// Fail makes everything after it fail.
func (d *Decoder) Fail() { d.Span(-1) }

// Length reads the length of an array whose elements take at least elementBytes. It is 0 for a null
// array and for an impossible one.
func (d *Decoder) Length(elementBytes int) int {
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
func (d *Decoder) Strings() []string {
	n := d.Length(1)
	list := make([]string, 0, n)
	for range n {
		list = append(list, d.CompactString())
	}
	return list
}

// Ints reads a compact array.
func (d *Decoder) Ints() []int32 {
	n := d.Length(4)
	list := make([]int32, 0, n)
	for range n {
		list = append(list, d.Int32())
	}
	return list
}

// Tags reads the tagged fields of a struct. visit, which may be nil, gets a Decoder of each field's bytes.
func (d *Decoder) Tags(visit func(tag uint32, r *Decoder)) {
	for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
		tag, size := d.Uvarint(), d.Uvarint()
		if int64(size) > int64(len(d.Src)) {
			d.Fail()
			return
		}
		field := &Decoder{Reader: kbin.Reader{Src: d.Span(int(size))}}
		if visit != nil {
			visit(tag, field)
			if !field.Ok() {
				d.Fail()
			}
		}
	}
}
