package schema

import (
	"path"
	"slices"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	// These register the common imports.
	_ "google.golang.org/genproto/googleapis/rpc/code"
	_ "google.golang.org/genproto/googleapis/rpc/status"
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/localized_text"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

// Registries hold schemas that protoc would refuse. They know the common imports without a
// reference, do not resolve custom options, and accept a map that is spelt out as its entry type.

// confluentImports declare the types that Kafka Connect's schemas import without a reference.
var confluentImports = map[string]string{
	"confluent/meta.proto": `syntax = "proto3"; package confluent;
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }`,
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
}

func isCommonImport(name string) bool {
	return slices.Contains([]string{"google/protobuf", "google/type", "google/rpc"}, path.Dir(name))
}

// FindFileByPath gives the compiler a file. One that is not known is empty, since it may only
// declare options; the compiler reports any type that is missing for that.
func (s *protobufSources) FindFileByPath(name string) (protocompile.SearchResult, error) {
	if file := s.parsed[name]; file != nil {
		result, err := parser.ResultFromAST(file.tree, true, reporter.NewHandler(nil))
		if err == nil {
			dropCustomOptions(result.FileDescriptorProto().ProtoReflect())
		}
		return protocompile.SearchResult{ParseResult: result}, err
	}
	if standard, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(name); err == nil {
		return standard, nil
	}
	if common := commonImport(name); common != nil { // linked again, because a reference may replace its imports
		return protocompile.SearchResult{Proto: protodesc.ToFileDescriptorProto(common)}, nil
	}
	return protocompile.SearchResult{Proto: &descriptorpb.FileDescriptorProto{Name: &name}}, nil
}

// commonImport returns nil for any other file.
func commonImport(name string) protoreflect.FileDescriptor {
	if file, err := protoregistry.GlobalFiles.FindFileByPath(name); err == nil && isCommonImport(name) {
		return file
	}
	return nil
}

// encodingOptions are the only options that affect a message's bytes or its JSON.
var encodingOptions = []string{"allow_alias", "default", "features", "json_name", "message_set_wire_format", "packed"}

// dropCustomOptions leaves only the encodingOptions in a part of a parsed file.
func dropCustomOptions(part protoreflect.Message) {
	part.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Message() == nil:
		case field.Name() == "uninterpreted_option":
			options, kept := value.List(), 0
			for i := range options.Len() {
				name := options.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption).GetName()
				custom := slices.ContainsFunc(name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
				if !custom && slices.Contains(encodingOptions, name[0].GetNamePart()) {
					options.Set(kept, options.Get(i))
					kept++
				}
			}
			options.Truncate(kept)
		case field.IsList():
			for i := range value.List().Len() {
				dropCustomOptions(value.List().Get(i).Message())
			}
		default:
			dropCustomOptions(value.Message())
		}
		return true
	})
}

// hideMapEntries takes the option map_entry, which the compiler refuses, out of a message and those
// in it. It notes the messages in declaredEntries.
func (s *protobufSources) hideMapEntries(message *ast.MessageNode, parent protoreflect.FullName) {
	name := parent.Append(protoreflect.Name(message.Name.Val))
	var kept []ast.MessageElement
	for _, declaration := range message.Decls {
		switch d := declaration.(type) {
		case *ast.MessageNode:
			s.hideMapEntries(d, name)
		case *ast.OptionNode:
			if d.Name.Parts[0].Value() == "map_entry" {
				s.declaredEntries[name] = d.Val.Value() == ast.Identifier("true")
				continue
			}
		}
		kept = append(kept, declaration)
	}
	message.Decls = kept
}

// restoreMapEntries makes a runtime descriptor of a compiled file. If its declared entries do not
// follow the rules for maps, they stay lists of messages, which have the same encoding.
func (s *protobufSources) restoreMapEntries(file protoreflect.FileDescriptor, imports *protoregistry.Files) (protoreflect.FileDescriptor, error) {
	withMaps := protodesc.ToFileDescriptorProto(file)
	err := walk.DescriptorProtos(withMaps, func(name protoreflect.FullName, part proto.Message) error {
		if message, ok := part.(*descriptorpb.DescriptorProto); ok && s.declaredEntries[name] {
			message.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if restored, err := protodesc.NewFile(withMaps, imports); err == nil {
		return restored, nil
	}
	return protodesc.NewFile(protodesc.ToFileDescriptorProto(file), imports)
}
