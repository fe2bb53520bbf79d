package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/avro"

	"kaas/internal/base/limits"
)

// avroCodec writes unions without their wrapper, as a filter wants them, and reads both forms.
//
// Only encoding uses the library. Its decoder cannot be given a budget, and its parser copies each
// named type once for every type and reference around it.
type avroCodec struct {
	*bundle
	layout *avroType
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

var avroPrimitives = map[string]*avroType{
	"null": {kind: avroNull}, "boolean": {kind: avroBoolean}, "int": {kind: avroInt}, "long": {kind: avroLong},
	"float": {kind: avroFloat}, "double": {kind: avroDouble}, "bytes": {kind: avroBytes}, "string": {kind: avroString},
}

// avroType is what decoding needs of a schema. Recursive types form cycles.
type avroType struct {
	kind      avroKind
	sizeBytes int
	// names are a record's fields or an enum's symbols.
	names []string
	// parts are the types of a record's fields, a union's branches, or the one of an array's or map's items.
	parts []*avroType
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
	return avroCodec{b, layout}, err
}

func (n avroNames) parseText(text string) (*avroType, error) {
	var tree any // encoding/json limits the depth
	if err := json.Unmarshal([]byte(text), &tree); err != nil {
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
		return n.parse(tree["type"], namespace)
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
	n[full] = t // before its fields, which may refer to it
	var valid bool
	var members []any
	switch tree["type"] {
	case "fixed":
		size, ok := tree["size"].(float64)
		t.kind, t.sizeBytes = avroFixed, int(size)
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
			member = field["name"]
		}
		text, ok := member.(string)
		t.names, valid = append(t.names, text), valid && ok
	}
	if !valid {
		return nil, fmt.Errorf("the size, symbols or fields of %.200q are not valid", name)
	}
	return t, nil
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
		return Decoded{Format: "avro", JSON: appendAvroBytes(nil, payload)}, nil
	}
	r := avroReader{rest: payload, budget: budgetFor(payload), json: make([]byte, 0, 2*len(payload))}
	if r.value(c.layout, 0); r.err == nil && len(r.rest) > 0 {
		r.err = fmt.Errorf("%d bytes follow the Avro value", len(r.rest))
	}
	return Decoded{Format: "avro", JSON: r.json}, r.err
}

func (c avroCodec) encoder(string) (func(dst, json []byte) ([]byte, error), error) {
	var cache avro.SchemaCache
	for _, r := range c.references {
		if _, err := cache.Parse(r.text); err != nil {
			return nil, fmt.Errorf("the schema cannot be used: %.200s: %w", r.name, err)
		}
	}
	parsed, err := cache.Parse(c.root.Schema)
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %w", err)
	}
	return func(dst, json []byte) ([]byte, error) {
		var value any
		if err := parsed.DecodeJSON(json, &value, avro.TaggedUnions()); err != nil {
			return nil, err
		}
		if raw, ok := value.([]byte); ok && c.isBytes() {
			return append(dst, raw...), nil
		}
		return parsed.AppendEncode(dst, value)
	}, nil
}

func (c avroCodec) memoryBytes() int {
	const perTextByte = 32 // at worst, the three bytes "[]," become an avroType
	return perTextByte * c.sizeBytes
}
