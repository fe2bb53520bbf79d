package protobuf

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format/protobuf/protofile"
)

// Confluent's registry stores its own print of a schema, and Java's clients print a schema again before
// they look it up. That print groups the declarations by kind, and loses a few things. The keys of this
// file are the same before and after it. They are never stored, so they may change.

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// computeKeys needs the schema's identity with its mark.
func (s *schema) computeKeys(file *descriptorpb.FileDescriptorProto, declared *extensions) error {
	file = proto.CloneOf(file)
	var positions []string
	eachLevel(file, func(l level) {
		if names := l.moveImpliedToEnd(s.declares); names != nil {
			positions = append(positions, fmt.Sprint(l.scope, names))
		}
	})
	if positions != nil {
		slices.Sort(positions)
		s.variants.Positions = digest(fmt.Sprint(positions))
		s.variants.MayBeReprint = !s.wasDescriptor
	}
	if printed, isMarked := strings.CutSuffix(s.identity, uncountedMark); isMarked {
		s.variants.IsForeign = s.text != printed && s.text != respell(printed)
	}
	unifyWrittenOptions(file)

	groupByKind(file)
	content, err := printFile(file, declared, everyEntry)
	if err != nil {
		return err
	}
	s.variants.Content = digest(content)

	normalize(file)
	sortEnumsFully(file)
	groupByKind(file)
	sorted, err := printFile(file, declared, everyEntry)
	s.lookupKey = digest(sorted)
	return err
}

// moveImpliedToEnd leaves the messages at the positions that Java's deserializer counts. It returns the
// earlier order, unless only entry types at the end were implied.
func (l level) moveImpliedToEnd(isDeclared entrySet) (before []string) {
	groups := l.groupTypes()
	end := 0
	for i, message := range *l.messages {
		if !isEntry(message) && !groups[message.GetName()] {
			end = i + 1
		}
	}
	var counted, groupTypes, entries []*descriptorpb.DescriptorProto
	for i, message := range *l.messages {
		switch {
		case groups[message.GetName()]:
			groupTypes = append(groupTypes, message)
		case !isEntry(message), i < end && isDeclared(l.scope.Append(protoreflect.Name(message.GetName()))):
			counted = append(counted, message)
		default:
			entries = append(entries, message)
		}
	}
	if numbered := throughLastMessage(*l.messages); len(numbered) > len(counted) {
		for _, message := range numbered {
			before = append(before, message.GetName())
		}
	}
	byName := func(a, b *descriptorpb.DescriptorProto) int { return cmp.Compare(a.GetName(), b.GetName()) }
	slices.SortFunc(groupTypes, byName)
	slices.SortFunc(entries, byName)
	*l.messages = slices.Concat(counted, groupTypes, entries)
	return before
}

// groupByKind puts plain fields before oneofs, groups after both, and public imports after plain ones.
// Weak imports are left out. The order within a kind stays.
func groupByKind(file *descriptorpb.FileDescriptorProto) {
	imports := slices.DeleteFunc(importsOf(file), func(i fileImport) bool { return i.modifier == "weak " })
	slices.SortStableFunc(imports, func(a, b fileImport) int { return cmp.Compare(a.modifier, b.modifier) })
	setImports(file, imports)
	rank := func(field *descriptorpb.FieldDescriptorProto) int {
		switch {
		case inOneof(field) && isGroup(field):
			return 2
		case inOneof(field):
			return 1
		case isGroup(field):
			return 3
		}
		return 0
	}
	byKind := func(a, b *descriptorpb.FieldDescriptorProto) int {
		return cmp.Or(cmp.Compare(a.GetExtendee(), b.GetExtendee()), cmp.Compare(rank(a), rank(b)))
	}
	eachLevel(file, func(l level) {
		slices.SortStableFunc(l.fields, byKind)
		slices.SortStableFunc(l.extensions, byKind)
	})
}

// sortEnumsFully sorts as Confluent's normalization does, except where that changes the default.
func sortEnumsFully(file *descriptorpb.FileDescriptorProto) {
	byNumber := func(a, b *descriptorpb.EnumValueDescriptorProto) int {
		return cmp.Or(cmp.Compare(a.GetNumber(), b.GetNumber()), cmp.Compare(a.GetName(), b.GetName()))
	}
	protofile.EachElement(file, func(e protofile.Element) {
		enum, ok := e.Interface().(*descriptorpb.EnumDescriptorProto)
		if !ok || len(enum.Value) == 0 {
			return
		}
		values := enum.Value
		if file.GetSyntax() != "proto3" && slices.MinFunc(values, byNumber).GetNumber() != values[0].GetNumber() {
			values = values[1:]
		}
		slices.SortFunc(values, byNumber)
	})
}

// unifyWrittenOptions gives one spelling to the options that are kept as the text has them.
func unifyWrittenOptions(file *descriptorpb.FileDescriptorProto) {
	var aggregates []*descriptorpb.UninterpretedOption
	protofile.EachElement(file, func(e protofile.Element) {
		if !e.Has(e.OptionsField()) {
			return
		}
		if field, ok := e.Interface().(*descriptorpb.FieldDescriptorProto); ok {
			restoreBytesDefault(field)
		}
		options := e.Get(e.OptionsField()).Message()
		for _, value := range listValues(options.Get(protofile.UninterpretedField(options)).List()) {
			if option := value.Message().Interface().(*descriptorpb.UninterpretedOption); option.AggregateValue != nil {
				aggregates = append(aggregates, option)
			}
		}
	})
	for i, value := range protofile.CanonicalAggregates(aggregates) {
		aggregates[i].AggregateValue = new(digest(value))
	}
}

// restoreBytesDefault reads a default that Confluent's print has left without its quotes.
func restoreBytesDefault(field *descriptorpb.FieldDescriptorProto) {
	if field.GetType() != descriptorpb.FieldDescriptorProto_TYPE_BYTES {
		return
	}
	written := field.Options.UninterpretedOption
	at := slices.IndexFunc(written, func(option *descriptorpb.UninterpretedOption) bool {
		isWord := option.IdentifierValue != nil || option.PositiveIntValue != nil
		return isWord && !option.Name[0].GetIsExtension() && option.Name[0].GetNamePart() == "default"
	})
	if at >= 0 {
		field.DefaultValue = new(writtenValue(written[at]))
		field.Options.UninterpretedOption = slices.Delete(written, at, at+1)
	}
}

// reduce returns a descriptor without the options that Confluent's registry drops from it, or "" if it
// has none. Of the custom ones, that registry knows only those of metaFile.
func reduce(sent string) (string, error) {
	encoded, _ := decodeBase64(sent)
	encoded, err := withoutSourceInfo(encoded)
	if err != nil {
		return "", err
	}
	meta, err := newExtensions(nil)
	if err != nil {
		return "", err
	}
	file := new(descriptorpb.FileDescriptorProto)
	decoding := proto.UnmarshalOptions{Resolver: meta, AllowPartial: true, DiscardUnknown: true}
	// That registry takes no descriptor that has another option with the number of one of its own. The
	// custom features of an edition can affect the encoding.
	d := decoder{declared: meta, valuesLeft: descriptorValues}
	isTaken := d.measure(encoded, file.ProtoReflect().Descriptor(), 0) == nil && decoding.Unmarshal(encoded, file) == nil
	if !isTaken || file.Edition != nil {
		return "", nil
	}
	dropped := []protoreflect.Name{
		"lazy", "unverified_lazy", "weak", "deprecated_legacy_json_field_conflicts", "uninterpreted_option",
	}
	protofile.EachElement(file, func(e protofile.Element) {
		if !e.Has(e.OptionsField()) {
			return
		}
		options := e.Mutable(e.OptionsField()).Message()
		for _, name := range dropped {
			if field := options.Descriptor().Fields().ByName(name); field != nil {
				options.Clear(field)
			}
		}
	})
	reduced, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(file)
	if err != nil || len(reduced) == len(encoded) {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(reduced), nil
}
