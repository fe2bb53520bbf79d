package serde

import (
	"bytes"
	"fmt"
	"sync"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/registry/format/protobuf/protofile"
)

// protobufTypes finds a type for every Any. An envelope seldom imports what it carries, and
// protojson would fail the whole record for that.
type protobufTypes struct{ *dynamicpb.Types }

// FindMessageByURL looks in the schema, then in the common imports, and otherwise returns opaqueType.
func (t protobufTypes) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if found, err := t.Types.FindMessageByURL(url); err == nil {
		return found, nil
	}
	found, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err == nil && protofile.IsGoogleImport(found.Descriptor().ParentFile().Path()) {
		return found, nil
	}
	return opaqueType{dynamicpb.NewMessageType(opaqueDescriptor())}, nil
}

var opaqueDescriptor = sync.OnceValue(func() protoreflect.MessageDescriptor {
	field := &descriptorpb.FieldDescriptorProto{Name: new("valueBase64"), Number: new(int32(1)),
		Type: descriptorpb.FieldDescriptorProto_TYPE_BYTES.Enum()}
	message := &descriptorpb.DescriptorProto{Name: new("Opaque"), Field: []*descriptorpb.FieldDescriptorProto{field}}
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{Name: new("opaque"), Syntax: new("proto3"),
		MessageType: []*descriptorpb.DescriptorProto{message}}, nil)
	if err != nil {
		panic(fmt.Sprintf("BUG: the type of unknown messages: %v", err))
	}
	return file.Messages().Get(0)
})

// opaqueType stands for an unknown type. Its only field is the whole encoding of the message.
type opaqueType struct{ protoreflect.MessageType }

// New implements protoreflect.MessageType.
func (t opaqueType) New() protoreflect.Message { return &opaqueMessage{t.MessageType.New()} }

type opaqueMessage struct{ protoreflect.Message }

// Interface implements protoreflect.Message.
func (m *opaqueMessage) Interface() protoreflect.ProtoMessage { return m }

// ProtoReflect implements protoreflect.ProtoMessage.
func (m *opaqueMessage) ProtoReflect() protoreflect.Message { return m }

// ProtoMethods replaces the wire format by a copy of the bytes.
func (m *opaqueMessage) ProtoMethods() *protoiface.Methods {
	field := m.Descriptor().Fields().Get(0)
	return &protoiface.Methods{
		Flags: protoiface.SupportMarshalDeterministic,
		Marshal: func(in protoiface.MarshalInput) (protoiface.MarshalOutput, error) {
			return protoiface.MarshalOutput{Buf: append(in.Buf, m.Get(field).Bytes()...)}, nil
		},
		Unmarshal: func(in protoiface.UnmarshalInput) (protoiface.UnmarshalOutput, error) {
			m.Set(field, protoreflect.ValueOfBytes(bytes.Clone(in.Buf)))
			return protoiface.UnmarshalOutput{}, nil
		},
	}
}
