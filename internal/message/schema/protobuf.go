package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/base/limits"
)

// protobufCodec has payloads that begin with the path of their message type in the file.
type protobufCodec struct {
	file      protoreflect.FileDescriptor
	types     *dynamicpb.Types
	sizeBytes int
}

func (c *protobufCodec) memoryBytes() int { return c.sizeBytes }

func (c *protobufCodec) decode(payload []byte) (Decoded, error) {
	path, payload, err := new(sr.ConfluentHeader).DecodeIndex(payload, limits.ProtobufNesting)
	if err != nil {
		return Decoded{}, errors.New("the index of the Protobuf message type is malformed")
	}
	var messageType protoreflect.MessageDescriptor
	types := c.file.Messages()
	for _, index := range path {
		if index < 0 || index >= types.Len() {
			return Decoded{}, fmt.Errorf("it has no message type with the index %v", path)
		}
		messageType = types.Get(index)
		types = messageType.Messages()
	}
	message, err := (&protobufReader{types: c.types, budget: budgetFor(payload)}).unmarshal(messageType, payload, 0)
	if err != nil {
		return Decoded{}, err
	}
	text, err := c.toJSON(message)
	return Decoded{Format: "protobuf", JSON: text, Tree: func() any { return c.messageTree(message) }}, err
}

func (c *protobufCodec) toJSON(message protoreflect.Message) ([]byte, error) {
	text, err := protojson.MarshalOptions{Resolver: c.types, UseProtoNames: true, EmitDefaultValues: true}.Marshal(message.Interface())
	var compact bytes.Buffer // protojson varies its spaces
	if err == nil {
		err = json.Compact(&compact, text)
	}
	return compact.Bytes(), err
}

func (c *protobufCodec) encoder(name string) (func(dst, json []byte) ([]byte, error), error) {
	messageType := findMessage(c.file.Messages(), name)
	if messageType == nil {
		return nil, fmt.Errorf("it has no message type %q", name)
	}
	var path []int
	for d := protoreflect.Descriptor(messageType); d.Parent() != nil; d = d.Parent() {
		path = slices.Insert(path, 0, d.Index())
	}
	index := []byte{0} // the short form of the first type
	if !slices.Equal(path, []int{0}) {
		index = binary.AppendVarint(nil, int64(len(path)))
		for _, i := range path {
			index = binary.AppendVarint(index, int64(i))
		}
	}
	return func(dst, text []byte) ([]byte, error) {
		message := dynamicpb.NewMessage(messageType)
		if err := (protojson.UnmarshalOptions{Resolver: c.types}).Unmarshal(text, message); err != nil {
			return nil, err
		}
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(dst, index...), message)
	}, nil
}

// findMessage takes a full or a short name, or "" for the first type.
func findMessage(types protoreflect.MessageDescriptors, name string) protoreflect.MessageDescriptor {
	for i := range types.Len() {
		if t := types.Get(i); name == "" || string(t.FullName()) == name || string(t.Name()) == name {
			return t
		}
	}
	for i := range types.Len() {
		if nested := findMessage(types.Get(i).Messages(), name); nested != nil {
			return nested
		}
	}
	return nil
}
