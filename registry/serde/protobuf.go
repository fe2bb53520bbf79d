package serde

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/jsontree"
	"kaas/registry/format/protocheck"
)

// protobufCodec has payloads that begin with the path of their message type in the file.
type protobufCodec struct {
	ceilings
	file  protoreflect.FileDescriptor
	types protobufTypes
	// declaredEntries are the entry types of maps that the schema's text spells out.
	declaredEntries protocheck.DeclaredEntries
	sizeBytes       int
}

func (c *protobufCodec) memoryBytes() int { return c.sizeBytes }

func (c *protobufCodec) decode(payload []byte) (Decoded, error) {
	path, payload, err := protocheck.ReadIndex(nil, payload)
	if err != nil {
		return Decoded{}, err
	}
	types := c.typesAt(path)
	if len(types) == 0 {
		return Decoded{}, fmt.Errorf("it has no message type with the index %v", path)
	}
	if text, ok := c.printUsual(types[0], payload); ok {
		return c.decoded(types[0], text), nil
	}
	message, err := c.unmarshal(types, payload)
	if err != nil {
		return Decoded{}, err
	}
	text, err := c.toJSON(message, c.budgetFor(payload))
	decoded := c.decoded(message.Descriptor(), text)
	decoded.Hidden = func() error { return c.findUnknown(message) }
	return decoded, err
}

func (c *protobufCodec) decoded(t protoreflect.MessageDescriptor, text []byte) Decoded {
	return Decoded{Format: "protobuf", MessageType: string(t.FullName()), JSON: text,
		Tree: func() any { return c.treeOf(t, text) }, Hidden: func() error { return nil }}
}

// findUnknown also looks into nested messages and the contents of an Any.
func (c *protobufCodec) findUnknown(message protoreflect.Message) error {
	return protorange.Options{Resolver: c.types}.Range(message, func(at protopath.Values) error {
		if at.Index(-1).Step.Kind() == protopath.UnknownAccessStep {
			return errors.New("fields that its schema lacks")
		}
		return nil
	}, nil)
}

// unmarshal takes the first of the types that knows all fields of the payload. Failing that, it
// takes the first, since the writer may have had a newer version of it.
func (c *protobufCodec) unmarshal(types []protoreflect.MessageDescriptor, payload []byte) (first protoreflect.Message, firstErr error) {
	for i, t := range types {
		message, err := (&protobufReader{types: c.types, budget: c.budgetFor(payload)}).unmarshal(t, payload, 0)
		if err == nil && len(message.GetUnknown()) == 0 {
			return message, nil
		}
		if i == 0 {
			first, firstErr = message, err
		}
	}
	return first, firstErr
}

func (c *protobufCodec) toJSON(message protoreflect.Message, memory budget) ([]byte, error) {
	text, err := protojson.MarshalOptions{Resolver: c.types, UseProtoNames: true, EmitDefaultValues: true}.Marshal(message.Interface())
	if err != nil {
		return nil, err
	}
	if _, err := c.types.FindMessageByName(confluentDecimal); err != nil {
		var compact bytes.Buffer // protojson varies its spaces
		err = json.Compact(&compact, text)
		return compact.Bytes(), err
	}
	show := func(field protoreflect.FieldDescriptor, v *jsontree.Value) error {
		return showDecimal(field, v, &memory)
	}
	return protobufWalk{types: c.types, visit: show}.rewrite(message.Descriptor(), text)
}

func (w protobufWalk) rewrite(t protoreflect.MessageDescriptor, text []byte) ([]byte, error) {
	v, err := jsontree.Parse(text)
	if err != nil {
		return nil, err
	}
	if err := w.message(t, v); err != nil {
		return nil, err
	}
	return v.Append(nil, jsontree.Style{Quote: appendString}), nil
}

func (c *protobufCodec) encoder(name string) (*Encoder, error) {
	t, err := c.typeNamed(name)
	if err != nil {
		return nil, err
	}
	writer := protobufWriter{codec: c, layouts: map[protoreflect.FullName]*protobufLayout{}}
	layout := writer.layoutOf(t.MessageDescriptor)
	write := func(dst, text []byte, v *jsontree.Value) ([]byte, error) {
		dst = t.appendIndex(dst)
		if written, ok := writer.root(dst, layout, v); ok {
			return written, nil
		}
		v, err := jsontree.Parse(text) // the writer may have changed a part
		if err != nil {
			return nil, err
		}
		return c.marshal(dst, t.MessageDescriptor, v)
	}
	return &Encoder{MessageType: string(t.FullName()), write: write}, nil
}

// marshal converts any message, with the library. It changes v.
func (c *protobufCodec) marshal(dst []byte, t protoreflect.MessageDescriptor, v *jsontree.Value) ([]byte, error) {
	if err := (protobufWalk{types: c.types, visit: prepareInput, isInput: true}).message(t, v); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(t)
	text := v.Append(nil, jsontree.Style{Quote: appendString})
	if err := (protojson.UnmarshalOptions{Resolver: c.types}).Unmarshal(text, message); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, message)
}
