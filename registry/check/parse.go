package check

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/internal/text"
	"kaas/registry/format"
	"kaas/registry/format/avro"
	"kaas/registry/format/jsonschema"
	"kaas/registry/format/protobuf"
)

// ErrTooLarge is wrapped by the error for a schema that exceeds the limit of bytes or references.
var ErrTooLarge = errors.New("the schema is too large")

// Parse contains panics, and applies the limits that all formats share. The empty type is Avro.
func Parse(t format.Type, in format.Input) (format.Schema, error) {
	parse, err := parserOf(t)
	if err != nil {
		return nil, err
	}
	if in, err = cleaned(in); err != nil {
		return nil, err
	}
	var schema format.Schema
	err = contain.Request.Run(nil, func() (err error) {
		contain.Point("parse schema", in.Text)
		if schema, err = parse(in); err != nil || !in.New {
			return err
		}
		// What is stored can be longer than what was sent, and must be accepted when it is read.
		return checkSize(max(len(schema.Text()), len(schema.Normalized())), in.References)
	}, "format", t)
	if err != nil {
		return nil, withTypeAdvice(err, t, in.Text)
	}
	return schema, nil
}

// ParseImports returns a value for Input.Imports. It returns nil if the format cannot share these
// references, or if they have a fault, which Parse then reports.
func ParseImports(t format.Type, references []format.Reference) (imports format.Imports) {
	// The library for JSON Schema compiles a reference only as a part of one schema.
	parse := map[format.Type]func([]format.Reference) (format.Imports, error){
		format.Avro: avro.ParseImports, format.Protobuf: protobuf.ParseImports,
	}[t]
	references, err := cleanedReferences(references)
	if err != nil || parse == nil {
		return nil
	}
	err = contain.Request.Run(nil, func() (err error) {
		imports, err = parse(references)
		return err
	}, "format", t)
	if err != nil {
		return nil
	}
	return imports
}

// withTypeAdvice is for a Protobuf schema whose type was left out.
func withTypeAdvice(err error, t format.Type, text string) error {
	if cmp.Or(t, format.Avro) == format.Avro && !strings.ContainsAny(strings.TrimSpace(text)[:1], `{["`) {
		return fmt.Errorf("%w; it was read as %s, so set its type if it has another", err, format.Avro)
	}
	return err
}

func parserOf(t format.Type) (func(format.Input) (format.Schema, error), error) {
	switch t {
	case format.Avro, "":
		return avro.Parse, nil
	case format.Protobuf:
		return protobuf.Parse, nil
	case format.JSON:
		return jsonschema.Parse, nil
	}
	return nil, fmt.Errorf("%.60q is not a schema type; use %s, %s or %s", t, format.Avro, format.Protobuf, format.JSON)
}

// cleaned returns the input without byte-order marks. It leaves the caller's references alone.
func cleaned(in format.Input) (_ format.Input, err error) {
	if err := checkSize(len(text.TrimMark(in.Text)), in.References); err != nil {
		return in, err
	}
	if in.Text, err = cleanedText(in.Text); err != nil {
		return in, fmt.Errorf("the schema %w", err)
	}
	in.References, err = cleanedReferences(in.References)
	return in, err
}

func cleanedReferences(references []format.Reference) (_ []format.Reference, err error) {
	references = slices.Clone(references)
	for i, reference := range references {
		if references[i].Text, err = cleanedText(reference.Text); err != nil {
			return nil, fmt.Errorf("the reference %.200q %w", reference.Name, err)
		}
	}
	return references, nil
}

func cleanedText(content string) (string, error) {
	content = text.TrimMark(content)
	switch {
	case !utf8.ValidString(content):
		return "", errors.New("is not UTF-8; save the file with that encoding")
	case strings.TrimSpace(content) == "":
		return "", errors.New("is empty")
	}
	return content, nil
}

func checkSize(sizeBytes int, references []format.Reference) error {
	if len(references) > limits.RegistryReferences {
		return fmt.Errorf("%w: it needs %d other schemas, and the limit is %d",
			ErrTooLarge, len(references), limits.RegistryReferences)
	}
	for _, reference := range references {
		sizeBytes += len(reference.Text)
	}
	if sizeBytes > limits.RegistrySchemaBytes {
		return fmt.Errorf("%w: with its references it has %d bytes, and the limit is %d",
			ErrTooLarge, sizeBytes, limits.RegistrySchemaBytes)
	}
	return nil
}
