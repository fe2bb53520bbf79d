package serde

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/registry/format/avroschema"
)

// kindError says that a value is not even the right kind of JSON. Of a union's branches, those with
// another error tell more.
type kindError struct {
	got  *jsontree.Value
	want string
}

func (e *kindError) Error() string { return fmt.Sprintf("expected %s, and got %v", e.want, e.got) }

// avroWriter converts JSON to Avro's binary encoding. It refuses whatever it would have to drop or change.
type avroWriter struct {
	// budget bounds the attempts at branches and the defaults, which both can nest.
	budget budget
	// inDefault is set within a field's default, which a schema writes in the underlying types.
	inDefault bool
	// choices keeps nested unions from being tried again for each branch around them.
	choices map[unionValue]choice
	// triesAll is set once the shortcut for optional values has failed. It then stays off, because
	// each enclosing union would otherwise repeat the work.
	triesAll bool
	// defaults, unless it is nil, keeps the defaults that have been parsed.
	defaults map[avroField]*jsontree.Value
}

type avroField struct {
	record *avroType
	index  int
}

func appendSized[T string | []byte](dst []byte, data T) []byte {
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

func (w *avroWriter) value(dst []byte, t *avroType, v *jsontree.Value, depth int) (_ []byte, how fit, err error) {
	if depth > limits.DecodedNesting {
		return nil, 0, errTooDeep
	}
	if err := w.budget.spend(valueBytes + len(v.Text) + len(v.Items) + len(t.names)); err != nil {
		return nil, 0, err
	}
	switch {
	case t.logical != nil && !w.inDefault:
		return t.logical.write(dst, t, v)
	case t.kind == avroUnion:
		if written, ok := w.optional(dst, t, v, depth); ok {
			return written, fitNatural, nil
		}
		chosen := w.choose(t, v, depth)
		return append(binary.AppendVarint(dst, int64(chosen.branch)), chosen.data...), fitNatural, chosen.err
	case t.kind == avroRecord && v.Kind == jsontree.Object:
		return w.record(dst, t, v, depth+1)
	case t.kind == avroMap && v.Kind == jsontree.Object:
		dst, err = w.block(dst, t, v, depth+1)
		return dst, fitConverted, err
	case t.kind == avroArray && v.Kind == jsontree.Array:
		dst, err = w.block(dst, t, v, depth+1)
		return dst, fitNatural, err
	case t.kind == avroNull && v.Kind == jsontree.Null:
		return dst, fitNatural, nil
	case t.kind == avroBoolean && v.Kind == jsontree.Bool:
		if v.Text == "true" {
			return append(dst, 1), fitNatural, nil
		}
		return append(dst, 0), fitNatural, nil
	case t.kind.isFloat() && (v.Kind == jsontree.Number || avroschema.IsFloatName(v.Text)):
		dst, err = writeFloat(dst, t.kind, v)
		return dst, fitNatural, err // a union asks floatFit
	case (t.kind == avroInt || t.kind == avroLong) && v.Kind == jsontree.Number:
		n, err := parseInteger(v.Text, t.kind.bits())
		if !isIntegerLiteral(v.Text) {
			how = fitConverted
		}
		return binary.AppendVarint(dst, n), how, err
	case v.Kind == jsontree.String:
		return writeText(dst, t, v)
	}
	return nil, 0, &kindError{v, t.label()}
}

func writeFloat(dst []byte, kind avroKind, v *jsontree.Value) ([]byte, error) {
	f, err := parseFloat(v.Text, kind.bits())
	if kind == avroFloat {
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f))), err
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), err
}

// floatFit takes a value that writeFloat has accepted. It costs several times as much as writing.
func floatFit(kind avroKind, v *jsontree.Value) fit {
	if v.Kind == jsontree.String {
		return fitClose
	}
	switch f, _ := strconv.ParseFloat(v.Text, kind.bits()); {
	case f != v.Float():
		return fitRoundedToFloat
	case jsontree.CanonicalNumber(v.Text) != jsontree.CanonicalNumber(strconv.FormatFloat(f, 'f', -1, 64)):
		return fitRounded
	case isIntegerLiteral(v.Text):
		return fitClose
	}
	return fitNatural
}

func writeText(dst []byte, t *avroType, v *jsontree.Value) ([]byte, fit, error) {
	switch t.kind {
	case avroString:
		return appendSized(dst, v.Text), fitNatural, nil
	case avroEnum:
		index := slices.Index(t.names, v.Text)
		if index < 0 {
			return nil, 0, fmt.Errorf("%v is not a symbol of %s", v, t.label())
		}
		return binary.AppendVarint(dst, int64(index)), fitNatural, nil
	case avroBytes, avroFixed:
		data := make([]byte, 0, len(v.Text))
		for _, c := range v.Text {
			if c > math.MaxUint8 {
				return nil, 0, fmt.Errorf(`%q is not a byte; write bytes as \u0000 to \u00ff`, c)
			}
			data = append(data, byte(c))
		}
		if t.kind == avroBytes {
			return appendSized(dst, data), fitClose, nil
		}
		if len(data) != t.sizeBytes {
			return nil, 0, fmt.Errorf("%v has %d bytes, and %s has %d", v, len(data), t.label(), t.sizeBytes)
		}
		return append(dst, data...), fitClose, nil
	}
	return nil, 0, &kindError{v, t.label()}
}

func (w *avroWriter) block(dst []byte, t *avroType, v *jsontree.Value, depth int) (_ []byte, err error) {
	if len(v.Items) > 0 {
		dst = binary.AppendVarint(dst, int64(len(v.Items)))
	}
	for i, item := range v.Items {
		if t.kind == avroMap {
			dst = appendSized(dst, item.Name)
		}
		dst, _, err = w.value(dst, t.parts[0], item, depth)
		switch {
		case err != nil && t.kind == avroMap:
			return nil, within(fmt.Sprintf("%.60s", item.Name), err)
		case err != nil:
			return nil, within(strconv.Itoa(i), err)
		}
	}
	return append(dst, 0), nil
}

func (w *avroWriter) record(dst []byte, t *avroType, v *jsontree.Value, depth int) (_ []byte, how fit, err error) {
	given := append(make([]*jsontree.Value, 0, 32), make([]*jsontree.Value, len(t.names))...)
	for at, member := range v.Items {
		if at < len(t.names) && t.names[at] == member.Name {
			given[at] = member
		} else if i, known := t.named.positions[member.Name]; known {
			given[i] = member
		} else if !w.inDefault {
			return nil, 0, fmt.Errorf("%s has no field %.60q", t.label(), member.Name)
		}
	}
	for i, member := range given {
		switch {
		case member != nil:
			dst, _, err = w.value(dst, t.parts[i], member, depth)
		case t.named.defaults[i] != nil:
			how = fitClose
			dst, err = w.defaultValue(dst, avroField{t, i}, depth)
		default:
			return nil, 0, fmt.Errorf("the field %.60q of %s is missing, and has no default", t.names[i], t.label())
		}
		if err != nil {
			return nil, 0, within(fmt.Sprintf("%.60s", t.names[i]), err)
		}
	}
	return dst, how, nil
}

func (w *avroWriter) defaultValue(dst []byte, field avroField, depth int) (_ []byte, err error) {
	t, text := field.record.parts[field.index], field.record.named.defaults[field.index]
	if err := w.budget.spend(len(text)); err != nil {
		return nil, err
	}
	v := w.defaults[field]
	if v == nil {
		if v, err = jsontree.Parse(text); err != nil {
			return nil, err
		}
		if w.defaults != nil {
			w.defaults[field] = v
		}
	}
	nested := w.inDefault
	w.inDefault = true
	dst, _, err = w.value(dst, t, v, depth)
	w.inDefault = nested
	if err != nil && !nested {
		return nil, fmt.Errorf("it is missing, and its default is not valid: %v", err)
	}
	return dst, err
}
