package protofile

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Element is a part of a descriptor that can have options, such as a FieldDescriptorProto.
type Element struct {
	protoreflect.Message
	// Scope is the message around the element, or else the package.
	Scope protoreflect.FullName
}

// OptionsField is the field that holds the element's options.
func (e Element) OptionsField() protoreflect.FieldDescriptor {
	return e.Descriptor().Fields().ByName("options")
}

// EachElement visits the file and every element in it. The order is not defined.
func EachElement(file *descriptorpb.FileDescriptorProto, visit func(Element)) {
	Element{file.ProtoReflect(), protoreflect.FullName(file.GetPackage())}.each(visit)
}

func (e Element) each(visit func(Element)) {
	if e.OptionsField() == nil {
		return
	}
	visit(e)
	scope := e.Scope
	if message, ok := e.Interface().(*descriptorpb.DescriptorProto); ok {
		scope = scope.Append(protoreflect.Name(message.GetName()))
	}
	e.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if field.IsList() && field.Message() != nil {
			for i := range value.List().Len() {
				Element{value.List().Get(i).Message(), scope}.each(visit)
			}
		}
		return true
	})
}

// UninterpretedField is the field of an options message that holds options as the text has them.
func UninterpretedField(options protoreflect.Message) protoreflect.FieldDescriptor {
	return options.Descriptor().Fields().ByName("uninterpreted_option")
}

// WrittenOptions are options of one element as the text has them.
type WrittenOptions struct {
	Element
	List []*descriptorpb.UninterpretedOption
}

// affectsEncoding tells whether an option affects a message's bytes or its JSON.
func affectsEncoding(option *descriptorpb.UninterpretedOption) bool {
	if slices.ContainsFunc(option.GetName(), (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension) {
		return false
	}
	switch option.GetName()[0].GetNamePart() {
	case "allow_alias", "default", "features", "json_name", "message_set_wire_format", "packed":
		return true
	}
	return false
}

// takeOptions leaves in a parsed file only the options that affect the encoding, and returns the rest.
func takeOptions(file *descriptorpb.FileDescriptorProto) (all []WrittenOptions) {
	EachElement(file, func(e Element) {
		if !e.Has(e.OptionsField()) {
			return
		}
		options := e.Mutable(e.OptionsField()).Message()
		list := options.Mutable(UninterpretedField(options)).List()
		taken := WrittenOptions{Element: e}
		kept := 0
		for i := range list.Len() {
			option := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
			if !affectsEncoding(option) {
				taken.List = append(taken.List, option)
				continue
			}
			list.Set(kept, list.Get(i))
			kept++
		}
		list.Truncate(kept)
		if len(taken.List) == 0 {
			return
		}
		all = append(all, taken)
		if kept == 0 {
			e.Clear(e.OptionsField())
		}
	})
	return all
}

// hideSharedEnumValues renames each enum value that has the name of a value of another enum in its
// scope, until the returned function is called. Java accepts such values, and the linker does not.
func hideSharedEnumValues(file *descriptorpb.FileDescriptorProto) (restore func()) {
	type symbol struct {
		scope protoreflect.FullName
		name  string
	}
	seen := map[symbol]bool{}
	hidden := map[*descriptorpb.EnumValueDescriptorProto]*string{}
	EachElement(file, func(e Element) {
		value, ok := e.Interface().(*descriptorpb.EnumValueDescriptorProto)
		if !ok {
			return
		}
		key := symbol{e.Scope, value.GetName()}
		if seen[key] {
			hidden[value] = value.Name
			value.Name = new("#" + strconv.Itoa(len(hidden))) // no name has that character
		}
		seen[key] = true
	})
	return func() {
		for value, name := range hidden {
			value.Name = name
		}
	}
}
