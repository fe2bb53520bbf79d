package protobuf

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

// sketch is a schema of messages M0, M1 and so on, whose fields are numbered by their position.
type sketch struct {
	proto2   bool
	messages [3][6]sketchField
}

type sketchField struct {
	// shape is a label, "map", the name of a oneof, or empty for no field.
	shape, typeName, key string
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func randomType(r *rand.Rand) string {
	return pick(r, slices.Concat(slices.Concat(scalarGroups...), []string{"E", "F", "M0", "M1", "M2", "M2"})...)
}

func randomShape(r *rand.Rand) string {
	return pick(r, "", "optional", "plain", "plain", "repeated", "required", "map", "o1", "o1", "o2")
}

func randomKey(r *rand.Rand) string { return pick(r, "string", "int32", "int64", "sint32", "bool") }

func randomSketch(r *rand.Rand) (s sketch) {
	s.proto2 = r.IntN(2) == 0
	for i := range s.messages {
		for j := range s.messages[i] {
			s.messages[i][j] = sketchField{randomShape(r), randomType(r), randomKey(r)}
		}
	}
	return s
}

func (s sketch) changed(r *rand.Rand) sketch {
	for range 1 + r.IntN(3) {
		f := &s.messages[r.IntN(len(s.messages))][r.IntN(len(s.messages[0]))]
		switch r.IntN(12) {
		case 0:
			s.proto2 = !s.proto2
		case 1:
			f.key = randomKey(r)
		case 2, 3:
			f.typeName = randomType(r)
		case 4, 5, 6:
			for _, group := range append([][]string{{"E", "F", "int32"}}, scalarGroups...) {
				if slices.Contains(group, f.typeName) {
					f.typeName = pick(r, group...)
				}
			}
		default:
			f.shape = randomShape(r)
		}
	}
	return s
}

// text puts the declarations in a random order.
func (s sketch) text(r *rand.Rand) string {
	text := proto3
	if s.proto2 {
		text = proto2
	}
	text += "package p; enum E { E0 = 0; E1 = 1; } enum F { F0 = 0; F1 = -1; }"
	for i, fields := range s.messages {
		lines := []string{"message Inner {}"}
		oneofs := map[string]string{}
		for j, f := range fields {
			rest := fmt.Sprintf(" f%d = %d;", j+1, j+1)
			// A required message could make a record endless.
			if f.shape == "required" && (!s.proto2 || f.typeName[0] == 'M') || f.shape == "plain" && s.proto2 {
				f.shape = "optional"
			}
			switch f.shape {
			case "":
			case "plain":
				lines = append(lines, f.typeName+rest)
			case "map":
				lines = append(lines, "map<"+f.key+", "+f.typeName+">"+rest)
			case "o1", "o2":
				oneofs[f.shape] += f.typeName + rest
			default:
				lines = append(lines, f.shape+" "+f.typeName+rest)
			}
		}
		for name, members := range testutil.Sorted(oneofs) {
			lines = append(lines, "oneof "+name+" {"+members+"}")
		}
		r.Shuffle(len(lines), func(a, b int) { lines[a], lines[b] = lines[b], lines[a] })
		text += fmt.Sprintf("\nmessage M%d { %s }", i, strings.Join(lines, " "))
	}
	return text
}

// recordWriter makes records whose values are at the ends of their types.
type recordWriter struct {
	*rand.Rand
	// binary is a value for bytes.
	binary string
}

func (w recordWriter) record(t protoreflect.MessageDescriptor, depth int) protoreflect.Message {
	m := dynamicpb.NewMessage(t)
	for i := range t.Fields().Len() {
		switch f := t.Fields().Get(i); {
		case f.Cardinality() != protoreflect.Required && (depth == 0 || w.IntN(4) == 0):
		case f.IsMap():
			for range 2 {
				m.Mutable(f).Map().Set(w.value(f.MapKey(), depth).MapKey(), w.value(f.MapValue(), depth))
			}
		case f.IsList():
			for range 2 {
				m.Mutable(f).List().Append(w.value(f, depth))
			}
		default:
			m.Set(f, w.value(f, depth))
		}
	}
	return m
}

func (w recordWriter) value(f protoreflect.FieldDescriptor, depth int) protoreflect.Value {
	var value any
	switch f.Kind() {
	case protoreflect.MessageKind:
		value = w.record(f.Message(), depth-1)
	case protoreflect.EnumKind:
		value = f.Enum().Values().Get(1).Number()
	case protoreflect.BoolKind:
		value = true
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		value = pick[int32](w.Rand, math.MinInt32, 7, math.MaxInt32)
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		value = pick[int64](w.Rand, math.MinInt64, 7, math.MaxInt64)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		value = pick[uint32](w.Rand, 7, math.MaxUint32)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		value = pick[uint64](w.Rand, 7, math.MaxUint64)
	case protoreflect.FloatKind:
		value = w.Float32()
	case protoreflect.DoubleKind:
		value = w.Float64()
	case protoreflect.StringKind:
		value = pick(w.Rand, "a", "é")
	default:
		value = []byte(w.binary)
	}
	return protoreflect.ValueOf(value)
}

// readBack compares what a reader got with what was written, in the fields that both know.
type readBack struct{ warnings []format.Problem }

func (b readBack) isWarned(f protoreflect.FieldDescriptor) bool {
	return slices.ContainsFunc(b.warnings, func(p format.Problem) bool { return strings.HasPrefix(p.Path, string(f.FullName())) })
}

// show prints a value such that types of one wire group agree. It has the fields that other has too.
func (b readBack) show(v protoreflect.Value, other protoreflect.FieldDescriptor) string {
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		if other.Message() == nil {
			return "a message"
		}
		return b.showMessage(value, other.Message())
	case []byte:
		return string(value)
	case bool:
		return map[bool]string{false: "0", true: "1"}[value]
	}
	return v.String()
}

func (b readBack) showMessage(m protoreflect.Message, otherType protoreflect.MessageDescriptor) string {
	var text string
	for _, f := range setFields(m) {
		other := otherType.Fields().ByNumber(f.Number())
		if other == nil || b.isWarned(f) {
			continue
		}
		var values []string
		switch v := m.Get(f); {
		case f.IsMap() && other.IsMap():
			for key, value := range v.Map().Range {
				values = append(values, b.show(key.Value(), other.MapKey())+"="+b.show(value, other.MapValue()))
			}
			slices.Sort(values)
		case f.IsList():
			for _, value := range listValues(v.List()) {
				values = append(values, b.show(value, other))
			}
		default:
			values = append(values, b.show(v, other))
		}
		text += fmt.Sprint(f.Number(), values)
	}
	return "{" + text + "}"
}

// exchange writes records of each type with one schema, and reads them with the other.
func exchange(t *testing.T, r *rand.Rand, reader, writer protoreflect.FileDescriptor, warnings []format.Problem) error {
	w := recordWriter{r, "\xff"}
	if slices.ContainsFunc(warnings, func(p format.Problem) bool { return strings.Contains(p.Detail, "string in the reader") }) {
		w.binary = "text"
	}
	for i := range 4 * writer.Messages().Len() {
		written := w.record(writer.Messages().Get(i/4), 2)
		encoded, err := proto.Marshal(written.Interface())
		testutil.Must(t, err)
		read := dynamicpb.NewMessage(reader.Messages().ByName(written.Descriptor().Name()))
		if err := proto.Unmarshal(encoded, read); err != nil {
			return err
		}
		b := readBack{warnings}
		got, want := b.showMessage(read, written.Descriptor()), b.showMessage(written, read.Descriptor())
		if got != want {
			return fmt.Errorf("%s is read as %s", want, got)
		}
	}
	return nil
}

func TestCompatibleSchemasReadEachOthersRecords(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := testutil.Rand(t)
	pairs := testutil.Size(500, 20_000)
	var passed, warned, refused, damaged int
	for range pairs {
		first := randomSketch(r)
		schemas := [2]format.Schema{mustParse(t, first.text(r)), mustParse(t, first.changed(r).text(r))}
		files := [2]protoreflect.FileDescriptor{load(t, schemas[0]), load(t, schemas[1])}
		for i, reader := range schemas {
			verdict := judge(t, reader, schemas[1-i])
			if len(verdict.Problems) > 0 {
				refused++
				if exchange(t, r, files[i], files[1-i], verdict.Altered) != nil {
					damaged++
				}
				continue
			}
			passed++
			warned += min(1, len(verdict.Altered))
			if err := exchange(t, r, files[i], files[1-i], verdict.Altered); err != nil {
				t.Fatalf("%v\nwriter: %s\nreader: %s", err, schemas[1-i].Text(), reader.Text())
			}
		}
	}
	t.Logf("%d passed, %d of them with a warning; %d refused, and the records showed why for %d", passed, warned, refused, damaged)
	if passed < pairs/2 || refused < pairs/2 || warned > passed/2 || damaged < refused/4 {
		t.Error("the generator or the comparison is one-sided")
	}
}

func TestPrintingKeepsGeneratedSchemas(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := testutil.Rand(t)
	for range testutil.Size(100, 5000) {
		text := randomSketch(r).text(r)
		s, want := mustParse(t, text), generated(t, text)
		checkRoundTrips(t, s)
		got := descriptorOf(t, mustParse(t, inBase64(t, want)))
		got.Name, want.SourceCodeInfo = want.Name, nil
		if !proto.Equal(got, want) {
			t.Fatalf("%s becomes %v", text, got)
		}
		normalized := mustParse(t, s.Normalized())
		order := positions(descriptorOf(t, normalized).MessageType)
		equal(t, "the order of messages", order, positions(want.MessageType))
		equal(t, "the verdict", summary(judge(t, normalized, s)), "")
	}
}
