package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

// jsonCodec needs the schema only to validate what is produced.
type jsonCodec struct{ *bundle }

func (jsonCodec) decode(payload []byte) (Decoded, error) {
	var compact bytes.Buffer
	err := json.Compact(&compact, payload)
	return Decoded{Format: "json", JSON: compact.Bytes()}, err
}

func (c jsonCodec) memoryBytes() int { return c.sizeBytes }

func (c jsonCodec) encoder(string) (func(dst, json []byte) ([]byte, error), error) {
	var root jsonschema.Schema
	if err := json.Unmarshal([]byte(c.root.Schema), &root); err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %w", err)
	}
	if root.Schema == "" { // the registry's default differs from the library's
		root.Schema = "http://json-schema.org/draft-07/schema#"
	}
	resolved, err := root.Resolve(&jsonschema.ResolveOptions{BaseURI: "registry://schemas/", Loader: c.load})
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %w", err)
	}
	return func(dst, text []byte) ([]byte, error) {
		var value any
		if err := json.Unmarshal(text, &value); err != nil {
			return nil, err
		}
		return append(dst, bytes.TrimSpace(text)...), resolved.Validate(value)
	}, nil
}

// load takes a schema from the references, and never from its URI.
func (c jsonCodec) load(uri *url.URL) (*jsonschema.Schema, error) {
	for _, r := range c.references {
		if uri.String() == r.name || strings.HasSuffix(uri.String(), "/"+strings.TrimLeft(r.name, "./")) {
			loaded := new(jsonschema.Schema)
			return loaded, json.Unmarshal([]byte(r.text), loaded)
		}
	}
	return nil, fmt.Errorf("%s is not among its references", uri)
}
