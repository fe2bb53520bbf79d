package protobuf

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"

	"kaas/registry/format"
)

// maxFindings bounds each list of a verdict.
const maxFindings = 100

// comparison matches messages by name and fields by number. It compares each pair of messages once,
// so that work is linear in the size of the schemas. Only enums need a budget of steps.
type comparison struct {
	format.Verdict
	reader, writer *model
	// latest is the subject's latest version. It is empty if that is not known.
	latest      *model
	writerIsNew bool
	onlyValues  bool

	seen      map[pair]bool
	pending   []pair
	seenEnums map[[2]*enum]bool
	enumSteps int
}

type pair struct{ reader, writer *message }

func (s *schema) CanRead(writer format.Schema, o format.CheckOptions) (format.Verdict, error) {
	other, ok := writer.(*schema)
	if !ok {
		return format.Verdict{}, errors.New("a Protobuf schema can only be compared with another")
	}
	r, w := s.model, other.model
	c := comparison{
		reader: r, writer: w, latest: &model{}, writerIsNew: o.WriterIsNew, onlyValues: o.OnlyValues,
		seen: map[pair]bool{}, seenEnums: map[[2]*enum]bool{},
	}
	if latest, ok := o.Latest.(*schema); ok {
		c.latest = latest.model
	}
	if r.packageName != w.packageName {
		c.refuse("PACKAGE_CHANGED", "package", "The reader has the package %q, and the writer has %q.",
			r.packageName, w.packageName)
	}
	declared := map[string]*message{}
	for _, m := range r.declared {
		declared[m.name] = m
	}
	for _, m := range w.declared {
		if declared[m.name] == nil {
			c.refuse("MESSAGE_REMOVED", m.fullName, "The reader lacks the writer's message %s.", m.name)
			continue
		}
		c.follow(declared[m.name], m)
	}
	// Other subjects may import an enum that no field of this schema has.
	for _, e := range w.declaredEnums {
		if same := r.enums[e.fullName]; same != nil {
			c.enums(e.fullName, same, e)
		}
	}
	for i := 0; i < len(c.pending); i++ {
		c.messages(c.pending[i].reader, c.pending[i].writer)
	}
	if c.enumSteps > maxEnumSteps {
		return format.Verdict{}, fmt.Errorf("%w: comparing its enums takes more than %d steps",
			format.ErrTooComplex, maxEnumSteps)
	}
	return c.Verdict, nil
}

func addFinding(list []format.Problem, rule, path, detail string, args []any) []format.Problem {
	if len(list) == maxFindings {
		return list
	}
	return append(list, format.Problem{Rule: rule, Path: path, Detail: fmt.Sprintf(detail, args...)})
}

func (c *comparison) refuse(rule, path, detail string, args ...any) {
	if !c.onlyValues {
		c.Problems = addFinding(c.Problems, rule, path, detail, args)
	}
}

// misread adds a problem on which a reader need not fail: it gets another value, or none.
func (c *comparison) misread(rule, path, detail string, args ...any) {
	if c.onlyValues {
		c.alter(rule, path, detail, args...)
	} else {
		c.refuse(rule, path, detail, args...)
	}
}

func (c *comparison) alter(rule, path, detail string, args ...any) {
	c.Altered = addFinding(c.Altered, rule, path, detail, args)
}

func (c *comparison) follow(reader, writer *message) {
	if p := (pair{reader, writer}); !c.seen[p] {
		c.seen[p] = true
		c.pending = append(c.pending, p)
	}
}

func (m *message) path(f *field) string { return m.fullName + "." + f.name }

func (f *field) String() string { return fmt.Sprintf("%s (number %d)", f.name, f.number) }

func (c *comparison) messages(reader, writer *message) {
	for _, w := range writer.fields {
		if w.label == protoreflect.Required && reader.field(w.number) == nil {
			c.refuse("REQUIRED_FIELD_REMOVED", writer.path(w), "The reader lacks the writer's required field %v.", w)
		}
	}
	for _, r := range reader.fields {
		w := writer.field(r.number)
		if r.label == protoreflect.Required && (w == nil || w.label != protoreflect.Required) {
			c.refuse("REQUIRED_FIELD_ADDED", reader.path(r),
				"The reader requires the field %v, and the writer does not always write it.", r)
		}
		if w != nil && c.types(reader.path(r), r, r, w) {
			c.labels(reader.path(r), r, w)
			c.defaults(reader.path(r), r, w)
		}
	}
	c.numbers("FIELD", reader.numbering(), writer.numbering(), c.latest.messages[reader.fullName].numbering())
	c.removedFromOneofs(reader, writer)
	c.movedToOneofs(reader, writer)
}

// types compares the types r and w of a field, or of the keys or values of a map. It reports whether
// they match.
func (c *comparison) types(path string, of, r, w *field) bool {
	const differs = "The field %v has the type %s in the reader, and %s in the writer."
	var rule string
	switch {
	case r.isMap && w.isMap:
		keys := c.types(path+".key", of, r.message.fields[0], w.message.fields[0])
		return c.types(path+".value", of, r.message.fields[1], w.message.fields[1]) && keys
	case r.isMap != w.isMap, (r.message != nil || w.message != nil) && r.kind != w.kind:
		rule = "FIELD_KIND_CHANGED"
	case r.message != nil && !r.message.hasNameOf(w.message):
		rule = "FIELD_NAMED_TYPE_CHANGED"
	case r.message != nil:
		c.follow(r.message, w.message)
		return true
	case wireGroup(r.kind) != wireGroup(w.kind):
		rule = "FIELD_SCALAR_KIND_CHANGED"
	case r.enum != nil && w.enum != nil:
		c.enums(path, r.enum, w.enum)
		return true
	default:
		if !holdsEveryValue(r, w) {
			c.alter("FIELD_VALUES_MAY_CHANGE", path, differs+" Some values are read as others, or not at all.",
				of, r.typeName(), w.typeName())
		}
		return true
	}
	c.misread(rule, path, differs, of, r.typeName(), w.typeName())
	return false
}

// hasNameOf ignores the packages, which no record has. The fields of the two are compared in any case.
func (m *message) hasNameOf(other *message) bool {
	return m.ownName == other.ownName || m.name == other.name || m.fullName == other.fullName
}

func (f *field) typeName() string {
	switch {
	case f.isMap:
		return "map<" + f.message.fields[0].typeName() + ", " + f.message.fields[1].typeName() + ">"
	case f.kind == protoreflect.GroupKind:
		return "group " + f.message.name
	case f.message != nil:
		return f.message.name
	case f.enum != nil:
		return "enum " + f.enum.fullName
	}
	return f.kind.String()
}

// wireGroup returns the same kind for all scalar types that have one encoding.
func wireGroup(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind,
		protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return kind
}

// labels takes two fields whose types match. A list of numbers may be packed, and a reader that
// expects one number skips it. A reader of a list takes a single number, which Confluent's registry
// allows only if the writer's field has no label.
func (c *comparison) labels(path string, r, w *field) {
	const differs = "The field %v is %v in the reader, and %v in the writer."
	switch {
	case r.label == w.label:
	case w.label != protoreflect.Repeated && (!w.hasLabel || !r.hasLabel):
	case r.message == nil && wireGroup(r.kind) != protoreflect.BytesKind:
		c.misread("FIELD_NUMERIC_LABEL_CHANGED", path, differs, r, r.label, w.label)
	case w.label == protoreflect.Repeated:
		c.alter("FIELD_NO_LONGER_REPEATED", path, differs+" The reader gets one value for the whole list.",
			r, r.label, w.label)
	}
}

// removedFromOneofs finds the members that the reader's form of a oneof lacks. For a record with one
// of those, it would report that nothing is set. A oneof may be removed or dissolved as a whole.
func (c *comparison) removedFromOneofs(reader, writer *message) {
	sameName := map[string]bool{}
	renamed := map[string]bool{}
	for _, r := range reader.fields {
		if r.oneof == "" {
			continue
		}
		sameName[r.oneof] = true
		if w := writer.field(r.number); w != nil {
			renamed[w.oneof] = true
		}
	}
	for _, w := range writer.fields {
		if w.oneof == "" {
			continue
		}
		r := reader.field(w.number)
		if r == nil && renamed[w.oneof] || sameName[w.oneof] && (r == nil || r.oneof != w.oneof) {
			c.refuse("ONEOF_FIELD_REMOVED", writer.path(w),
				"The writer has the field %v in the oneof %s, and the reader does not.", w, w.oneof)
		}
	}
}

// movedToOneofs finds the members of a reader's oneof that the writer can set together. The reader
// would keep only the last of them.
func (c *comparison) movedToOneofs(reader, writer *message) {
	existing := map[string]bool{}
	for _, w := range writer.fields {
		existing[w.oneof] = true
	}
	// anchor is the writer's form of one member of each of the reader's oneofs. It is one that did not
	// move, if there is any, so that the finding names the one that did.
	anchor := map[string]*field{}
	for _, r := range reader.fields {
		w := writer.field(r.number)
		if r.oneof != "" && w != nil && (anchor[r.oneof] == nil || w.oneof == r.oneof) {
			anchor[r.oneof] = w
		}
	}
	for _, r := range reader.fields {
		w, other := writer.field(r.number), anchor[r.oneof]
		if w == nil || other == nil || w == other || w.oneof != "" && w.oneof == other.oneof {
			continue
		}
		rule := "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
		if existing[r.oneof] {
			rule = "FIELD_MOVED_TO_EXISTING_ONEOF"
		}
		c.misread(rule, reader.path(r),
			"The reader has the fields %v and %v in the oneof %s, and the writer can set both.", r, other, r.oneof)
	}
}
