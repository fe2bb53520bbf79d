package serde

import (
	"bytes"
	"encoding/json"
	"fmt"

	"kaas/internal/jsontree"
	"kaas/registry/format"
	"kaas/registry/format/jsoncheck"
)

// extraCheckSteps are a few seconds. The user's own input may take longer than a broker allows.
const extraCheckSteps = 100_000_000

// jsonCodec needs the schema only to validate what is produced.
type jsonCodec struct{ *bundle }

func (jsonCodec) decode(payload []byte) (Decoded, error) {
	var compact bytes.Buffer
	err := json.Compact(&compact, payload)
	return Decoded{Format: "json", JSON: compact.Bytes()}, err
}

func (c jsonCodec) memoryBytes() int { return c.sizeBytes }

func (c jsonCodec) encoder(string) (*Encoder, error) {
	schema, err := jsoncheck.CompileTrusted(c.root.Schema, c.references)
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %w", err)
	}
	writeText := func(dst, text []byte) ([]byte, error) {
		_, err := schema.Check(text, format.CheckSteps(len(text))+extraCheckSteps)
		if err != nil && !json.Valid(text) {
			_, err = jsontree.Parse(text) // it quotes a wrong character, which the checker does not
		}
		if err != nil {
			return nil, err
		}
		return append(dst, bytes.TrimSpace(text)...), nil
	}
	return &Encoder{writeText: writeText}, nil
}
