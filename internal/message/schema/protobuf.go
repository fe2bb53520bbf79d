package schema

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/base/limits"
)

// builtInImports declare the types that Kafka Connect's schemas import without a reference.
var builtInImports = map[string]string{
	"confluent/meta.proto": `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"google/type/date.proto": `syntax = "proto3"; package google.type;
		message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google/type/timeofday.proto": `syntax = "proto3"; package google.type;
		message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
}

// protobufCodec has payloads that begin with the path of their message type in the file.
type protobufCodec struct {
	file  protoreflect.FileDescriptor
	types linker.Resolver
}

func compileProtobuf(ctx context.Context, b *bundle) (codec, error) {
	const rootName = "(schema)"
	sources := maps.Clone(builtInImports)
	for _, r := range append(slices.Clone(b.references), reference{rootName, b.root.Schema}) {
		sources[r.name] = r.text
	}
	resolver := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver), MaxParallelism: 1}).Compile(ctx, rootName)
	if err != nil {
		return nil, err
	}
	return &protobufCodec{files[0], linker.ResolverFromFile(files[0])}, nil
}

func (c *protobufCodec) decode(payload []byte) (Decoded, error) {
	const maxNesting = 100
	path, payload, err := new(sr.ConfluentHeader).DecodeIndex(payload, maxNesting)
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
	message := dynamicpb.NewMessage(messageType)
	if err := (proto.UnmarshalOptions{Resolver: c.types, RecursionLimit: maxNesting}).Unmarshal(payload, message); err != nil {
		return Decoded{}, err
	}
	if countFields(message) > limits.DecodedFreeValues+limits.DecodedValuesPerByte*len(payload) {
		return Decoded{}, errors.New("the value has too many fields that take no bytes")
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
