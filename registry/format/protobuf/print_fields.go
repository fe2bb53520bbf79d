package protobuf

import (
	"fmt"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format/protobuf/protofile"
)

// block prints the fields, messages and extensions of a message or a file.
//
// A map or a group also declares a message. Those fields and the other messages are interleaved such
// that each of the other messages keeps its position in the descriptor.
type block struct {
	*printer
	scope   protoreflect.FullName
	message *descriptorpb.DescriptorProto
	// implied has the message that a map or group field declares, and owner is its inverse.
	implied map[*descriptorpb.FieldDescriptorProto]*descriptorpb.DescriptorProto
	owner   map[*descriptorpb.DescriptorProto]*descriptorpb.FieldDescriptorProto
	// These are not printed yet.
	messages   []*descriptorpb.DescriptorProto
	extensions []*descriptorpb.FieldDescriptorProto
}

func isGroup(field *descriptorpb.FieldDescriptorProto) bool {
	return field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}

func (p *printer) newBlock(scope protoreflect.FullName, message *descriptorpb.DescriptorProto) *block {
	b := &block{
		printer:    p,
		scope:      scope,
		message:    message,
		implied:    map[*descriptorpb.FieldDescriptorProto]*descriptorpb.DescriptorProto{},
		owner:      map[*descriptorpb.DescriptorProto]*descriptorpb.FieldDescriptorProto{},
		messages:   message.NestedType,
		extensions: message.Extension,
	}
	byName := map[string]*descriptorpb.DescriptorProto{}
	for _, nested := range message.NestedType {
		byName[nested.GetName()] = nested
	}
	for _, nested := range throughLastMessage(message.NestedType) {
		if isEntry(nested) && p.counted(scope.Append(protoreflect.Name(nested.GetName()))) {
			delete(byName, nested.GetName()) // so it is spelt out
		}
	}
	prefix := "." + string(scope.Append(""))
	for _, fields := range [][]*descriptorpb.FieldDescriptorProto{message.Field, message.Extension} {
		for _, field := range fields {
			nested := byName[strings.TrimPrefix(field.GetTypeName(), prefix)]
			if nested != nil && b.owner[nested] == nil && (isGroup(field) || isPlainMap(field, nested)) {
				b.implied[field] = nested
				b.owner[nested] = field
			}
		}
	}
	return b
}

// isPlainMap tells whether the map syntax expresses all of an entry type. Any other is spelt out.
func isPlainMap(field *descriptorpb.FieldDescriptorProto, entry *descriptorpb.DescriptorProto) bool {
	onlyEntry := &descriptorpb.MessageOptions{MapEntry: new(true)}
	if !proto.Equal(entry.Options, onlyEntry) || !protofile.FormsMap(field, entry) {
		return false
	}
	for _, f := range entry.Field {
		// The compiler copies the features of a map to its key and value.
		onlyFeatures := &descriptorpb.FieldOptions{Features: f.GetOptions().GetFeatures()}
		if proto.Size(f.Options) > proto.Size(onlyFeatures) || hasOwnJSONName(f) {
			return false
		}
	}
	return true
}

func hasOwnJSONName(field *descriptorpb.FieldDescriptorProto) bool {
	return field.JsonName != nil && field.GetJsonName() != protofile.JSONName(field.GetName())
}

func inOneof(field *descriptorpb.FieldDescriptorProto) bool {
	return field.OneofIndex != nil && !field.GetProto3Optional()
}

func (b *block) print() {
	members := map[int32][]*descriptorpb.FieldDescriptorProto{}
	for _, field := range b.message.Field {
		if inOneof(field) {
			members[field.GetOneofIndex()] = append(members[field.GetOneofIndex()], field)
		}
	}
	for _, field := range b.message.Field {
		switch {
		case !inOneof(field):
			b.makeRoom(field)
			b.field(field, b.label(field))
		case members[field.GetOneofIndex()][0] == field:
			b.oneof(field.GetOneofIndex(), members[field.GetOneofIndex()])
		}
	}
	for len(b.messages) > 0 {
		b.nextMessage()
	}
	b.extendThrough(nil)
}

// makeRoom prints the messages that come before the one that the field declares, if it declares one.
func (b *block) makeRoom(field *descriptorpb.FieldDescriptorProto) {
	if b.implied[field] == nil {
		return
	}
	for len(b.messages) > 0 {
		if b.nextMessage() {
			return
		}
	}
}

// nextMessage prints the next message. If its position is for a field, it reports true instead.
func (b *block) nextMessage() (forField bool) {
	message := b.messages[0]
	b.messages = b.messages[1:]
	switch owner := b.owner[message]; {
	case owner == nil:
		b.open("message ", b.name(message.GetName()))
		b.messageBody(b.scope, message)
		b.close()
	case owner.Extendee != nil:
		b.extendThrough(owner)
	default:
		return true
	}
	return false
}

// extendThrough prints the extensions up to and including last, or all if last is nil.
func (b *block) extendThrough(last *descriptorpb.FieldDescriptorProto) {
	for done := false; !done && len(b.extensions) > 0; {
		extendee := b.extensions[0].GetExtendee()
		b.open("extend ", b.typeName(extendee))
		for !done && len(b.extensions) > 0 && b.extensions[0].GetExtendee() == extendee {
			field := b.extensions[0]
			b.extensions = b.extensions[1:]
			b.field(field, b.label(field))
			done = field == last
		}
		b.close()
	}
}

func (b *block) oneof(index int32, members []*descriptorpb.FieldDescriptorProto) {
	if index < 0 || int(index) >= len(b.message.OneofDecl) {
		b.fail(fmt.Errorf("the field %.200q is in a oneof that %s lacks", members[0].GetName(), b.scope))
		return
	}
	for _, field := range members {
		b.makeRoom(field)
	}
	oneof := b.message.OneofDecl[index]
	b.open("oneof ", b.name(oneof.GetName()))
	b.optionLines(b.scope, oneof.Options)
	for _, field := range members {
		if field.GetLabel() != descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL {
			b.fail(fmt.Errorf("the field %.200q of %s is in a oneof, and has a label", field.GetName(), b.scope))
		}
		b.field(field, "")
	}
	b.close()
}

func (b *block) label(field *descriptorpb.FieldDescriptorProto) string {
	switch {
	case field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED:
		return "repeated "
	case field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED:
		return "required "
	case b.syntax == "proto2", field.GetProto3Optional():
		return "optional "
	}
	return ""
}

func (b *block) field(field *descriptorpb.FieldDescriptorProto, label string) {
	if b.err != nil {
		return
	}
	var options []string
	if field.DefaultValue != nil {
		options = append(options, "default = "+b.defaultValue(field))
	}
	if hasOwnJSONName(field) && field.Extendee == nil {
		options = append(options, "json_name = "+quote(field.GetJsonName()))
	}
	options = append(options, b.options(b.scope, field.Options)...)
	name := b.name(field.GetName())
	rest := " = " + number(field.GetNumber()) + inBrackets(options)
	switch implied := b.implied[field]; {
	case isGroup(field) && implied == nil:
		b.fail(fmt.Errorf("the type of the group %.200q is not declared beside it in %s", name, b.scope))
	case isGroup(field):
		b.open(label, "group ", b.name(implied.GetName()), rest)
		b.messageBody(b.scope, implied)
		b.close()
	case implied != nil:
		b.line("map<", b.fieldType(implied.Field[0]), ", ", b.fieldType(implied.Field[1]), "> ", name, rest, ";")
	default:
		b.line(label, b.fieldType(field), " ", name, rest, ";")
	}
}

func (b *block) fieldType(field *descriptorpb.FieldDescriptorProto) string {
	if field.GetTypeName() != "" {
		return b.typeName(field.GetTypeName())
	}
	kind := protoreflect.Kind(field.GetType())
	if field.Type == nil || !kind.IsValid() || isGroup(field) ||
		kind == protoreflect.MessageKind || kind == protoreflect.EnumKind {
		b.fail(fmt.Errorf("the field %.200q of %s has no type", field.GetName(), b.scope))
	}
	return kind.String()
}

func (b *block) defaultValue(field *descriptorpb.FieldDescriptorProto) string {
	value := field.GetDefaultValue()
	switch protoreflect.Kind(field.GetType()) {
	case protoreflect.StringKind:
		return quote(value)
	case protoreflect.BytesKind:
		// The value is escaped already.
		bare := strings.ReplaceAll(strings.ReplaceAll(value, `\\`, ""), `\"`, "")
		if !strings.Contains(bare, `"`) && !strings.HasSuffix(bare, `\`) {
			return `"` + value + `"`
		}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		if value == "-0" {
			return "-0.0" // an integer would lose the sign
		}
		fallthrough
	default:
		if !strings.ContainsFunc(value, endsWord) {
			return value
		}
	}
	b.fail(fmt.Errorf("the field %.200q of %s has the invalid default %.200q", field.GetName(), b.scope, value))
	return ""
}

// endsWord tells whether a character can be part of neither a number nor an identifier.
func endsWord(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.+-", r)
}
