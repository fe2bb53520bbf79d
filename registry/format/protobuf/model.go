package protobuf

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// model is what the compatibility check needs of a schema. It is far smaller than the descriptors.
type model struct {
	packageName string
	// declared are the messages that the file itself declares, and that a record can have as its type.
	declared      []*message
	declaredEnums []*enum
	// messages and enums also have the imported types of fields, by full name.
	messages  map[string]*message
	enums     map[string]*enum
	sizeBytes int
}

type message struct {
	fullName string
	// name is relative to the package of the schema, and ownName to that of the file that declares it.
	name, ownName string
	// fields has the fields and the schema's own extensions, by number.
	fields   []*field
	reserved []numberSpan
}

type enum struct {
	numbering
	// closed is true in proto2. A reader then leaves the field unset for a number that it lacks.
	closed bool
}

type field struct {
	name   string
	number protoreflect.FieldNumber
	kind   protoreflect.Kind
	label  protoreflect.Cardinality
	isMap  bool
	// hasLabel is false if the text can leave the label out, as in proto3 and in a oneof.
	hasLabel bool
	// isExtension is true for a field whose name need not be unique in its message.
	isExtension bool
	// oneof is empty for a field that only has proto3's label "optional".
	oneof string
	// message is the type of a message or group, or the entry of a map.
	message *message
	enum    *enum
	// unset is what a reader gets if a record lacks the field. It is empty for a zero value.
	unset string
}

// field returns nil if the message has no field of that number.
func (m *message) field(number protoreflect.FieldNumber) *field {
	i, found := slices.BinarySearchFunc(m.fields, number, func(f *field, number protoreflect.FieldNumber) int {
		return cmp.Compare(f.number, number)
	})
	if !found {
		return nil
	}
	return m.fields[i]
}

// modelBuilder follows the types of fields into imported files.
type modelBuilder struct {
	*model
	extensions map[protoreflect.FullName][]protoreflect.FieldDescriptor
	// pending are the messages whose fields are not read yet. A chain of types can be too long for recursion.
	pending []protoreflect.MessageDescriptor
	// groups are the types that proto2's groups declare.
	groups map[*message]bool
}

func newModel(file protoreflect.FileDescriptor) *model {
	b := modelBuilder{
		model: &model{
			packageName: string(file.Package()), messages: map[string]*message{}, enums: map[string]*enum{},
		},
		extensions: map[protoreflect.FullName][]protoreflect.FieldDescriptor{},
		groups:     map[*message]bool{},
	}
	eachExtension(file, func(extension protoreflect.ExtensionDescriptor) {
		name := extension.ContainingMessage().FullName()
		b.extensions[name] = append(b.extensions[name], extension)
	})
	b.declare(file.Messages(), file.Enums())
	for i := 0; i < len(b.pending); i++ {
		b.fill(b.pending[i])
	}
	b.declared = slices.DeleteFunc(b.declared, func(m *message) bool {
		group, isPlaceholder := strings.CutSuffix(m.fullName, placeholderSuffix)
		return b.groups[m] || isPlaceholder && b.groups[b.messages[group]]
	})
	return b.model
}

func (b *modelBuilder) declare(messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) {
	for i := range enums.Len() {
		b.declaredEnums = append(b.declaredEnums, b.enum(enums.Get(i)))
	}
	for i := range messages.Len() {
		if t := messages.Get(i); !t.IsMapEntry() {
			b.declared = append(b.declared, b.message(t))
			b.declare(t.Messages(), t.Enums())
		}
	}
}

func (b *modelBuilder) relative(name protoreflect.FullName) string {
	if rest, ok := strings.CutPrefix(string(name), b.packageName); ok && strings.HasPrefix(rest, ".") {
		return rest[1:]
	}
	return string(name)
}

func (b *modelBuilder) message(t protoreflect.MessageDescriptor) *message {
	m := b.messages[string(t.FullName())]
	if m == nil {
		const perMessageBytes = 176
		m = &message{fullName: string(t.FullName()), name: b.relative(t.FullName())}
		m.ownName = strings.TrimPrefix(m.fullName, string(t.ParentFile().Package())+".")
		b.messages[m.fullName] = m
		b.pending = append(b.pending, t)
		b.sizeBytes += perMessageBytes + len(m.fullName)
	}
	return m
}

// enum also reads the enums beside it. They show whether a field's earlier enum still exists.
func (b *modelBuilder) enum(t protoreflect.EnumDescriptor) *enum {
	if b.enums[string(t.FullName())] == nil {
		all := t.Parent().(interface {
			Enums() protoreflect.EnumDescriptors
		}).Enums()
		for i := range all.Len() {
			b.addEnum(all.Get(i))
		}
	}
	return b.enums[string(t.FullName())]
}

func (b *modelBuilder) addEnum(t protoreflect.EnumDescriptor) {
	const perEnumBytes, perValueBytes = 144, 32
	e := &enum{numbering{fullName: string(t.FullName())}, t.IsClosed()}
	b.enums[e.fullName] = e
	for i := range t.Values().Len() {
		value := t.Values().Get(i)
		e.members = append(e.members, member{string(value.Name()), int32(value.Number())})
		b.sizeBytes += perValueBytes + len(value.Name())
	}
	slices.SortStableFunc(e.members, func(a, b member) int { return cmp.Compare(a.number, b.number) })
	for i := range t.ReservedRanges().Len() {
		span := t.ReservedRanges().Get(i)
		e.reserved = append(e.reserved, numberSpan{int32(span[0]), int32(span[1])})
	}
	sortSpans(e.reserved)
	b.sizeBytes += perEnumBytes + len(e.fullName) + perSpanBytes*len(e.reserved)
}

const perSpanBytes = 8

func (b *modelBuilder) fill(t protoreflect.MessageDescriptor) {
	m := b.messages[string(t.FullName())]
	for i := range t.ReservedRanges().Len() {
		span := t.ReservedRanges().Get(i) // unlike an enum's, it excludes its end
		m.reserved = append(m.reserved, numberSpan{int32(span[0]), int32(span[1]) - 1})
	}
	sortSpans(m.reserved)
	b.sizeBytes += perSpanBytes * len(m.reserved)
	for i := range t.Fields().Len() {
		m.fields = append(m.fields, b.field(t.Fields().Get(i)))
	}
	for _, extension := range b.extensions[t.FullName()] {
		m.fields = append(m.fields, b.field(extension))
	}
	slices.SortStableFunc(m.fields, func(a, b *field) int { return cmp.Compare(a.number, b.number) })
}

func (b *modelBuilder) field(from protoreflect.FieldDescriptor) *field {
	f := &field{
		name:        string(from.Name()),
		number:      from.Number(),
		kind:        from.Kind(),
		label:       from.Cardinality(),
		isMap:       from.IsMap(),
		isExtension: from.IsExtension(),
		unset:       unsetValue(from),
	}
	if oneof := from.ContainingOneof(); oneof != nil && !from.HasOptionalKeyword() {
		f.oneof = string(oneof.Name())
	}
	f.hasLabel = f.label != protoreflect.Optional || from.HasOptionalKeyword()
	if from.Enum() != nil {
		f.enum = b.enum(from.Enum())
	}
	if from.Message() != nil {
		f.message = b.message(from.Message())
	}
	if f.kind == protoreflect.GroupKind && from.Syntax() == protoreflect.Proto2 {
		b.groups[f.message] = true
	}
	const perFieldBytes = 112
	b.sizeBytes += perFieldBytes + len(f.name) + len(f.unset)
	return f
}
