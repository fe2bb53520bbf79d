package serde

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/google/uuid"

	"kaas/internal/jsontree"
	"kaas/registry/format/avroschema"
)

// avroLogical gives an underlying type a meaning, and its own form in JSON.
type avroLogical interface {
	// read consumes a value of t and appends its JSON.
	read(r *avroReader, t *avroType)
	// write appends the binary encoding of v.
	write(dst []byte, t *avroType, v *jsontree.Value) ([]byte, fit, error)
}

// logicalOf returns nil for a logical type that is unknown or not valid, which Avro says to ignore.
func logicalOf(t *avroschema.Type) avroLogical {
	if known := t.Time(); known != nil {
		return (*avroTime)(known)
	}
	if d, ok := t.Decimal(); ok {
		if max(d.Scale, -d.Scale) > decimalDigits || t.Kind == avroschema.Fixed && t.SizeBytes > decimalDigits/2 {
			return nil
		}
		return avroDecimal{cmp.Or(d.Precision, decimalDigits), d.Scale}
	}
	name, connectName := t.LogicalNames()
	isFixed := func(sizeBytes int) bool { return t.Kind == avroschema.Fixed && t.SizeBytes == sizeBytes }
	switch {
	case name == "big-decimal" && t.Kind == avroschema.Bytes:
		return avroBigDecimal{}
	case name == "uuid" && (t.Kind == avroschema.String || isFixed(len(uuid.UUID{}))):
		return avroUUID{}
	case name == "duration" && isFixed(4*len(durationFields)):
		return avroDuration{}
	case t.Kind == avroschema.Record && (t.Label() == variableScaleName || connectName == variableScaleName):
		if f := t.Fields; len(f) == 2 && f[0].Name == "scale" && f[0].Type.Kind == avroschema.Int &&
			f[1].Name == "value" && f[1].Type.Kind == avroschema.Bytes {
			return avroVariableScale{}
		}
	}
	return nil
}

// avroDecimal has its scale in the schema.
type avroDecimal struct{ precision, scale int }

func (l avroDecimal) read(r *avroReader, t *avroType) {
	d, err := decimalOf(r.bytes(t), int64(l.scale))
	if err == nil && l.scale < 0 {
		d, _ = d.withScale(0) // a larger scale is exact
	}
	r.decimal(d, err)
}

func (l avroDecimal) write(dst []byte, t *avroType, v *jsontree.Value) ([]byte, fit, error) {
	d, how, err := typedDecimal(v)
	if err != nil {
		return nil, 0, err
	}
	d, exact := d.withScale(l.scale)
	data := d.bytes(t.sizeBytes)
	switch {
	case !exact:
		return nil, 0, fmt.Errorf("%v would be rounded by the decimal's scale of %d", v, l.scale)
	case len(d.digits()) > min(l.precision, decimalDigits), t.kind == avroFixed && len(data) > t.sizeBytes:
		return nil, 0, fmt.Errorf("%v is too large for a decimal of precision %d and scale %d", v, l.precision, l.scale)
	case t.kind == avroFixed:
		return append(dst, data...), how, nil
	}
	return appendSized(dst, data), how, nil
}

// typedDecimal takes a number with or without quotes.
func typedDecimal(v *jsontree.Value) (decimal, fit, error) {
	if v.Kind != jsontree.Number && v.Kind != jsontree.String {
		return decimal{}, 0, &kindError{v, "a decimal number"}
	}
	d, err := parseDecimal(v.Text)
	if v.Kind == jsontree.String {
		return d, fitConverted, err
	}
	return d, fitNatural, err
}

// avroBigDecimal is bytes that hold the unscaled value and then the scale, both in Avro's encoding.
type avroBigDecimal struct{}

func (avroBigDecimal) read(r *avroReader, t *avroType) {
	inner := avroReader{rest: r.bytes(t)}
	unscaled := inner.bytes(t)
	scale := inner.long()
	if inner.err != nil || len(inner.rest) > 0 {
		r.fail(errors.New("an Avro big-decimal is malformed"))
	}
	r.decimal(decimalOf(unscaled, scale))
}

func (avroBigDecimal) write(dst []byte, _ *avroType, v *jsontree.Value) ([]byte, fit, error) {
	d, how, err := typedDecimal(v)
	if err != nil {
		return nil, 0, err
	}
	return appendSized(dst, binary.AppendVarint(appendSized(nil, d.bytes(0)), int64(d.scale))), how, nil
}

const variableScaleName = "io.debezium.data.VariableScaleDecimal"

// avroVariableScale is Debezium's record for a NUMERIC column without a scale.
type avroVariableScale struct{}

func (avroVariableScale) read(r *avroReader, t *avroType) {
	scale := r.long()
	r.decimal(decimalOf(r.bytes(t.parts[1]), scale))
}

func (avroVariableScale) write(dst []byte, _ *avroType, v *jsontree.Value) ([]byte, fit, error) {
	d, how, err := typedDecimal(v)
	if err != nil {
		return nil, 0, err
	}
	return appendSized(binary.AppendVarint(dst, int64(d.scale)), d.bytes(0)), how, nil
}

type avroUUID struct{}

func (avroUUID) read(r *avroReader, t *avroType) {
	if t.kind == avroString {
		r.primitive(avroString)
	} else if data := r.bytes(t); r.err == nil {
		r.json = appendString(r.json, uuid.UUID(data).String())
	}
}

func (avroUUID) write(dst []byte, t *avroType, v *jsontree.Value) ([]byte, fit, error) {
	const example = "123e4567-e89b-12d3-a456-426614174000"
	if v.Kind != jsontree.String {
		return nil, 0, &kindError{v, "a UUID"}
	}
	id, err := uuid.Parse(v.Text)
	switch {
	case err != nil, len(v.Text) != len(example): // Java reads no other form
		return nil, 0, fmt.Errorf("%v is not a UUID such as %s", v, example)
	case t.kind == avroString:
		return appendSized(dst, v.Text), fitNatural, nil
	}
	return append(dst, id[:]...), fitNatural, nil
}

var durationFields = [...]string{"months", "days", "milliseconds"}

type avroDuration struct{}

func (avroDuration) read(r *avroReader, t *avroType) {
	data := r.bytes(t)
	if !r.spend(recordBytes) {
		return
	}
	for i, name := range durationFields {
		r.json = fmt.Appendf(r.json, "%c%q:%d", "{,,"[i], name, binary.LittleEndian.Uint32(data[4*i:]))
	}
	r.json = append(r.json, '}')
}

func (avroDuration) write(dst []byte, _ *avroType, v *jsontree.Value) ([]byte, fit, error) {
	const want = `a duration such as {"months":0,"days":1,"milliseconds":0}`
	if v.Kind != jsontree.Object {
		return nil, 0, &kindError{v, want}
	}
	for _, name := range durationFields {
		part := v.Member(name)
		if len(v.Items) != len(durationFields) || part == nil || part.Kind != jsontree.Number {
			return nil, 0, errors.New("it is not " + want)
		}
		n, err := parseInteger(part.Text, 64)
		if err != nil || n < 0 || n > math.MaxUint32 {
			return nil, 0, within(name, fmt.Errorf("%v is not a whole number from 0 to 4294967295", part))
		}
		dst = binary.LittleEndian.AppendUint32(dst, uint32(n))
	}
	return dst, fitNatural, nil
}
