package protobuf

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
)

// extensions are the custom options that a schema can use. The nil value has none.
type extensions struct {
	// Types finds the messages that an Any in an option names.
	*dynamicpb.Types
	packageName protoreflect.FullName
	byNumber    map[extensionNumber]protoreflect.ExtensionType
	// byName has the last part of the full name as its key.
	byName map[protoreflect.Name][]protoreflect.ExtensionType
}

type extensionNumber struct {
	message protoreflect.FullName
	number  protoreflect.FieldNumber
}

// metaFile declares confluent.field_meta and its like. Kafka Connect uses them without an import.
var metaFile = sync.OnceValues(func() (protoreflect.FileDescriptor, error) {
	compiled, err := protofile.Compile(format.Input{Text: `import "` + protofile.MetaImport + `";`})
	if err != nil {
		return nil, err
	}
	files, err := compiled.Runtime()
	if err != nil {
		return nil, err
	}
	return files.FindFileByPath(protofile.MetaImport)
})

// newExtensions collects the extensions of a schema, which may be nil, and those of metaFile.
func newExtensions(compiled *protofile.Result) (*extensions, error) {
	x := &extensions{
		byNumber: map[extensionNumber]protoreflect.ExtensionType{},
		byName:   map[protoreflect.Name][]protoreflect.ExtensionType{},
	}
	files := new(protoregistry.Files)
	if compiled != nil {
		// The options of a file that the runtime refuses count as undeclared.
		files, _ = compiled.Runtime()
		x.packageName = compiled.File.Package()
	}
	x.Types = dynamicpb.NewTypes(files)
	for file := range files.RangeFiles {
		x.add(file)
	}
	meta, err := metaFile()
	if err != nil {
		return nil, err
	}
	if _, err := files.FindDescriptorByName(meta.Extensions().Get(0).FullName()); err != nil {
		x.add(meta)
	}
	return x, nil
}

// container is a file or a message.
type container interface {
	Messages() protoreflect.MessageDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// eachExtension also visits the extensions that are declared in nested messages.
func eachExtension(in container, visit func(protoreflect.ExtensionDescriptor)) {
	for i := range in.Extensions().Len() {
		visit(in.Extensions().Get(i))
	}
	for i := range in.Messages().Len() {
		eachExtension(in.Messages().Get(i), visit)
	}
}

func (x *extensions) add(file protoreflect.FileDescriptor) {
	eachExtension(file, func(field protoreflect.ExtensionDescriptor) {
		key := extensionNumber{field.ContainingMessage().FullName(), field.Number()}
		if x.byNumber[key] == nil {
			t := dynamicpb.NewExtensionType(field)
			x.byNumber[key] = t
			x.byName[field.Name()] = append(x.byName[field.Name()], t)
		}
	})
}

// find resolves a name as it is written in a scope. The innermost match wins. It returns nil if there
// is none.
func (x *extensions) find(scope protoreflect.FullName, name string) (found protoreflect.ExtensionType) {
	if x == nil {
		return nil
	}
	name, absolute := strings.CutPrefix(name, ".")
	around := string(scope) + "."
	if absolute {
		around = ""
	}
	longest := -1
	for _, t := range x.byName[protoreflect.FullName(name).Name()] {
		prefix, ok := strings.CutSuffix(string(t.TypeDescriptor().FullName()), name)
		whole := prefix == "" || strings.HasSuffix(prefix, ".")
		if ok && whole && len(prefix) > longest && strings.HasPrefix(around, prefix) {
			found = t
			longest = len(prefix)
		}
	}
	return found
}

// FindExtensionByName resolves a name in brackets, which is full or relative to the package.
func (x *extensions) FindExtensionByName(name protoreflect.FullName) (protoreflect.ExtensionType, error) {
	for _, scope := range []protoreflect.FullName{"", x.packageName} {
		if t := x.find(scope, string(name)); t != nil {
			return t, nil
		}
	}
	return nil, protoregistry.NotFound
}

func (x *extensions) FindExtensionByNumber(
	message protoreflect.FullName, number protoreflect.FieldNumber,
) (protoreflect.ExtensionType, error) {
	if x == nil || x.byNumber[extensionNumber{message, number}] == nil {
		return nil, protoregistry.NotFound
	}
	return x.byNumber[extensionNumber{message, number}], nil
}

// field returns a field or an extension of a message, or nil.
func (x *extensions) field(t protoreflect.MessageDescriptor, number protoreflect.FieldNumber) protoreflect.FieldDescriptor {
	if extension, err := x.FindExtensionByNumber(t.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return t.Fields().ByNumber(number)
}

func (x *extensions) unmarshal(encoded []byte, into proto.Message) error {
	return proto.UnmarshalOptions{Resolver: x, AllowPartial: true}.Unmarshal(encoded, into)
}

// interpretOptions puts the options that the compiler left out into the linked file. One that is not
// declared, or whose value does not fit, stays as it is written: other registries accept it, and it is
// part of the schema's identity. unresolved tells whether there is such an option.
func interpretOptions(compiled *protofile.Result) (declared *extensions, unresolved bool, err error) {
	// Collecting the extensions copies every file, so it is skipped if no option names one. The
	// features of an edition can hold extensions that the compiler has resolved already.
	if compiled.File.Syntax() == protoreflect.Editions || slices.ContainsFunc(compiled.Options, namesExtension) {
		declared, err = newExtensions(compiled)
	} else {
		declared, err = newExtensions(nil)
	}
	if err != nil {
		return nil, false, err
	}
	for _, written := range compiled.Options {
		options := written.Mutable(written.OptionsField()).Message()
		encoded, err := proto.MarshalOptions{AllowPartial: true}.Marshal(options.Interface())
		if err != nil {
			return nil, false, err
		}
		var kept []*descriptorpb.UninterpretedOption
		for _, option := range written.List {
			if one, ok := declared.encode(written.Scope, option, options.New()); ok {
				encoded = append(encoded, one...)
			} else {
				kept = append(kept, option)
			}
		}
		if err := declared.unmarshal(encoded, options.Interface()); err != nil {
			return nil, false, fmt.Errorf("the options in %s: %w", written.Scope, err)
		}
		for _, option := range kept {
			list := options.Mutable(protofile.UninterpretedField(options)).List()
			list.Append(protoreflect.ValueOfMessage(option.ProtoReflect()))
			unresolved = true
		}
	}
	return declared, unresolved, nil
}

func namesExtension(written protofile.WrittenOptions) bool {
	return slices.ContainsFunc(written.List, func(option *descriptorpb.UninterpretedOption) bool {
		return slices.ContainsFunc(option.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
	})
}

// encode returns the bytes of an options message that has only this option. It rewrites the option in
// Protobuf's text format, in which (a).b = 1 is [a] { b: 1 }.
func (x *extensions) encode(
	scope protoreflect.FullName, option *descriptorpb.UninterpretedOption, empty protoreflect.Message,
) ([]byte, bool) {
	var path []string
	for _, part := range option.GetName() {
		name := part.GetNamePart()
		if part.GetIsExtension() {
			t := x.find(scope, name)
			if t == nil {
				return nil, false
			}
			name = "[" + string(t.TypeDescriptor().FullName()) + "]"
		}
		path = append(path, name)
	}
	// These two would change how the file is printed. A valid map_entry never gets here.
	if path[0] == "uninterpreted_option" || path[0] == "map_entry" {
		return nil, false
	}
	text := strings.Join(path, "{") + ":" + writtenValue(option) + strings.Repeat("}", len(path)-1)
	err := prototext.UnmarshalOptions{Resolver: x, AllowPartial: true}.Unmarshal([]byte(text), empty.Interface())
	if err != nil {
		return nil, false
	}
	encoded, err := proto.MarshalOptions{AllowPartial: true}.Marshal(empty.Interface())
	return encoded, err == nil
}
