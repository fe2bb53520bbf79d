package serde

import (
	"cmp"
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"kaas/internal/jsontree"
)

// The library converts JSON by way of a dynamic message, which takes twenty times as long as sending
// the record. protobufWriter is a shortcut that writes the same bytes from the parsed JSON, for the
// usual types in their usual spellings. It gives up on all else. The library then converts the whole
// record, and so words all errors.

// shortcutNesting is the depth of messages beyond which the shortcuts give up. Each level can move
// the bytes of those within it.
const shortcutNesting = 32

type protobufWriter struct {
	codec   *protobufCodec
	layouts map[protoreflect.FullName]*protobufLayout
	// given is a stack, with the value of each field of each message that is being written.
	given []*jsontree.Value
}

// protobufLayout has what the writer needs of a message type.
type protobufLayout struct {
	descriptor protoreflect.MessageDescriptor
	// byLibrary is set for a type with its own form in JSON, or with unusual fields.
	byLibrary bool
	// fields have the order in which the library writes them.
	fields []protobufField
	// positions has both names of each field.
	positions map[string]int
}

type protobufField struct {
	descriptor protoreflect.FieldDescriptor
	number     protowire.Number
	kind       protoreflect.Kind
	// oneof is 1 more than the index of the field's oneof, or 0.
	oneof                                            int
	isList, isMap, isPacked, isRequired, hasPresence bool
	// message is set for a message, and for the entry of a map.
	message *protobufLayout
}

// isWellKnown is true for the types that may have their own form in JSON.
func isWellKnown(t protoreflect.Descriptor) bool {
	return strings.HasPrefix(string(t.FullName()), "google.protobuf.")
}

func (w *protobufWriter) layoutOf(t protoreflect.MessageDescriptor) *protobufLayout {
	if known := w.layouts[t.FullName()]; known != nil {
		return known
	}
	layout := &protobufLayout{descriptor: t, positions: map[string]int{}}
	w.layouts[t.FullName()] = layout // before its fields, which may refer to it
	layout.byLibrary = isWellKnown(t) || t.ExtensionRanges().Len() > 0
	for i := range t.Fields().Len() {
		layout.fields = append(layout.fields, w.fieldOf(t.Fields().Get(i)))
	}
	slices.SortFunc(layout.fields, func(a, b protobufField) int {
		return cmp.Or(cmp.Compare(a.oneof, b.oneof), cmp.Compare(a.number, b.number))
	})
	for i, field := range layout.fields {
		for _, name := range [...]string{field.descriptor.TextName(), field.descriptor.JSONName()} {
			if other, taken := layout.positions[name]; taken && other != i || strings.HasPrefix(name, "[") {
				layout.byLibrary = true
			}
			layout.positions[name] = i
		}
	}
	return layout
}

func (w *protobufWriter) fieldOf(d protoreflect.FieldDescriptor) protobufField {
	field := protobufField{
		descriptor: d, number: d.Number(), kind: d.Kind(), isList: d.IsList(), isMap: d.IsMap(),
		isPacked: d.IsPacked(), isRequired: d.Cardinality() == protoreflect.Required, hasPresence: d.HasPresence(),
	}
	if oneof := d.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		field.oneof = 1 + oneof.Index()
	}
	if d.Message() != nil {
		field.message = w.layoutOf(d.Message())
	}
	return field
}

func (w *protobufWriter) root(dst []byte, layout *protobufLayout, v *jsontree.Value) (_ []byte, ok bool) {
	if layout.byLibrary {
		return nil, false
	}
	w.given = w.given[:0]
	return w.message(dst, layout, v, 0)
}

func (w *protobufWriter) message(dst []byte, layout *protobufLayout, v *jsontree.Value, depth int) (_ []byte, ok bool) {
	if layout.byLibrary {
		dst, err := w.codec.marshal(dst, layout.descriptor, v)
		return dst, err == nil
	}
	if v.Kind != jsontree.Object || depth > shortcutNesting {
		return nil, false
	}
	first := len(w.given)
	w.given = append(w.given, make([]*jsontree.Value, len(layout.fields))...)
	given := w.given[first:]
	for _, member := range v.Items {
		i, known := layout.positions[member.Name]
		if !known || given[i] != nil {
			return nil, false
		}
		given[i] = member
	}
	lastOneof := 0
	for i, member := range given {
		field := &layout.fields[i]
		if member == nil || member.Kind == jsontree.Null {
			if field.isRequired || member != nil && takesNull(field.descriptor) {
				return nil, false
			}
			continue
		}
		if field.oneof > 0 && field.oneof == lastOneof {
			return nil, false
		}
		lastOneof = field.oneof
		if dst, ok = w.field(dst, field, member, depth); !ok {
			return nil, false
		}
	}
	w.given = w.given[:first]
	return dst, true
}

// takesNull is true for the types in which null is a value. In any other, it leaves the field unset.
func takesNull(field protoreflect.FieldDescriptor) bool {
	if message := field.Message(); message != nil {
		return message.FullName() == "google.protobuf.Value"
	}
	return field.Enum() != nil && isWellKnown(field.Enum())
}

func (w *protobufWriter) field(dst []byte, field *protobufField, v *jsontree.Value, depth int) (_ []byte, ok bool) {
	switch {
	case field.isMap:
		return w.entries(dst, field, v, depth)
	case field.isList:
		return w.list(dst, field, v, depth)
	}
	start := len(dst)
	dst, ok = w.tagged(dst, field, v, depth)
	// The zero value of each scalar type is encoded as zero bytes.
	if ok && !field.hasPresence {
		if !slices.ContainsFunc(dst[start+protowire.SizeTag(field.number):], func(b byte) bool { return b != 0 }) {
			return dst[:start], true
		}
	}
	return dst, ok
}

func (w *protobufWriter) list(dst []byte, field *protobufField, v *jsontree.Value, depth int) (_ []byte, ok bool) {
	if v.Kind != jsontree.Array || len(v.Items) == 0 {
		return dst, v.Kind == jsontree.Array
	}
	write := w.tagged
	if field.isPacked {
		dst = append(protowire.AppendTag(dst, field.number, protowire.BytesType), 0)
		write = w.value
	}
	start := len(dst)
	for _, item := range v.Items {
		if dst, ok = write(dst, field, item, depth); !ok {
			return nil, false
		}
	}
	if field.isPacked {
		dst = setLength(dst, start)
	}
	return dst, true
}

// entries writes a map whose keys are strings.
func (w *protobufWriter) entries(dst []byte, field *protobufField, v *jsontree.Value, depth int) (_ []byte, ok bool) {
	key, value := &field.message.fields[0], &field.message.fields[1]
	if v.Kind != jsontree.Object || key.kind != protoreflect.StringKind {
		return nil, false
	}
	for _, entry := range jsontree.SortedByName(v.Items) {
		dst = append(protowire.AppendTag(dst, field.number, protowire.BytesType), 0)
		start := len(dst)
		dst = protowire.AppendString(protowire.AppendTag(dst, key.number, protowire.BytesType), entry.Name)
		if dst, ok = w.tagged(dst, value, entry, depth); !ok {
			return nil, false
		}
		dst = setLength(dst, start)
	}
	return dst, true
}

// setLength puts the length of dst[start:] into the byte before it, or into more if it needs them.
func setLength(dst []byte, start int) []byte {
	var room [10]byte
	return slices.Replace(dst, start-1, start, protowire.AppendVarint(room[:0], uint64(len(dst)-start))...)
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.VarintType
}

func (w *protobufWriter) tagged(dst []byte, field *protobufField, v *jsontree.Value, depth int) (_ []byte, ok bool) {
	return w.value(protowire.AppendTag(dst, field.number, wireTypeOf(field.kind)), field, v, depth)
}

func (w *protobufWriter) value(dst []byte, field *protobufField, v *jsontree.Value, depth int) (_ []byte, ok bool) {
	switch field.kind {
	case protoreflect.GroupKind:
		return nil, false
	case protoreflect.MessageKind:
		// A decimal has the form of a message once prepareInput has spelled it out.
		if isDecimal(field.descriptor) && (v.Kind == jsontree.Object || prepareInput(field.descriptor, v) != nil) {
			return nil, false
		}
		start := len(dst) + 1
		if dst, ok = w.message(append(dst, 0), field.message, v, depth+1); !ok {
			return nil, false
		}
		return setLength(dst, start), true
	case protoreflect.StringKind:
		return protowire.AppendString(dst, v.Text), v.Kind == jsontree.String
	case protoreflect.BytesKind:
		data, err := base64.StdEncoding.DecodeString(v.Text)
		return protowire.AppendBytes(dst, data), v.Kind == jsontree.String && err == nil && len(v.Text)%4 == 0
	}
	bits, ok := protobufBits(field, v)
	switch wireTypeOf(field.kind) {
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(dst, uint32(bits)), ok
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(dst, bits), ok
	}
	return protowire.AppendVarint(dst, bits), ok
}

// protobufBits converts a boolean, an enum's symbol or a number.
func protobufBits(field *protobufField, v *jsontree.Value) (_ uint64, ok bool) {
	width := 64
	switch field.kind {
	case protoreflect.BoolKind:
		return protowire.EncodeBool(v.Text == "true"), v.Kind == jsontree.Bool
	case protoreflect.EnumKind:
		symbol := field.descriptor.Enum().Values().ByName(protoreflect.Name(v.Text))
		if symbol == nil || v.Kind != jsontree.String {
			return 0, false
		}
		return uint64(symbol.Number()), true
	case protoreflect.FloatKind:
		f, err := parseFloat(v.Text, 32)
		return uint64(math.Float32bits(float32(f))), err == nil && v.Kind == jsontree.Number
	case protoreflect.DoubleKind:
		f, err := parseFloat(v.Text, 64)
		return math.Float64bits(f), err == nil && v.Kind == jsontree.Number
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind,
		protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		width = 32
	}
	// An integer may be in quotes. There strconv would take a plus sign and leading zeros.
	if digits := strings.TrimPrefix(v.Text, "-"); digits == "" || digits[0] < '1' && digits != "0" {
		return 0, false
	}
	switch field.kind {
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		n, err := strconv.ParseUint(v.Text, 10, width)
		return n, err == nil
	}
	n, err := strconv.ParseInt(v.Text, 10, width)
	if field.kind == protoreflect.Sint32Kind || field.kind == protoreflect.Sint64Kind {
		return protowire.EncodeZigZag(n), err == nil
	}
	return uint64(n), err == nil
}
