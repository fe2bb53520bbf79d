package protobuf

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file finds the changes after which a record is read without an error, but with other values.

// maxEnumSteps bounds the enum values that one comparison visits. Fields can pair one large enum
// with many others.
const maxEnumSteps = 2_000_000

// holdsEveryValue takes two types of one wire group, of which at most one is an enum.
func holdsEveryValue(r, w *field) bool {
	if r.enum != nil && r.enum.closed {
		return false
	}
	switch w.kind {
	case r.kind, protoreflect.BoolKind, protoreflect.Sint32Kind, protoreflect.StringKind:
		return true
	case protoreflect.Int32Kind:
		return r.kind == protoreflect.Int64Kind || r.kind == protoreflect.EnumKind
	case protoreflect.Uint32Kind:
		return r.kind == protoreflect.Int64Kind || r.kind == protoreflect.Uint64Kind
	case protoreflect.EnumKind:
		isSigned := r.kind == protoreflect.Int32Kind || r.kind == protoreflect.Int64Kind
		hasNegative := len(w.enum.members) > 0 && w.enum.members[0].number < 0
		return isSigned || r.kind != protoreflect.BoolKind && !hasNegative
	}
	return false
}

// unsetValue prints a field's default such that the types of one wire group agree.
func unsetValue(f protoreflect.FieldDescriptor) string {
	if f.Enum() != nil && f.Enum().Values().Len() == 0 || f.Enum() == nil && !f.HasDefault() {
		return ""
	}
	value := f.Default()
	switch v := value.Interface().(type) {
	case nil:
		return ""
	case string:
		return v
	case []byte:
		return string(v)
	case bool:
		if v {
			return "1"
		}
		return ""
	}
	if text := value.String(); text != "0" {
		return text
	}
	return ""
}

// defaults takes two fields whose types match. A default is not written, so each side uses its own.
func (c *comparison) defaults(path string, r, w *field) {
	if r.unset != w.unset && r.label == protoreflect.Optional && w.label == protoreflect.Optional {
		c.alter("FIELD_DEFAULT_CHANGED", path, "The field %v has another default in the reader than in the "+
			"writer, so a record that leaves it out is read with another value.", r)
	}
}

// numbering has the fields of a message, or the values of an enum.
type numbering struct {
	fullName string
	// members and reserved are sorted by number.
	members  []member
	reserved []numberSpan
}

type member struct {
	name   string
	number int32
}

// numberSpan includes its last number.
type numberSpan struct{ first, last int32 }

func sortSpans(spans []numberSpan) {
	slices.SortFunc(spans, func(a, b numberSpan) int { return cmp.Compare(a.first, b.first) })
}

// numbering returns nil for a nil message.
func (m *message) numbering() *numbering {
	if m == nil {
		return nil
	}
	n := &numbering{fullName: m.fullName, members: make([]member, 0, len(m.fields)), reserved: m.reserved}
	for _, f := range m.fields {
		if !f.isExtension {
			n.members = append(n.members, member{f.name, int32(f.number)})
		}
	}
	return n
}

// nameOf returns the first name that has the number, or "".
func (n *numbering) nameOf(number int32) string {
	i, found := slices.BinarySearchFunc(n.members, number, func(m member, number int32) int {
		return cmp.Compare(m.number, number)
	})
	if !found {
		return ""
	}
	return n.members[i].name
}

func (n *numbering) reserves(number int32) bool {
	i, found := slices.BinarySearchFunc(n.reserved, number, func(s numberSpan, number int32) int {
		return cmp.Compare(s.first, number)
	})
	return found || i > 0 && number <= n.reserved[i-1].last
}

func (n *numbering) byName() map[string]int32 {
	numbers := make(map[string]int32, len(n.members))
	for _, m := range n.members {
		numbers[m.name] = m.number
	}
	return numbers
}

// bySpelling is byName for names that may have changed their style, as from user_id to userId.
func (n *numbering) bySpelling() map[string]int32 {
	numbers := make(map[string]int32, len(n.members))
	for _, m := range n.members {
		numbers[plainSpelling(m.name)] = m.number
	}
	return numbers
}

func plainSpelling(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// numbers finds the fields or enum values that have moved to another number, or have taken the
// number of a removed one. A new name for a number is only a rename. latest may be nil.
func (c *comparison) numbers(kind string, reader, writer, latest *numbering) {
	older, newer := writer, reader
	if c.writerIsNew {
		older, newer = reader, writer
	}
	olderNumbers := older.byName()
	respelled := older.bySpelling()
	for _, m := range newer.members {
		path := newer.fullName + "." + m.name
		before, existed := olderNumbers[m.name]
		previousOwner := older.nameOf(m.number)
		if !existed && previousOwner != "" && plainSpelling(previousOwner) != plainSpelling(m.name) {
			before, existed = respelled[plainSpelling(m.name)]
		}
		switch {
		case existed && before == m.number:
		// Reserving the old number removes the member. One with its name and a free number is new.
		case existed && (previousOwner != "" || !newer.reserves(before)):
			read, written := m.number, before
			if c.writerIsNew {
				read, written = written, read
			}
			c.alter(kind+"_NUMBER_CHANGED", path, "%s has the number %d in the reader, and %d in the writer. "+
				"Records have only the number, so the reader gets another value.", m.name, read, written)
		case older.reserves(m.number):
			c.alter(kind+"_NUMBER_REUSED", path, "%s takes the number %d, which was reserved. Old records may "+
				"have that number with another meaning.", m.name, m.number)
		case previousOwner != "" && latest != nil && latest.nameOf(m.number) == "":
			c.alter(kind+"_NUMBER_REUSED", path, "%s takes the number %d of %s, which was removed, so one is "+
				"read as the other.", m.name, m.number, previousOwner)
		}
	}
}

// enums compares each pair once. path is where it was first met.
func (c *comparison) enums(path string, reader, writer *enum) {
	if c.seenEnums[[2]*enum{reader, writer}] {
		return
	}
	c.seenEnums[[2]*enum{reader, writer}] = true
	c.enumSteps += len(reader.members) + len(writer.members)
	if c.enumSteps > maxEnumSteps {
		return
	}
	var latest *numbering
	if e := c.latest.enums[reader.fullName]; e != nil && reader.fullName == writer.fullName {
		latest = &e.numbering
	}
	c.numbers("ENUM_VALUE", &reader.numbering, &writer.numbering, latest)

	// If one schema has both enums, the field has got another type. Otherwise its type was renamed.
	isOther := reader.fullName != writer.fullName &&
		(c.reader.enums[writer.fullName] != nil || c.writer.enums[reader.fullName] != nil)
	for _, written := range writer.members {
		switch read := reader.nameOf(written.number); {
		case read == "" && reader.closed:
			c.alter("CLOSED_ENUM_VALUE_MISSING", path, "The reader's closed enum %s lacks the writer's value %s "+
				"(number %d), so the reader gets the field's default.", reader.fullName, written.name, written.number)
			return
		case read != "" && isOther && read != writer.nameOf(written.number):
			c.alter("FIELD_VALUES_MAY_CHANGE", path, "The reader has the enum %s and the writer has %s, so %s "+
				"is read as %s.", reader.fullName, writer.fullName, written.name, read)
			return
		}
	}
}
