package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"kaas/internal/base/limits"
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

type avroKind uint8

const (
	avroNull avroKind = iota
	avroBoolean
	avroInt
	avroLong
	avroFloat
	avroDouble
	avroBytes
	avroString
	avroFixed
	avroEnum
	avroRecord
	avroArray
	avroMap
	avroUnion
)

var avroKindNames = [...]string{"null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"fixed", "enum", "record", "array", "map", "union"}

func (k avroKind) isFloat() bool { return k == avroFloat || k == avroDouble }

// bits is the width of a number.
func (k avroKind) bits() int {
	if k == avroInt || k == avroFloat {
		return 32
	}
	return 64
}

var avroPrimitives = map[string]*avroType{
	"null": {kind: avroNull}, "boolean": {kind: avroBoolean}, "int": {kind: avroInt}, "long": {kind: avroLong},
	"float": {kind: avroFloat}, "double": {kind: avroDouble}, "bytes": {kind: avroBytes}, "string": {kind: avroString},
}

// avroType is a parsed schema. Recursive types form cycles.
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
	namespace, name string
	// positions has the index of each field.
	positions map[string]int
	// defaults has the JSON of each field's default, or nil.
	defaults [][]byte
}

// label names the type in a union's wrapper.
func (t *avroType) label() string {
	switch {
	case t.named == nil:
		return avroKindNames[t.kind]
	case t.named.namespace == "":
		return t.named.name
	}
	return t.named.namespace + "." + t.named.name
}

// hasLabel compares without building the label.
func (t *avroType) hasLabel(label string) bool {
	if t.named == nil {
		return label == t.label()
	}
	return strings.HasSuffix(label, t.named.name) && len(label) <= limits.SchemaNameBytes+1 &&
		qualify(label, "") == [2]string{t.named.namespace, t.named.name}
}

// avroNames has the named types by namespace and name. Joining the two would copy a long namespace for each name.
type avroNames map[[2]string]*avroType

func compileAvro(b *bundle) (codec, error) {
	names := avroNames{}
	for _, r := range b.references {
		if _, err := names.parseText(r.text); err != nil {
			return nil, fmt.Errorf("%.200s: %w", r.name, err)
		}
	}
	layout, err := names.parseText(b.root.Schema)
	return avroCodec{b.ceilings, layout, b.sizeBytes}, err
}

func (n avroNames) parseText(text string) (*avroType, error) {
	var tree any // encoding/json limits the depth
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber() // a float64 would round a default
	if err := decoder.Decode(&tree); err != nil {
		return nil, err
	}
	return n.parse(tree, "")
}

func (n avroNames) parse(tree any, namespace string) (t *avroType, err error) {
	switch tree := tree.(type) {
	case string:
		for _, t := range [...]*avroType{avroPrimitives[tree], n[qualify(tree, namespace)], n[qualify(tree, "")]} {
			if t != nil {
				return t, nil
			}
		}
		return nil, fmt.Errorf("the type %.200q is not defined", tree)
	case []any:
		t = &avroType{kind: avroUnion}
		return t, n.parseParts(t, namespace, tree...)
	case map[string]any:
		switch tree["type"] {
		case "array":
			t = &avroType{kind: avroArray}
			return t, n.parseParts(t, namespace, tree["items"])
		case "map":
			t = &avroType{kind: avroMap}
			return t, n.parseParts(t, namespace, tree["values"])
		case "record", "error", "enum", "fixed":
			return n.define(tree, namespace)
		}
		t, err = n.parse(tree["type"], namespace)
		if err != nil || t.named != nil { // only its definition gives a named type a meaning
			return t, err
		}
		if logical := logicalOf(t, tree); logical != nil {
			return &avroType{kind: t.kind, logical: logical}, nil
		}
		return t, nil
	}
	return nil, errors.New("a type is missing, or is not a name, a list or an object")
}

func (n avroNames) parseParts(t *avroType, namespace string, parts ...any) error {
	for _, part := range parts {
		parsed, err := n.parse(part, namespace)
		if err != nil {
			return err
		}
		t.parts = append(t.parts, parsed)
	}
	return nil
}

func (n avroNames) define(tree map[string]any, namespace string) (*avroType, error) {
	if own, ok := tree["namespace"].(string); ok {
		namespace = own
	}
	name, _ := tree["name"].(string)
	full, t := qualify(name, namespace), new(avroType)
	if name == "" || len(full[0])+len(full[1]) > limits.SchemaNameBytes {
		return nil, fmt.Errorf("a type's name is missing or has more than %d bytes", limits.SchemaNameBytes)
	}
	t.named = &avroNamed{namespace: full[0], name: full[1]}
	n[full] = t // before its fields, which may refer to it
	var valid bool
	var members []any
	switch tree["type"] {
	case "fixed":
		size, ok := integerAttribute(tree, "size")
		t.kind, t.sizeBytes = avroFixed, size
		valid = ok && t.sizeBytes >= 0
	case "enum":
		t.kind = avroEnum
		members, valid = tree["symbols"].([]any)
	default:
		t.kind = avroRecord
		members, valid = tree["fields"].([]any)
	}
	for _, member := range members {
		if t.kind == avroRecord {
			field, _ := member.(map[string]any)
			if err := n.parseParts(t, full[0], field["type"]); err != nil {
				return nil, err
			}
			if err := t.named.addField(field); err != nil {
				return nil, err
			}
			member = field["name"]
		}
		text, ok := member.(string)
		t.names, valid = append(t.names, text), valid && ok
	}
	if !valid {
		return nil, fmt.Errorf("the size, symbols or fields of %.200q are not valid", name)
	}
	t.logical = logicalOf(t, tree)
	return t, nil
}

func (n *avroNamed) addField(field map[string]any) (err error) {
	name, _ := field["name"].(string)
	if _, taken := n.positions[name]; taken {
		return fmt.Errorf("%.200q has the field %.200q twice", n.name, name)
	}
	if n.positions == nil {
		n.positions = map[string]int{}
	}
	n.positions[name] = len(n.defaults)
	var text []byte
	if value, ok := field["default"]; ok {
		text, err = json.Marshal(value)
	}
	n.defaults = append(n.defaults, text)
	return err
}

func qualify(name, namespace string) [2]string {
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return [2]string{name[:dot], name[dot+1:]}
	}
	return [2]string{namespace, name}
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
	appendPayload := func(dst, text []byte) ([]byte, error) {
		v, err := parseJSON(text)
		if err != nil {
			return nil, err
		}
		w := avroWriter{budget: budget(decodedLargeBytes + decodedBytesPerByte*len(text))}
		payload, _, err := w.value(nil, c.layout, v, 0)
		if err != nil {
			return nil, err
		}
		if c.isBytes() {
			payload = (&avroReader{rest: payload}).bytes(c.layout)
		}
		return append(dst, payload...), nil
	}
	return &Encoder{appendPayload: appendPayload}, nil
}

func (c avroCodec) memoryBytes() int {
	const perTextByte = 40 // at worst, the three bytes "[]," become an avroType
	return perTextByte * c.textBytes
}
