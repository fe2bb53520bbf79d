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
)

// protobufCodec has payloads that begin with the path of their message type in the file.
type protobufCodec struct {
	ceilings
	file  protoreflect.FileDescriptor
	types protobufTypes
	// declaredEntries are the entry types of maps that the schema's text spells out.
	declaredEntries map[protoreflect.FullName]bool
	sizeBytes       int
}

func (c *protobufCodec) memoryBytes() int { return c.sizeBytes }

func (c *protobufCodec) decode(payload []byte) (Decoded, error) {
	path, payload, err := readIndex(payload)
	if err != nil {
		return Decoded{}, err
	}
	message, err := c.unmarshal(path, payload)
	if err != nil {
		return Decoded{}, err
	}
	t := message.Descriptor()
	text, err := c.toJSON(message, c.budgetFor(payload))
	return Decoded{Format: "protobuf", MessageType: string(t.FullName()), JSON: text,
		Tree:   func() any { return c.treeOf(t, text) },
		Hidden: func() error { return c.findUnknown(message) }}, err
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

// unmarshal takes the first type at the path that knows all fields of the payload. Failing that, it
// takes the first, since the writer may have had a newer version of it.
func (c *protobufCodec) unmarshal(path []int64, payload []byte) (first protoreflect.Message, firstErr error) {
	types := c.typesAt(path)
	if len(types) == 0 {
		return nil, fmt.Errorf("it has no message type with the index %v", path)
	}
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
	appendPayload := func(dst, text []byte) ([]byte, error) {
		text, err := protobufWalk{types: c.types, visit: prepareInput, isInput: true}.rewrite(t, text)
		if err != nil {
			return nil, err
		}
		message := dynamicpb.NewMessage(t.MessageDescriptor)
		if err := (protojson.UnmarshalOptions{Resolver: c.types}).Unmarshal(text, message); err != nil {
			return nil, err
		}
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(t.appendIndex(dst), message)
	}
	return &Encoder{MessageType: string(t.FullName()), appendPayload: appendPayload}, nil
}
