package schema

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/avro"

	"kaas/internal/base/limits"
)

// avroCodec writes unions without their wrapper, as a filter wants them, and reads both forms.
type avroCodec struct {
	schema *avro.Schema
	// isBytes is set for the schema "bytes", whose payload Confluent's serializer writes without a length.
	isBytes bool
}

func compileAvro(b *bundle) (codec, error) {
	var cache avro.SchemaCache
	for _, r := range b.references {
		if _, err := cache.Parse(r.text); err != nil {
			return nil, fmt.Errorf("%s: %w", r.name, err)
		}
	}
	parsed, err := cache.Parse(b.root.Schema)
	if err != nil {
		return nil, err
	}
	root := parsed.Root()
	if _, bounded := (avroWeights{}).of(root); !bounded {
		return nil, errors.New("it has too many values that take no bytes")
	}
	return avroCodec{parsed, root.Type == "bytes"}, nil
}

func (c avroCodec) decode(payload []byte) (Decoded, error) {
	var value any = payload
	if !c.isBytes {
		value = nil
		if rest, err := c.schema.Decode(payload, &value); err != nil {
			return Decoded{}, err
		} else if len(rest) > 0 {
			return Decoded{}, fmt.Errorf("%d bytes follow the Avro value", len(rest))
		}
	}
	text, err := c.schema.EncodeJSON(value)
	return Decoded{Format: "avro", JSON: text}, err
}

func (c avroCodec) encoder(string) (func(dst, json []byte) ([]byte, error), error) {
	return func(dst, json []byte) ([]byte, error) {
		var value any
		if err := c.schema.DecodeJSON(json, &value, avro.TaggedUnions()); err != nil {
			return nil, err
		}
		if raw, ok := value.([]byte); ok && c.isBytes {
			return append(dst, raw...), nil
		}
		return c.schema.AppendEncode(dst, value)
	}, nil
}

// avroWeights has, for each named type, by how many values it exceeds what its fewest bytes allow.
type avroWeights map[string]int

// of returns a node's excess, and false if that of a part is too large. The parts of a list may be
// repeated, so they may have almost none.
func (w avroWeights) of(n *avro.SchemaNode) (excess int, bounded bool) {
	const ofOneByte = 1 - limits.DecodedValuesPerByte
	switch n.Type {
	case "null":
		return 1, true
	case "record", "error":
		return w.ofRecord(n)
	case "fixed":
		return w.define(n, 1-min(n.Size, 1)*limits.DecodedValuesPerByte), true
	case "array", "map":
		item := n.Items
		if item == nil {
			item = n.Values
		}
		excess, bounded = w.of(item)
		return ofOneByte, bounded && excess <= limits.DecodedValuesPerByte
	}
	excess, bounded = 0, true
	for i := range n.Branches {
		branch, ok := w.of(&n.Branches[i])
		excess, bounded = max(excess, branch), bounded && ok
	}
	if named, known := w[shortName(n.Type)]; known {
		return named, true
	}
	return excess + ofOneByte, bounded
}

func (w avroWeights) ofRecord(n *avro.SchemaNode) (excess int, bounded bool) {
	excess = 1
	for i := range n.Fields {
		field, ok := w.of(&n.Fields[i].Type)
		if excess = max(excess+field, -limits.DecodedFreeValues); !ok || excess > limits.DecodedFreeValues {
			return 0, false
		}
	}
	return w.define(n, excess), true
}

// define notes a named type. Those of one name in several namespaces count as the largest.
func (w avroWeights) define(n *avro.SchemaNode, excess int) int {
	if other, known := w[shortName(n.Name)]; !known || other < excess {
		w[shortName(n.Name)] = excess
	}
	return excess
}

func shortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }
