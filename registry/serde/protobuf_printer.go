package serde

import (
	"bytes"
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/jsontree"
)

// protobufPrinter is the counterpart of protobufWriter: a shortcut that prints the same JSON as the
// library, straight from the payload. It takes what serializers write: only known fields, each in
// one piece. It gives up on all else, and the library then reads the whole payload.
type protobufPrinter struct {
	codec *protobufCodec
	json  []byte
	// decimals is the budget for their digits.
	decimals budget
}

// fieldSpan is the part of a message that has all occurrences of one field, with their tags.
type fieldSpan struct{ start, end int }

func (c *protobufCodec) printUsual(t protoreflect.MessageDescriptor, payload []byte) (_ []byte, ok bool) {
	charged := protobufReader{types: c.types, budget: c.budgetFor(payload)}
	if isWellKnown(t) || charged.chargeMessage(t, payload, 0) != nil || charged.sawAny {
		return nil, false
	}
	p := protobufPrinter{codec: c, json: make([]byte, 0, 64+2*len(payload)), decimals: c.budgetFor(payload)}
	ok = p.message(t, payload, 0)
	return p.json, ok
}

// findSpans fills in the span of each field, by its index.
func findSpans(fields protoreflect.FieldDescriptors, data []byte, spans []fieldSpan) (ok bool) {
	for at := 0; at < len(data); {
		number, _, size := protowire.ConsumeField(data[at:])
		field := fields.ByNumber(number)
		if size < 0 || field == nil {
			return false
		}
		span := &spans[field.Index()]
		if span.end == 0 {
			span.start = at
		} else if span.end != at || field.Cardinality() != protoreflect.Repeated {
			return false
		}
		at += size
		span.end = at
	}
	return true
}

func (p *protobufPrinter) message(t protoreflect.MessageDescriptor, data []byte, depth int) (ok bool) {
	if isWellKnown(t) {
		return p.byLibrary(t, data)
	}
	fields := t.Fields()
	spans := append(make([]fieldSpan, 0, 32), make([]fieldSpan, fields.Len())...)
	if depth > shortcutNesting || t.ExtensionRanges().Len() > 0 || !findSpans(fields, data, spans) {
		return false
	}
	var oneofs uint64 // a bit that two oneofs share only makes the printer give up
	p.json = append(p.json, '{')
	for i, span := range spans {
		field := fields.Get(i)
		if span.end == 0 && field.HasPresence() {
			if field.Cardinality() == protoreflect.Required {
				return false
			}
			continue
		}
		if oneof := field.ContainingOneof(); oneof != nil {
			bit := uint64(1) << (oneof.Index() % 64)
			if oneofs&bit != 0 {
				return false
			}
			oneofs |= bit
		}
		p.separate()
		p.json = append(append(append(p.json, '"'), field.TextName()...), '"', ':')
		if !p.field(field, data[span.start:span.end], depth) {
			return false
		}
	}
	p.json = append(p.json, '}')
	return true
}

// separate adds a comma unless a container has just begun.
func (p *protobufPrinter) separate() {
	if last := p.json[len(p.json)-1]; last != '{' && last != '[' {
		p.json = append(p.json, ',')
	}
}

// byLibrary prints a well-known type that contains no other message, such as a time or a wrapper.
func (p *protobufPrinter) byLibrary(t protoreflect.MessageDescriptor, data []byte) (ok bool) {
	for i := range t.Fields().Len() {
		if t.Fields().Get(i).Message() != nil {
			return false
		}
	}
	message := dynamicpb.NewMessage(t)
	if t.ExtensionRanges().Len() > 0 || proto.Unmarshal(data, message) != nil || len(message.GetUnknown()) > 0 {
		return false
	}
	text, err := p.codec.toJSON(message, p.decimals)
	p.json = append(p.json, text...)
	return err == nil
}

// field prints the occurrences in data, whose sizes findSpans has checked.
func (p *protobufPrinter) field(field protoreflect.FieldDescriptor, data []byte, depth int) (ok bool) {
	switch {
	case field.IsMap():
		return p.entries(field, data, depth)
	case field.IsList():
		return p.list(field, data, depth)
	case len(data) == 0:
		var zero [8]byte // this is the zero value of each scalar type
		return field.Message() == nil && p.value(field, zero[:], depth) > 0
	}
	_, wireType, size := protowire.ConsumeTag(data)
	return wireType == wireTypeOf(field.Kind()) && p.value(field, data[size:], depth) > 0
}

func (p *protobufPrinter) list(field protoreflect.FieldDescriptor, data []byte, depth int) (ok bool) {
	p.json = append(p.json, '[')
	for len(data) > 0 {
		number, wireType, size := protowire.ConsumeTag(data)
		data = data[size:]
		size = protowire.ConsumeFieldValue(number, wireType, data)
		values := data[:size]
		data = data[size:]
		if wireType != wireTypeOf(field.Kind()) {
			if wireType != protowire.BytesType {
				return false
			}
			values, _ = protowire.ConsumeBytes(values) // they are packed
		}
		for ; len(values) > 0; values = values[size:] {
			p.separate()
			if size = p.value(field, values, depth); size <= 0 {
				return false
			}
		}
	}
	p.json = append(p.json, ']')
	return true
}

// entries prints a map whose keys are strings.
func (p *protobufPrinter) entries(field protoreflect.FieldDescriptor, data []byte, depth int) (ok bool) {
	type entry struct{ key, value []byte }
	entries := make([]entry, 0, 8)
	for len(data) > 0 {
		_, wireType, tagSize := protowire.ConsumeTag(data)
		both, size := protowire.ConsumeBytes(data[tagSize:])
		var spans [2]fieldSpan
		if wireType != protowire.BytesType || field.MapKey().Kind() != protoreflect.StringKind ||
			field.Message().Fields().Len() != len(spans) || !findSpans(field.Message().Fields(), both, spans[:]) {
			return false
		}
		data = data[tagSize+size:]
		key, value := spans[field.MapKey().Index()], spans[field.MapValue().Index()]
		_, wireType, tagSize = protowire.ConsumeTag(both[key.start:key.end])
		if tagSize < 0 || wireType != protowire.BytesType || value.end == 0 {
			return false
		}
		name, _ := protowire.ConsumeBytes(both[key.start+tagSize:])
		entries = append(entries, entry{name, both[value.start:value.end]})
	}
	slices.SortFunc(entries, func(a, b entry) int { return bytes.Compare(a.key, b.key) })
	p.json = append(p.json, '{')
	for i, e := range entries {
		p.separate()
		if i > 0 && bytes.Equal(e.key, entries[i-1].key) || !p.text(e.key) {
			return false
		}
		p.json = append(p.json, ':')
		if !p.field(field.MapValue(), e.value, depth) {
			return false
		}
	}
	p.json = append(p.json, '}')
	return true
}

// text gives up on DEL, which only appendString escapes.
func (p *protobufPrinter) text(data []byte) (ok bool) {
	p.json = appendString(p.json, data)
	return utf8.Valid(data) && bytes.IndexByte(data, 0x7f) < 0
}

// value prints the value that data begins with, and returns its size. That is negative to give up.
func (p *protobufPrinter) value(field protoreflect.FieldDescriptor, data []byte, depth int) (size int) {
	var bits uint64
	switch wireTypeOf(field.Kind()) {
	case protowire.VarintType:
		bits, size = protowire.ConsumeVarint(data)
	case protowire.Fixed64Type:
		bits, size = protowire.ConsumeFixed64(data)
	case protowire.Fixed32Type:
		var low uint32
		low, size = protowire.ConsumeFixed32(data)
		bits = uint64(low)
	case protowire.BytesType:
		if data, size = protowire.ConsumeBytes(data); size < 0 || !p.sized(field, data, depth) {
			return -1
		}
		return size
	default:
		return -1
	}
	if !p.scalar(field, bits) {
		return -1
	}
	return size
}

func (p *protobufPrinter) sized(field protoreflect.FieldDescriptor, data []byte, depth int) (ok bool) {
	switch field.Kind() {
	case protoreflect.StringKind:
		return p.text(data)
	case protoreflect.BytesKind:
		p.json = append(base64.StdEncoding.AppendEncode(append(p.json, '"'), data), '"')
		return true
	}
	start := len(p.json)
	if ok = p.message(field.Message(), data, depth+1); !ok || !isDecimal(field) {
		return ok
	}
	v, err := jsontree.Parse(p.json[start:])
	if err != nil || showDecimal(field, v, &p.decimals) != nil || v.Kind != jsontree.Number {
		return false
	}
	p.json = append(p.json[:start], v.Text...)
	return true
}

func (p *protobufPrinter) scalar(field protoreflect.FieldDescriptor, bits uint64) (ok bool) {
	switch field.Kind() {
	case protoreflect.BoolKind:
		p.json = strconv.AppendBool(p.json, bits != 0)
	case protoreflect.EnumKind:
		symbol := field.Enum().Values().ByNumber(protoreflect.EnumNumber(bits))
		if symbol == nil || isWellKnown(field.Enum()) {
			return false
		}
		p.json = appendString(p.json, string(symbol.Name()))
	case protoreflect.FloatKind:
		return p.float(float64(math.Float32frombits(uint32(bits))), 32)
	case protoreflect.DoubleKind:
		return p.float(math.Float64frombits(bits), 64)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		p.json = strconv.AppendInt(p.json, int64(int32(bits)), 10)
	case protoreflect.Sint32Kind:
		p.json = strconv.AppendInt(p.json, protowire.DecodeZigZag(bits&math.MaxUint32), 10)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		p.json = strconv.AppendUint(p.json, bits&math.MaxUint32, 10)
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		p.json = append(strconv.AppendInt(append(p.json, '"'), int64(bits), 10), '"')
	case protoreflect.Sint64Kind:
		p.json = append(strconv.AppendInt(append(p.json, '"'), protowire.DecodeZigZag(bits), 10), '"')
	default:
		p.json = append(strconv.AppendUint(append(p.json, '"'), bits, 10), '"')
	}
	return true
}

// float gives up on -0 and near the sizes that get an exponent, which the library spells in its own way.
func (p *protobufPrinter) float(f float64, bits int) (ok bool) {
	p.json = appendFloat(p.json, f, bits)
	return math.Float64bits(f) == 0 || math.Abs(f) > 2e-6 && math.Abs(f) < 1e20
}
