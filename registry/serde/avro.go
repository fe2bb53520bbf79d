package serde

import (
	"fmt"
	"strings"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/avrocheck"
	"kaas/registry/format/avroschema"
)

// avroCodec reads and writes with one parsed schema, so that both directions agree on unions and
// logical types.
//
// The library is only the tests' second opinion. Its decoder cannot be given a budget, and its JSON
// reader drops unknown fields and takes a decimal in quotes for bytes.
type avroCodec struct {
	ceilings
	layout    *avroType
	textBytes int
}

type avroKind avroschema.Kind

const (
	avroNull    = avroKind(avroschema.Null)
	avroBoolean = avroKind(avroschema.Boolean)
	avroInt     = avroKind(avroschema.Int)
	avroLong    = avroKind(avroschema.Long)
	avroFloat   = avroKind(avroschema.Float)
	avroDouble  = avroKind(avroschema.Double)
	avroBytes   = avroKind(avroschema.Bytes)
	avroString  = avroKind(avroschema.String)
	avroFixed   = avroKind(avroschema.Fixed)
	avroEnum    = avroKind(avroschema.Enum)
	avroRecord  = avroKind(avroschema.Record)
	avroArray   = avroKind(avroschema.Array)
	avroMap     = avroKind(avroschema.Map)
	avroUnion   = avroKind(avroschema.Union)
)

func (k avroKind) isFloat() bool { return k == avroFloat || k == avroDouble }

// bits is the width of a number.
func (k avroKind) bits() int {
	if k == avroInt || k == avroFloat {
		return 32
	}
	return 64
}

// avroType is the part of a parsed schema that reading and writing need. Recursive types form cycles.
type avroType struct {
	kind      avroKind
	sizeBytes int
	// names are a record's fields or an enum's symbols.
	names []string
	// parts are the types of a record's fields, a union's branches, or the one of an array's or map's items.
	parts []*avroType
	// logical and named may be nil.
	logical avroLogical
	named   *avroNamed
}

// avroNamed is what only a record, an enum or a fixed type has.
type avroNamed struct {
	name avroschema.Name
	// positions has the index of each field.
	positions map[string]int
	// defaults has the JSON of each field's default, or nil.
	defaults [][]byte
}

// label names the type in a union's wrapper.
func (t *avroType) label() string {
	if t.named == nil {
		return avroschema.Kind(t.kind).String()
	}
	return t.named.name.String()
}

// hasLabel compares without building the label.
func (t *avroType) hasLabel(label string) bool {
	if t.named == nil {
		return label == t.label()
	}
	return strings.HasSuffix(label, t.named.name.Simple) && len(label) <= limits.SchemaNameBytes+1 &&
		avroschema.Qualify(label, "") == t.named.name
}

func parseAvro(b *bundle) (*avroschema.Type, error) {
	var parser avroschema.Parser
	for _, r := range b.references {
		if _, err := parser.Parse(r.Text); err != nil {
			return nil, fmt.Errorf("%.200s: %w", r.Name, err)
		}
	}
	return parser.Parse(b.root.Schema)
}

func compileAvroChecker(b *bundle) (format.Checker, error) {
	parsed, err := parseAvro(b)
	if err != nil {
		return nil, err
	}
	return avrocheck.Compile(parsed), nil
}

func compileAvro(b *bundle) (codec, error) {
	parsed, err := parseAvro(b)
	if err != nil {
		return nil, err
	}
	return avroCodec{b.ceilings, avroLayouts{}.of(parsed), b.sizeBytes}, nil
}

// avroLayouts has the types that have been converted.
type avroLayouts map[*avroschema.Type]*avroType

func (l avroLayouts) of(parsed *avroschema.Type) *avroType {
	if t, ok := l[parsed]; ok {
		return t
	}
	t := &avroType{kind: avroKind(parsed.Kind), logical: logicalOf(parsed)}
	l[parsed] = t // before its fields, which may refer to it
	for _, part := range parsed.Parts {
		t.parts = append(t.parts, l.of(part))
	}
	if parsed.Named == nil {
		return t
	}
	t.sizeBytes, t.names = parsed.SizeBytes, parsed.Symbols
	t.named = &avroNamed{name: parsed.Name}
	if t.kind == avroRecord {
		t.named.positions = parsed.Positions
	}
	for _, field := range parsed.Fields {
		var text []byte
		if field.Default != nil {
			text = field.Default.Append(nil, avroschema.JavaStyle)
		}
		t.names = append(t.names, field.Name)
		t.parts = append(t.parts, l.of(field.Type))
		t.named.defaults = append(t.named.defaults, text)
	}
	return t
}

// isBytes is true for the schema "bytes", whose payload Confluent's serializer writes without a length.
func (c avroCodec) isBytes() bool { return c.layout.kind == avroBytes }

func (c avroCodec) decode(payload []byte) (Decoded, error) {
	if c.isBytes() {
		payload = appendSized(nil, payload)
	}
	r := newAvroReader(payload, c.budgetFor(payload))
	if r.value(c.layout, 0); r.err == nil && len(r.rest) > 0 {
		r.err = fmt.Errorf("%d bytes follow the Avro value", len(r.rest))
	}
	tree := func() any {
		again := newAvroReader(payload, c.budgetFor(payload))
		again.buildsTree = true
		return again.value(c.layout, 0)
	}
	return Decoded{Format: "avro", Hidden: func() error { return r.hidden },
		JSON: r.json, Tree: tree}, r.err
}

func (c avroCodec) encoder(string) (*Encoder, error) {
	defaults := map[avroField]*jsontree.Value{}
	var w avroWriter
	write := func(dst, text []byte, v *jsontree.Value) ([]byte, error) {
		w = avroWriter{budget: budget(decodedLargeBytes + decodedBytesPerByte*len(text)), defaults: defaults}
		start := len(dst)
		dst, _, err := w.value(dst, c.layout, v, 0)
		if err == nil && c.isBytes() {
			dst = append(dst[:start], (&avroReader{rest: dst[start:]}).bytes(c.layout)...)
		}
		return dst, err
	}
	return &Encoder{write: write}, nil
}

func (c avroCodec) memoryBytes() int {
	const perTextByte = 40 // at worst, the three bytes "[]," become an avroType
	return perTextByte * c.textBytes
}
