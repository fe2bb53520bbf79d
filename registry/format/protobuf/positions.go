package protobuf

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
)

// A record names its type by its position among the messages of each level. Serializers take it from
// their descriptor, where each map and group also declares a message. Java's deserializer counts the
// "message" declarations of the served text. So where a map or a group precedes a message, the text
// of a new schema declares a message for it.
//
// Two serializers count no entry types: Java's with normalize.schemas=true, which sends text, and
// JavaScript's, which sends a descriptor.

// entrySet tells whether the entry type of a map has a position. The printer spells those out that
// precede a message.
type entrySet func(protoreflect.FullName) bool

func everyEntry(protoreflect.FullName) bool { return true }
func noEntry(protoreflect.FullName) bool    { return false }

const (
	// placeholderSuffix ends the name of the empty message that has the position of a group.
	placeholderSuffix = "_GroupPosition"
	// uncountedMark ends the identity of a text whose positions are not those of its descriptor.
	// v0.6.0 stored the hash of the bare identity for texts with any positions.
	uncountedMark = "// Maps and groups have no position.\n"
)

// positionForms has the forms of a schema for each way to count.
type positionForms struct {
	declaredEntries map[protoreflect.FullName]bool
	wasDescriptor   bool
	// countingAll and countingNoEntry are empty if the schema's own text will do.
	countingAll, countingNoEntry string
}

func (p *positionForms) declares(entry protoreflect.FullName) bool { return p.declaredEntries[entry] }

func (p *positionForms) sizeBytes() int {
	const perEntryBytes = 48
	size := len(p.countingAll) + len(p.countingNoEntry)
	for name := range p.declaredEntries {
		size += perEntryBytes + len(name)
	}
	return size
}

// AsSenderCounts implements format.Schema.
func (s *schema) AsSenderCounts(sender format.Sender) string {
	text := s.countingAll
	if sender.Normalizes && !s.wasDescriptor || sender.IsJavaScript && s.wasDescriptor {
		text = s.countingNoEntry
	}
	return cmp.Or(text, s.text)
}

// printNumberings needs the schema's identity, and marks it.
func (s *schema) printNumberings(file *descriptorpb.FileDescriptorProto, declared *extensions) error {
	var hasEntries, hasGroups bool
	eachLevel(file, func(l level) {
		hasEntries = hasEntries || slices.ContainsFunc(throughLastMessage(*l.messages), isEntry)
		hasGroups = hasGroups || len(l.earlyGroups()) > 0
	})
	if !hasEntries && !hasGroups {
		return nil
	}
	compact, err := printFile(file, declared, noEntry)
	if err != nil {
		return err
	}
	if compact != s.identity {
		s.countingNoEntry = compact
	}
	if hasGroups {
		file = proto.CloneOf(file)
		eachLevel(file, level.replaceEarlyGroups)
	}
	all, err := printFile(file, declared, everyEntry)
	if err == nil && all != s.identity {
		s.countingAll = all
		s.identity += uncountedMark
	}
	return err
}

func isEntry(message *descriptorpb.DescriptorProto) bool { return message.GetOptions().GetMapEntry() }

// throughLastMessage leaves out the entry types at the end, which shift no position.
func throughLastMessage(messages []*descriptorpb.DescriptorProto) []*descriptorpb.DescriptorProto {
	for len(messages) > 0 && isEntry(messages[len(messages)-1]) {
		messages = messages[:len(messages)-1]
	}
	return messages
}

// level is a linked file or message.
type level struct {
	scope              protoreflect.FullName
	messages           *[]*descriptorpb.DescriptorProto
	fields, extensions []*descriptorpb.FieldDescriptorProto
}

func eachLevel(file *descriptorpb.FileDescriptorProto, visit func(level)) {
	protofile.EachElement(file, func(e protofile.Element) {
		switch part := e.Interface().(type) {
		case *descriptorpb.FileDescriptorProto:
			visit(level{e.Scope, &part.MessageType, nil, part.Extension})
		case *descriptorpb.DescriptorProto:
			visit(level{e.Scope.Append(protoreflect.Name(part.GetName())), &part.NestedType, part.Field, part.Extension})
		}
	})
}

// groupTypes returns the names of the messages that groups declare.
func (l level) groupTypes() map[string]bool {
	groups := map[string]bool{}
	for _, field := range slices.Concat(l.fields, l.extensions) {
		if isGroup(field) {
			groups[string(protoreflect.FullName(field.GetTypeName()).Name())] = true
		}
	}
	return groups
}

// earlyGroups returns the positions of the groups, if one of them precedes a declared message.
func (l level) earlyGroups() (at []int) {
	groups := l.groupTypes()
	isEarly := false
	for i, message := range *l.messages {
		if groups[message.GetName()] {
			at = append(at, i)
		} else if len(at) > 0 && !isEntry(message) {
			isEarly = true
		}
	}
	if !isEarly {
		return nil
	}
	return at
}

// replaceEarlyGroups moves the groups behind the messages, and leaves a placeholder for each. A group
// cannot be spelt out as a map can.
func (l level) replaceEarlyGroups() {
	for _, i := range l.earlyGroups() {
		group := (*l.messages)[i]
		(*l.messages)[i] = &descriptorpb.DescriptorProto{Name: new(group.GetName() + placeholderSuffix)}
		*l.messages = append(*l.messages, group)
	}
}
