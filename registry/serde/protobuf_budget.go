package serde

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/limits"
)

// protobufReader unmarshals a payload only after it has charged the budget for all that the
// payload will become, since the library has no limit on memory.
type protobufReader struct {
	types  protobufTypes
	budget budget
	// sawAny is set if a message is an Any, whose contents protojson will unmarshal too.
	sawAny bool
}

const anyName = "google.protobuf.Any"

func (r *protobufReader) unmarshal(messageType protoreflect.MessageDescriptor, payload []byte, depth int) (protoreflect.Message, error) {
	if err := r.chargeMessage(messageType, payload, depth); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(messageType)
	// As in protojson, the contents of an Any may lack required fields.
	if err := (proto.UnmarshalOptions{Resolver: r.types, AllowPartial: depth > 0}).Unmarshal(payload, message); err != nil || !r.sawAny {
		return message, err
	}
	return message, r.chargeAnys(message, depth)
}

func (r *protobufReader) chargeMessage(messageType protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth >= limits.DecodedNesting {
		return errTooDeep
	}
	r.sawAny = r.sawAny || messageType.FullName() == anyName
	fields, cost := messageType.Fields(), recordBytes
	for i := range fields.Len() { // those that are not set are printed too
		field := fields.Get(i)
		if cost += valueBytes + len(field.Name()); field.Enum() != nil {
			cost += len(field.Enum().Values().Get(0).Name())
		}
	}
	err := r.budget.spend(cost)
	keyType := protowire.Type(-1)
	for err == nil && len(data) > 0 {
		number, wireType, size := protowire.ConsumeTag(data)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if messageType.IsMapEntry() && number == 1 {
			if keyType >= 0 && keyType != wireType { // the library would panic
				return errors.New("an entry of a map has keys of two types")
			}
			keyType = wireType
		}
		data = data[size:]
		if size = protowire.ConsumeFieldValue(number, wireType, data); size < 0 {
			return protowire.ParseError(size)
		}
		if field := r.fieldOf(messageType, number); field != nil {
			err = r.chargeField(field, wireType, data[:size], depth)
		}
		data = data[size:]
	}
	return err
}

func (r *protobufReader) fieldOf(messageType protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if field := messageType.Fields().ByNumber(number); field != nil || !messageType.ExtensionRanges().Has(number) {
		return field
	}
	if extension, err := r.types.FindExtensionByNumber(messageType.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil // an unknown field stays bytes
}

// chargeField takes a value whose length ConsumeFieldValue has checked.
func (r *protobufReader) chargeField(field protoreflect.FieldDescriptor, wireType protowire.Type, value []byte, depth int) error {
	cost := valueBytes
	if oneof := field.ContainingOneof(); oneof != nil {
		cost += oneof.Fields().Len() // setting one clears each of the others
	}
	if field.IsExtension() {
		cost += recordBytes + len(field.FullName())
	}
	if wireType == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(value)
	}
	switch kind := field.Kind(); {
	case field.Message() != nil && (wireType == protowire.BytesType || wireType == protowire.StartGroupType):
		if wireType == protowire.StartGroupType {
			value, _ = protowire.ConsumeGroup(field.Number(), value)
			cost += len(value) // each group around it has scanned it to find its end
		}
		if field.IsMap() && field.MapValue().Message() != nil { // an entry without a value gets an empty one
			if err := r.chargeMessage(field.MapValue().Message(), nil, depth+1); err != nil {
				return err
			}
		}
		if err := r.chargeMessage(field.Message(), value, depth+1); err != nil {
			return err
		}
	case kind == protoreflect.StringKind, kind == protoreflect.BytesKind:
		cost += len(value)
	default:
		cost += scalarsCost(field, wireType, value)
	}
	return r.budget.spend(cost)
}

// scalarsCost is the cost of one number or of a packed list.
func scalarsCost(field protoreflect.FieldDescriptor, wireType protowire.Type, data []byte) (cost int) {
	switch field.Kind() {
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return len(data) / 4 * valueBytes
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return len(data) / 8 * valueBytes
	}
	for wireType != protowire.StartGroupType {
		n, size := protowire.ConsumeVarint(data)
		if size < 0 {
			break // the end, or an error that Unmarshal reports
		}
		if data, cost = data[size:], cost+valueBytes; field.Enum() != nil {
			if symbol := field.Enum().Values().ByNumber(protoreflect.EnumNumber(n)); symbol != nil {
				cost += len(symbol.Name())
			}
		}
	}
	return cost
}

// chargeAnys needs the unmarshaled message, because the type and the value of one Any may come from
// different occurrences of its field.
func (r *protobufReader) chargeAnys(message protoreflect.Message, depth int) (err error) {
	if fields := message.Descriptor().Fields(); message.Descriptor().FullName() == anyName {
		contents, err := r.types.FindMessageByURL(message.Get(fields.ByNumber(1)).String())
		if _, staysBytes := contents.(opaqueType); staysBytes || err != nil {
			return err
		}
		_, err = r.unmarshal(contents.Descriptor(), message.Get(fields.ByNumber(2)).Bytes(), depth+1)
		return err
	}
	visit := func(v protoreflect.Value) bool {
		err = r.chargeAnys(v.Message(), depth+1)
		return err == nil
	}
	message.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.IsMap() && field.MapValue().Message() != nil:
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool { return visit(v) })
		case field.IsMap() || field.Message() == nil:
		case field.IsList():
			for i := 0; i < v.List().Len() && err == nil; i++ {
				visit(v.List().Get(i))
			}
		default:
			visit(v)
		}
		return err == nil
	})
	return err
}
