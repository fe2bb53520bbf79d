// Package protocheck decides whether bytes are exactly one message of a Protobuf schema, without
// building the message.
//
// A schema becomes a table of fields for each message type that a record can reach. One pass over a
// record checks it against those tables. Only a record that seems to lack a required field takes a
// second pass, which required.go explains.
package protocheck

import (
	"cmp"
	"slices"
	"strings"
	"unsafe"

	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format"
	"kaas/registry/format/scan"
)

type kind uint8

const (
	kindVarint kind = iota
	kindClosedEnum
	kindFixed32
	kindFixed64
	kindGroup
	// These have a length.
	kindBytes
	kindText
	kindMessage
)

var wireTypes = [...]protowire.Type{
	kindVarint: protowire.VarintType, kindClosedEnum: protowire.VarintType,
	kindFixed32: protowire.Fixed32Type, kindFixed64: protowire.Fixed64Type, kindGroup: protowire.StartGroupType,
	kindBytes: protowire.BytesType, kindText: protowire.BytesType, kindMessage: protowire.BytesType,
}

type field struct {
	kind       kind
	wire       protowire.Type
	isRepeated bool
	isRequired bool
	number     protowire.Number
	// bit is set for the first 63 required fields of a message.
	bit     uint64
	message *message
	enum    *enum
	name    string
	// oneof counts from 1, and is 0 for a field outside of one.
	oneof int32
	// watched is the place in message.watched, counted from 1, or 0.
	watched int32
}

func (f *field) isPackable() bool { return f.isRepeated && f.kind < kindGroup }

// shortcut says how a usual field is checked without a look at its entry in the table.
type shortcut uint8

const (
	noShortcut shortcut = iota
	shortText
	shortBytes
	shortVarint
	shortFixed64
)

var shortcuts = [kindMessage + 1]shortcut{
	kindText: shortText, kindBytes: shortBytes, kindVarint: shortVarint, kindFixed64: shortFixed64,
}

type message struct {
	// byTag is for the tags of one byte. A required field has no shortcut.
	byTag [0x80]shortcut
	// byNumber has the low numbers, with nil for the unknown ones.
	byNumber []*field
	// required has the bits of the required fields. If they are too many, it has one that no field has.
	required uint64
	// fields are sorted by number.
	fields []field
	// watched are the fields that are required, or whose type has watched fields.
	watched []*field
	// name is empty for a type that no record can have at its top level.
	name       string
	isMapEntry bool
}

func (m *message) Name() string { return m.name }

// field returns nil for an unknown number.
func (m *message) field(number protowire.Number) *field {
	if int(number) < len(m.byNumber) {
		return m.byNumber[number]
	}
	low, high := 0, len(m.fields)
	for low < high {
		middle := (low + high) / 2
		switch f := &m.fields[middle]; {
		case f.number == number:
			return f
		case f.number < number:
			low = middle + 1
		default:
			high = middle
		}
	}
	return nil
}

// enum has the sorted numbers of a closed enum.
type enum struct{ numbers []int32 }

func (e *enum) has(n int32) bool {
	if len(e.numbers) == 0 {
		return false
	}
	// Most enums have no gaps.
	if i := int64(n) - int64(e.numbers[0]); i >= 0 && i < int64(len(e.numbers)) && e.numbers[i] == n {
		return true
	}
	_, found := slices.BinarySearch(e.numbers, n)
	return found
}

type program struct {
	top       []position
	heapBytes int64
}

func (p *program) Bytes() int64 { return p.heapBytes }

type compiler struct {
	*program
	file     protoreflect.FileDescriptor
	declared DeclaredEntries
	messages map[protoreflect.FullName]*message
	enums    map[protoreflect.FullName]*enum
	// pending are the types in the order of their discovery. A chain of types can be too long for recursion.
	pending []protoreflect.MessageDescriptor
	// extensions is nil until a type that can be extended needs it.
	extensions map[protoreflect.FullName][]protoreflect.FieldDescriptor
}

// Compile returns a checker that keeps no descriptor alive. It knows the extensions of the file and of
// its imports.
func Compile(file protoreflect.FileDescriptor, declared DeclaredEntries) format.Checker {
	c := compiler{
		program: &program{heapBytes: int64(unsafe.Sizeof(program{}))}, file: file, declared: declared,
		messages: map[protoreflect.FullName]*message{}, enums: map[protoreflect.FullName]*enum{},
	}
	c.top = c.positions(file.Messages())
	var all []*message
	for i := 0; i < len(c.pending); i++ {
		all = append(all, c.fill(c.pending[i]))
	}
	watchRequired(all)
	for _, m := range all {
		for _, f := range m.fields {
			if tag := protowire.EncodeTag(f.number, f.wire); tag < uint64(len(m.byTag)) && !f.isRequired {
				m.byTag[tag] = shortcuts[f.kind]
			}
		}
		c.heapBytes += int64(unsafe.Sizeof(*m)) + scan.StringBytes(m.name) +
			sliceBytes(m.fields) + sliceBytes(m.byNumber) + sliceBytes(m.watched)
	}
	return c.program
}

func sliceBytes[T any](s []T) int64 {
	var item T
	return int64(cap(s)) * int64(unsafe.Sizeof(item))
}

func (c *compiler) positions(types protoreflect.MessageDescriptors) (all []position) {
	for i := range types.Len() {
		switch t := types.Get(i); {
		case !t.IsMapEntry():
			m := c.message(t)
			m.name = strings.Clone(string(t.FullName()))
			all = append(all, position{m, c.positions(t.Messages())})
		case c.declared.HasPosition(t):
			all = append(all, position{})
		}
	}
	c.heapBytes += sliceBytes(all)
	return all
}

func (c *compiler) message(t protoreflect.MessageDescriptor) *message {
	m := c.messages[t.FullName()]
	if m == nil {
		m = new(message)
		c.messages[t.FullName()] = m
		c.pending = append(c.pending, t)
	}
	return m
}

func (c *compiler) fill(t protoreflect.MessageDescriptor) *message {
	m := c.messages[t.FullName()]
	extensions := c.extensionsOf(t)
	m.fields = slices.Grow(m.fields, t.Fields().Len()+len(extensions))
	for i := range t.Fields().Len() {
		m.fields = append(m.fields, c.field(t.Fields().Get(i)))
	}
	for _, extension := range extensions {
		m.fields = append(m.fields, c.field(extension))
	}
	// A text from a less strict registry may use a number twice.
	slices.SortStableFunc(m.fields, func(a, b field) int { return cmp.Compare(a.number, b.number) })
	m.fields = slices.CompactFunc(m.fields, func(a, b field) bool { return a.number == b.number })
	m.fields = slices.DeleteFunc(m.fields, func(f field) bool { return f.number < protowire.MinValidNumber })

	// The table by number stays linear in the fields, however high their numbers are.
	const spareNumbers, numbersPerField = 32, 8
	highest := protowire.Number(-1)
	for _, f := range m.fields {
		if int(f.number) < spareNumbers+numbersPerField*len(m.fields) {
			highest = f.number
		}
	}
	m.byNumber = make([]*field, highest+1)
	for i := range m.fields {
		if f := &m.fields[i]; f.number <= highest {
			m.byNumber[f.number] = f
		}
	}
	m.isMapEntry = t.IsMapEntry()
	return m
}

func (c *compiler) field(from protoreflect.FieldDescriptor) field {
	f := field{
		kind:       kindOf(from),
		isRepeated: from.Cardinality() == protoreflect.Repeated,
		isRequired: from.Cardinality() == protoreflect.Required && !from.IsExtension(),
		number:     from.Number(),
		name:       scan.FieldName(string(from.Name())),
	}
	f.wire = wireTypes[f.kind]
	c.heapBytes += scan.StringBytes(f.name)
	if oneof := from.ContainingOneof(); oneof != nil {
		f.oneof = int32(oneof.Index() + 1)
	}
	switch f.kind {
	case kindMessage, kindGroup:
		f.message = c.message(from.Message())
	case kindClosedEnum:
		f.enum = c.enum(from.Enum())
	}
	return f
}

func kindOf(f protoreflect.FieldDescriptor) kind {
	switch f.Kind() {
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return kindFixed32
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return kindFixed64
	case protoreflect.MessageKind:
		return kindMessage
	case protoreflect.GroupKind:
		return kindGroup
	case protoreflect.BytesKind:
		return kindBytes
	case protoreflect.StringKind:
		if needsUTF8(f) {
			return kindText
		}
		return kindBytes
	case protoreflect.EnumKind:
		if f.Enum().IsClosed() {
			return kindClosedEnum
		}
	}
	return kindVarint
}

func needsUTF8(f protoreflect.FieldDescriptor) bool {
	if f.ContainingMessage().IsMapEntry() {
		return true // Java checks it in any syntax
	}
	if f.Syntax() != protoreflect.Editions {
		return f.Syntax() == protoreflect.Proto3
	}
	feature := new(descriptorpb.FeatureSet).ProtoReflect().Descriptor().Fields().ByName("utf8_validation")
	value, err := protoutil.ResolveFeature(f, feature)
	// It fails for an edition that the library does not know. All editions verify by default.
	return err != nil || value.Enum() != descriptorpb.FeatureSet_NONE.Number()
}

func (c *compiler) enum(t protoreflect.EnumDescriptor) *enum {
	e := c.enums[t.FullName()]
	if e != nil {
		return e
	}
	numbers := make([]int32, t.Values().Len())
	for i := range numbers {
		numbers[i] = int32(t.Values().Get(i).Number())
	}
	slices.Sort(numbers)
	e = &enum{slices.Compact(numbers)}
	c.enums[t.FullName()] = e
	c.heapBytes += int64(unsafe.Sizeof(*e)) + sliceBytes(numbers)
	return e
}

func (c *compiler) extensionsOf(t protoreflect.MessageDescriptor) []protoreflect.FieldDescriptor {
	if t.ExtensionRanges().Len() == 0 {
		return nil
	}
	if c.extensions == nil {
		c.extensions = map[protoreflect.FullName][]protoreflect.FieldDescriptor{}
		c.findExtensions(c.file, map[string]bool{})
	}
	return c.extensions[t.FullName()]
}

func (c *compiler) findExtensions(file protoreflect.FileDescriptor, seen map[string]bool) {
	if seen[file.Path()] {
		return
	}
	seen[file.Path()] = true
	c.addExtensions(file.Extensions(), file.Messages())
	for i := range file.Imports().Len() {
		c.findExtensions(file.Imports().Get(i).FileDescriptor, seen)
	}
}

func (c *compiler) addExtensions(own protoreflect.ExtensionDescriptors, types protoreflect.MessageDescriptors) {
	for i := range own.Len() {
		name := own.Get(i).ContainingMessage().FullName()
		c.extensions[name] = append(c.extensions[name], own.Get(i))
	}
	for i := range types.Len() {
		c.addExtensions(types.Get(i).Extensions(), types.Get(i).Messages())
	}
}
