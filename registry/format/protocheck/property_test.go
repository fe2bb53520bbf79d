package protocheck

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
)

// pair is the first type of a schema, for the checker and for the library.
type pair struct {
	schema     string
	checker    format.Checker
	recordType format.RecordType
	descriptor protoreflect.MessageDescriptor
	types      *dynamicpb.Types
}

func pairOf(t testing.TB, schema string) pair {
	t.Helper()
	linked := link(t, schema)
	files, err := linked.Runtime()
	testutil.Must(t, err)
	file, err := files.FindFileByPath(protofile.RootName)
	testutil.Must(t, err)
	c := Compile(linked.File, linked.DeclaredEntries)
	return pair{schema, c, firstType(t, c), file.Messages().Get(0), dynamicpb.NewTypes(files)}
}

func (p pair) unmarshal(t protoreflect.MessageDescriptor, value []byte) error {
	return proto.UnmarshalOptions{Resolver: p.types}.Unmarshal(value, dynamicpb.NewMessage(t))
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch name := kind.String(); {
	case name == "float", strings.HasSuffix(name, "fixed32"):
		return protowire.Fixed32Type
	case name == "double", strings.HasSuffix(name, "fixed64"):
		return protowire.Fixed64Type
	case name == "string", name == "bytes", name == "message":
		return protowire.BytesType
	case name == "group":
		return protowire.StartGroupType
	}
	return protowire.VarintType
}

func isPackable(f protoreflect.FieldDescriptor) bool {
	return f.IsList() && f.Message() == nil && wireTypeOf(f.Kind()) != protowire.BytesType
}

// differences are all the deliberate ones. The checker refuses these, and Go's library does not.
type differences struct {
	// wrongWireType is a declared field that libraries keep as an unknown one.
	wrongWireType bool
	// unknownInClosedEnum is a number that Java and C++ keep as an unknown field.
	unknownInClosedEnum bool
	// highNumberInGroup is an invalid field number, which the library overlooks in an unknown group.
	highNumberInGroup bool
	// incompleteEntry lacks a required field. The library overlooks that if the map has its key again.
	incompleteEntry bool
	// entryWithoutUTF8 has a string at which Java throws in any syntax.
	entryWithoutUTF8 bool
}

// find takes nil for an unknown type. It stops at malformed data.
func (d *differences) find(p pair, t protoreflect.MessageDescriptor, data []byte) {
	for len(data) > 0 {
		number, wire, size := protowire.ConsumeField(data)
		if size < 0 {
			return
		}
		_, _, tagSize := protowire.ConsumeTag(data)
		contents := data[tagSize:size]
		data = data[size:]
		switch wire {
		case protowire.BytesType:
			contents, _ = protowire.ConsumeBytes(contents)
		case protowire.StartGroupType:
			contents, _ = protowire.ConsumeGroup(number, contents)
		}
		d.highNumberInGroup = d.highNumberInGroup || number > protowire.MaxValidNumber
		switch f := p.field(t, number); {
		case f == nil && wire == protowire.StartGroupType:
			d.find(p, nil, contents)
		case f == nil:
		case wire != wireTypeOf(f.Kind()) && (wire != protowire.BytesType || !isPackable(f)):
			d.wrongWireType = true
		case f.Message() != nil:
			d.find(p, f.Message(), contents)
			if f.IsMap() && f.MapValue().Message() != nil && !d.wrongWireType {
				entry := dynamicpb.NewMessage(f.Message())
				entry.Mutable(f.MapValue())
				d.incompleteEntry = d.incompleteEntry || proto.UnmarshalOptions{Resolver: p.types, Merge: true}.Unmarshal(contents, entry) != nil
			}
		case t.IsMapEntry() && f.Kind() == protoreflect.StringKind:
			d.entryWithoutUTF8 = d.entryWithoutUTF8 || !utf8.Valid(contents)
		case f.Enum() != nil && f.Enum().IsClosed():
			for n, size := protowire.ConsumeVarint(contents); size > 0; n, size = protowire.ConsumeVarint(contents) {
				contents = contents[size:]
				d.unknownInClosedEnum = d.unknownInClosedEnum || f.Enum().Values().ByNumber(protoreflect.EnumNumber(n)) == nil
			}
		}
	}
}

func (p pair) field(t protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if t == nil {
		return nil
	}
	if extension, err := p.types.FindExtensionByNumber(t.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return t.Fields().ByNumber(number)
}

// compare fails the test unless both give the same verdict, and returns the checker's.
func (p pair) compare(t *testing.T, value []byte) error {
	t.Helper()
	got := check(p.recordType, string(value))
	var d differences
	d.find(p, p.descriptor, value)
	want := fmt.Errorf("%+v", d)
	if !d.wrongWireType && !d.unknownInClosedEnum && !d.highNumberInGroup {
		want = p.unmarshal(p.descriptor, value) // it panics for some wrong wire types
	}
	switch {
	case (got == nil) == (want == nil):
	case d.incompleteEntry && strings.Contains(fmt.Sprint(got), "it is required"):
	case errors.Is(got, format.ErrTooDeep) && len(value) > maxNesting:
	case strings.Contains(fmt.Sprint(got), "more than five bytes"): // Python throws
	case d.entryWithoutUTF8 && strings.Contains(fmt.Sprint(got), "not UTF-8"):
	default:
		t.Fatalf("%s with %q: the checker says %v, and the library %v", p.schema, value, got, want)
	}
	return got
}

type generator struct {
	*rand.Rand
	// omits makes values that lack some required fields.
	omits bool
}

func pick[T any](g generator, from ...T) T { return from[g.IntN(len(from))] }

// schema has messages whose required fields lead only to later ones, so that each has a finite value.
func (g generator) schema() string {
	const messages = 3
	syntax := pick(g, proto2, proto2, proto3, edition)
	text := syntax + "enum E { A = 0; B = 1; C = -5; D = 300;"
	if syntax == edition {
		text += pick(g, "", "option features.enum_type = CLOSED;")
	}
	text += "}"
	for m := range messages {
		text += fmt.Sprintf("message M%d {", m)
		number := 0
		declare := func(label, kind, options string) string {
			number += pick(g, 1, 1, 1, 7, 2500)
			return fmt.Sprintf("%s %s f%d = %[3]d %s;", label, kind, number, options)
		}
		for range g.IntN(6) {
			other := fmt.Sprint("M", g.IntN(messages))
			scalar := pick(g, "int32", "sint64", "uint64", "bool", "float", "double", "fixed32", "sfixed64", "string", "string", "bytes", "E")
			kind := pick(g, scalar, other)
			later := scalar
			if m+1 < messages {
				later = pick(g, scalar, scalar, fmt.Sprint("M", m+1))
			}
			switch choice := g.IntN(7); {
			case choice == 0:
				text += declare("repeated", kind, "")
			case choice == 1:
				text += declare("", "map<"+pick(g, "string", "int32")+","+kind+">", "")
			case choice == 2:
				text += fmt.Sprintf("oneof o%d {", number) + declare("", kind, "") + declare("", other, "") + "}"
			case choice == 3 && syntax == proto2:
				number++
				text += fmt.Sprintf("%s group G%d = %[2]d { required %s a = 1; optional %s b = 2; }", pick(g, "optional", "repeated"), number, scalar, other)
			case choice == 3 && syntax == edition:
				text += declare(pick(g, "", "repeated"), other, "[features.message_encoding = DELIMITED]")
				text += declare("", "string", "[features.utf8_validation = NONE]")
			case choice <= 5 && syntax == proto2:
				text += declare("required", later, "")
			case choice == 4 && syntax == edition:
				text += declare("", later, "[features.field_presence = LEGACY_REQUIRED]")
			case syntax == edition:
				text += declare("", kind, "")
			default:
				text += declare("optional", kind, "")
			}
		}
		if syntax == proto2 {
			text += fmt.Sprintf("extensions %d; extend M%d { optional M2 x = %[1]d; }", extensionNumber, m)
		}
		text += "}"
	}
	return text
}

const extensionNumber, unknownNumber = 100_000, 100_001

// message writes fields in any order and some of them twice, as a concatenation of messages has them.
func (g generator) message(p pair, t protoreflect.MessageDescriptor, depth int) string {
	var parts []string
	fields := []protoreflect.FieldDescriptor{p.field(t, extensionNumber)}
	for i := range t.Fields().Len() {
		fields = append(fields, t.Fields().Get(i))
	}
	for _, f := range fields {
		if f == nil {
			continue
		}
		count := 0
		if depth > 0 {
			count = g.IntN(3)
		}
		if (f.Cardinality() == protoreflect.Required || t.IsMapEntry()) && (!g.omits || g.IntN(4) > 0) {
			count = max(count, 1)
		}
		for range count {
			parts = append(parts, g.field(p, f, depth-1))
		}
	}
	if g.IntN(8) == 0 {
		parts = append(parts, pick(g, integer(unknownNumber, 1), delimited(unknownNumber, "\xff"), group(unknownNumber, integer(1, 1))))
	}
	g.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	return strings.Join(parts, "")
}

func (g generator) field(p pair, f protoreflect.FieldDescriptor, depth int) string {
	switch {
	case f.Kind() == protoreflect.GroupKind:
		return group(f.Number(), g.message(p, f.Message(), depth))
	case f.Kind() == protoreflect.MessageKind:
		return delimited(f.Number(), g.message(p, f.Message(), depth))
	case wireTypeOf(f.Kind()) == protowire.BytesType:
		return delimited(f.Number(), strings.Repeat("a", g.IntN(pick(g, 4, 4, 20, 140)))+pick(g, "", "", "é", "😀z"))
	case isPackable(f) && g.IntN(2) == 0:
		items := ""
		for range g.IntN(8) {
			items += g.number(f)
		}
		return delimited(f.Number(), items)
	}
	return tag(f.Number(), wireTypeOf(f.Kind())) + g.number(f)
}

func (g generator) number(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Enum() != nil:
		return varint(uint64(f.Enum().Values().Get(g.IntN(4)).Number()))
	case wireTypeOf(f.Kind()) == protowire.Fixed32Type:
		return string(protowire.AppendFixed32(nil, g.Uint32()))
	case wireTypeOf(f.Kind()) == protowire.Fixed64Type:
		return string(protowire.AppendFixed64(nil, g.Uint64()))
	}
	return varint(pick(g, 0, 1, math.MaxUint64, g.Uint64()>>g.IntN(64)))
}

func TestVerdictsAreTheLibrarys(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	random := testutil.Rand(t)
	passed, refused := 0, 0
	for range testutil.Size(300, 20_000) {
		g := generator{Rand: random}
		p := pairOf(t, g.schema())
		for range 5 {
			value := []byte(g.message(p, p.descriptor, 1+g.IntN(3)))
			if err := p.compare(t, value); err != nil {
				t.Fatalf("%s refuses its value %q: %v", p.schema, value, err)
			}
			for i := range 12 {
				other := testutil.Mutated(random, value)
				if i%3 == 0 {
					other = []byte(generator{random, true}.message(p, p.descriptor, 1+g.IntN(3)))
				}
				if p.compare(t, other) == nil {
					passed++
				} else {
					refused++
				}
			}
		}
	}
	if t.Logf("%d mutations pass, and %d do not", passed, refused); min(passed, refused) < (passed+refused)/20 {
		t.Error("one verdict is too rare")
	}
}

func FuzzProtobufCheck(f *testing.F) {
	g := generator{Rand: rand.New(rand.NewPCG(1, 2))}
	pairs := []pair{pairOf(f, withRequired)}
	for range 31 {
		pairs = append(pairs, pairOf(f, g.schema()))
	}
	for i, p := range pairs {
		f.Add(uint8(i), []byte("\x00"+g.message(p, p.descriptor, 2)))
	}
	f.Fuzz(func(t *testing.T, schema uint8, payload []byte) {
		p := pairs[int(schema)%len(pairs)]
		recordType, value, err := p.checker.Select(payload)
		if err != nil {
			return
		}
		used, verdict := recordType.Check(value, format.CheckSteps(len(value)))
		if _, err := recordType.Check(value, used/2); fmt.Sprint(err) != fmt.Sprint(verdict) && !errors.Is(err, format.ErrOutOfSteps) {
			t.Fatalf("fewer steps turn %v into %v", verdict, err)
		}
		if recordType == p.recordType && !errors.Is(verdict, format.ErrOutOfSteps) {
			_ = p.compare(t, value)
		}
	})
}
