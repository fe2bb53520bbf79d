package serde

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"kaas/internal/jsontree"
)

const confluentDecimal = "confluent.type.Decimal"

// protobufWalk pairs a message's JSON with its fields. It passes over what does not fit them, which
// protojson reports.
type protobufWalk struct {
	types protobufTypes
	// visit gets each scalar and each of Confluent's decimals, and may change it.
	visit func(protoreflect.FieldDescriptor, *jsontree.Value) error
	// isInput says that protojson will read the result.
	isInput bool
}

func (w protobufWalk) message(t protoreflect.MessageDescriptor, v *jsontree.Value) error {
	switch {
	case t.FullName() == anyName:
		return w.contents(v)
	case t.FullName() == "google.protobuf.Timestamp" && strings.Contains(v.Text, ","):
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
	for _, member := range v.Items {
		if field := w.fieldNamed(t, member.Name); field != nil {
			if err := w.field(field, member); err != nil {
				return within(member.Name, err)
			}
			// protojson would prefer another field whose json_name this is.
			if w.isInput && t.Fields().ByJSONName(member.Name) != nil {
				member.Name = field.JSONName()
			}
		}
	}
	return nil
}

// contents walks an Any. A well-known type is in its member "value", and any other is inline.
func (w protobufWalk) contents(v *jsontree.Value) error {
	url := v.Member("@type")
	if url == nil {
		return nil
	}
	found, err := w.types.FindMessageByURL(url.Text)
	if err != nil {
		return err
	}
	t := found.Descriptor()
	if t.ParentFile().Package() == "google.protobuf" {
		if v = v.Member("value"); v == nil {
			return nil
		}
	}
	return w.message(t, v)
}

func (w protobufWalk) numbers(field protoreflect.FieldDescriptor, v *jsontree.Value) error {
	if v.Kind == jsontree.Number && field != nil {
		return w.visit(field, v)
	}
	for _, item := range v.Items {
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

func (w protobufWalk) field(field protoreflect.FieldDescriptor, v *jsontree.Value) (err error) {
	values := []*jsontree.Value{v}
	if field.Cardinality() == protoreflect.Repeated {
		values = v.Items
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
func showDecimal(field protoreflect.FieldDescriptor, v *jsontree.Value, memory *budget) error {
	unscaled, scale := v.Member("value"), v.Member("scale")
	if !isDecimal(field) || unscaled == nil || scale == nil {
		return nil
	}
	data, err := base64.StdEncoding.DecodeString(unscaled.Text)
	if err != nil {
		return err
	}
	d, err := decimalOf(data, int64(scale.Float()))
	if err != nil {
		return err
	}
	*v = jsontree.Value{Kind: jsontree.Number, Name: v.Name, Text: string(d.appendTo(nil))}
	return memory.spend(len(v.Text))
}

// prepareInput refuses the values that protojson would change, and spells out a decimal.
func prepareInput(field protoreflect.FieldDescriptor, v *jsontree.Value) (err error) {
	switch {
	case v.Kind != jsontree.Number && v.Kind != jsontree.String:
	case field.Kind() == protoreflect.FloatKind:
		_, err = parseFloat(v.Text, 32)
	case field.Kind() == protoreflect.DoubleKind:
		_, err = parseFloat(v.Text, 64)
	case field.Enum() != nil:
		if v.Kind == jsontree.Number && field.Enum().IsClosed() && field.Enum().Values().ByNumber(protoreflect.EnumNumber(v.Float())) == nil {
			err = fmt.Errorf("%v is not a value of %s", v, field.Enum().FullName())
		}
	case isDecimal(field):
		d, err := parseDecimal(v.Text)
		if err != nil {
			return err
		}
		*v = jsontree.Value{Kind: jsontree.Object, Name: v.Name, Items: []*jsontree.Value{
			{Kind: jsontree.String, Name: "value", Text: base64.StdEncoding.EncodeToString(d.bytes(0))},
			{Kind: jsontree.Number, Name: "precision", Text: strconv.Itoa(len(d.digits()))},
			{Kind: jsontree.Number, Name: "scale", Text: strconv.Itoa(d.scale)},
		}}
	case v.Kind == jsontree.String && field.Kind() != protoreflect.StringKind && field.Kind() != protoreflect.BytesKind:
		_, err = parseDecimal(v.Text) // protojson only looks at the first token of "1,000"
	}
	return err
}

// treeOf gives a filter what is shown, with the types of the fields. The JSON has 64-bit integers
// as strings, and whole doubles as integers.
func (c *protobufCodec) treeOf(t protoreflect.MessageDescriptor, text []byte) any {
	typed := map[*jsontree.Value]any{}
	walk := protobufWalk{types: c.types, visit: func(field protoreflect.FieldDescriptor, v *jsontree.Value) (err error) {
		switch field.Kind() {
		case protoreflect.FloatKind, protoreflect.DoubleKind:
			typed[v] = v.Float()
		case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
			v.Kind = jsontree.Number
		case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
			typed[v], err = strconv.ParseUint(v.Text, 10, 64)
		case protoreflect.BytesKind:
			typed[v], err = base64.StdEncoding.DecodeString(v.Text)
		}
		return err
	}}
	root, err := jsontree.Parse(text)
	if err != nil || walk.message(t, root) != nil {
		return string(text) // as for any value that is not JSON; a filter on its fields then fails
	}
	return root.Native(func(v *jsontree.Value) any {
		if value, ok := typed[v]; ok {
			return value
		}
		return v.Scalar()
	})
}
