package schema

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

const confluentDecimal = "confluent.type.Decimal"

// protobufWalk pairs a message's JSON with its fields. It passes over what does not fit them, which
// protojson reports.
type protobufWalk struct {
	types protobufTypes
	// visit gets each scalar and each of Confluent's decimals, and may change it.
	visit func(protoreflect.FieldDescriptor, *jsonValue) error
	// isInput says that protojson will read the result.
	isInput bool
}

func (w protobufWalk) message(t protoreflect.MessageDescriptor, v *jsonValue) error {
	switch {
	case t.FullName() == anyName:
		return w.contents(v)
	case t.FullName() == "google.protobuf.Timestamp" && strings.Contains(v.text, ","):
		// After a comma, protojson drops the digits beyond nanoseconds.
		return fmt.Errorf("%v has a comma; write the fraction after a point", v)
	case t.ParentFile().Package() == "google.protobuf":
		// A wrapper is written as its value, and a Struct as any JSON.
		if wrapped := t.Fields().ByName("value"); wrapped != nil && t.Fields().Len() == 1 {
			return w.visit(wrapped, v)
		}
		if value := t.ParentFile().Messages().ByName("Value"); value != nil {
			return w.numbers(value.Fields().ByName("number_value"), v)
		}
	}
	for _, member := range v.items {
		if field := w.fieldNamed(t, member.name); field != nil {
			if err := w.field(field, member); err != nil {
				return within(member.name, err)
			}
			// protojson would prefer another field whose json_name this is.
			if w.isInput && t.Fields().ByJSONName(member.name) != nil {
				member.name = field.JSONName()
			}
		}
	}
	return nil
}

// contents walks an Any. A well-known type is in its member "value", and any other is inline.
func (w protobufWalk) contents(v *jsonValue) error {
	url := v.member("@type")
	if url == nil {
		return nil
	}
	found, err := w.types.FindMessageByURL(url.text)
	if err != nil {
		return err
	}
	t := found.Descriptor()
	if t.ParentFile().Package() == "google.protobuf" {
		if v = v.member("value"); v == nil {
			return nil
		}
	}
	return w.message(t, v)
}

func (w protobufWalk) numbers(field protoreflect.FieldDescriptor, v *jsonValue) error {
	if v.kind == jsonNumber && field != nil {
		return w.visit(field, v)
	}
	for _, item := range v.items {
		if err := w.numbers(field, item); err != nil {
			return err
		}
	}
	return nil
}

func (w protobufWalk) fieldNamed(t protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if field := t.Fields().ByTextName(name); field != nil {
		return field
	}
	if field := t.Fields().ByJSONName(name); field != nil {
		return field
	}
	if extension, err := w.types.FindExtensionByName(protoreflect.FullName(strings.Trim(name, "[]"))); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

func (w protobufWalk) field(field protoreflect.FieldDescriptor, v *jsonValue) (err error) {
	values := []*jsonValue{v}
	if field.Cardinality() == protoreflect.Repeated {
		values = v.items
	}
	if field.IsMap() {
		field = field.MapValue()
	}
	for i := 0; i < len(values) && err == nil; i++ {
		if field.Message() == nil || isDecimal(field) {
			err = w.visit(field, values[i])
		} else {
			err = w.message(field.Message(), values[i])
		}
	}
	return err
}

func isDecimal(field protoreflect.FieldDescriptor) bool {
	return field.Message() != nil && field.Message().FullName() == confluentDecimal
}

// showDecimal replaces the fields of a decimal by its number.
func showDecimal(field protoreflect.FieldDescriptor, v *jsonValue, memory *budget) error {
	unscaled, scale := v.member("value"), v.member("scale")
	if !isDecimal(field) || unscaled == nil || scale == nil {
		return nil
	}
	data, err := base64.StdEncoding.DecodeString(unscaled.text)
	if err != nil {
		return err
	}
	d, err := decimalOf(data, int64(scale.float()))
	if err != nil {
		return err
	}
	*v = jsonValue{kind: jsonNumber, name: v.name, text: string(d.appendTo(nil))}
	return memory.spend(len(v.text))
}

// prepareInput refuses the values that protojson would change, and spells out a decimal.
func prepareInput(field protoreflect.FieldDescriptor, v *jsonValue) (err error) {
	switch {
	case v.kind != jsonNumber && v.kind != jsonString:
	case field.Kind() == protoreflect.FloatKind:
		_, err = parseFloat(v.text, 32)
	case field.Kind() == protoreflect.DoubleKind:
		_, err = parseFloat(v.text, 64)
	case field.Enum() != nil:
		if v.kind == jsonNumber && field.Enum().IsClosed() && field.Enum().Values().ByNumber(protoreflect.EnumNumber(v.float())) == nil {
			err = fmt.Errorf("%v is not a value of %s", v, field.Enum().FullName())
		}
	case isDecimal(field):
		d, err := parseDecimal(v.text)
		if err != nil {
			return err
		}
		*v = jsonValue{kind: jsonObject, name: v.name, items: []*jsonValue{
			{kind: jsonString, name: "value", text: base64.StdEncoding.EncodeToString(d.bytes(0))},
			{kind: jsonNumber, name: "precision", text: strconv.Itoa(len(d.digits()))},
			{kind: jsonNumber, name: "scale", text: strconv.Itoa(d.scale)},
		}}
	case v.kind == jsonString && field.Kind() != protoreflect.StringKind && field.Kind() != protoreflect.BytesKind:
		_, err = parseDecimal(v.text) // protojson only looks at the first token of "1,000"
	}
	return err
}

// treeOf gives a filter what is shown, with the types of the fields. The JSON has 64-bit integers
// as strings, and whole doubles as integers.
func (c *protobufCodec) treeOf(t protoreflect.MessageDescriptor, text []byte) any {
	typed := map[*jsonValue]any{}
	walk := protobufWalk{types: c.types, visit: func(field protoreflect.FieldDescriptor, v *jsonValue) (err error) {
		switch field.Kind() {
		case protoreflect.FloatKind, protoreflect.DoubleKind:
			typed[v] = v.float()
		case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
			v.kind = jsonNumber
		case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
			typed[v], err = strconv.ParseUint(v.text, 10, 64)
		case protoreflect.BytesKind:
			typed[v], err = base64.StdEncoding.DecodeString(v.text)
		}
		return err
	}}
	root, err := parseJSON(text)
	if err != nil || walk.message(t, root) != nil {
		return string(text) // as for any value that is not JSON; a filter on its fields then fails
	}
	return root.tree(func(v *jsonValue) any {
		if value, ok := typed[v]; ok {
			return value
		}
		return v.scalar()
	})
}
