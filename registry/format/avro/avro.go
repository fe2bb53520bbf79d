// Package avro is the Avro format of the schema registry. It prints schemas and judges their
// compatibility as Apache Avro's Java library does, because most producers use that library.
package avro

import (
	"errors"
	"fmt"

	"kaas/registry/format"
	"kaas/registry/format/avroschema"
)

type schema struct {
	root             *avroschema.Type
	text, normalized string
	// source is the Source of the types that the schema's own text defines.
	source int
	// imported has the names that the references define.
	imported  map[avroschema.Name]bool
	heapBytes int64
}

// imports is a parser that has read the references.
type imports struct {
	parser    avroschema.Parser
	names     map[avroschema.Name]bool
	textBytes int64
}

func (i *imports) Bytes() int64      { return i.textBytes + i.parser.HeapBytes() }
func (i *imports) AreRetained() bool { return true }

// ParseImports reads references for Input.Imports.
func ParseImports(references []format.Reference) (format.Imports, error) {
	i := &imports{}
	for _, reference := range references {
		if _, err := i.parser.Parse(reference.Text); err != nil {
			return nil, fmt.Errorf("the reference %.200q: %w", reference.Name, marked(err))
		}
		i.textBytes += int64(len(reference.Text))
	}
	i.names = i.parser.Names()
	return i, nil
}

// Parse reads a schema. The names of the references do not matter: the schema can use every type
// that one of them defines.
func Parse(in format.Input) (_ format.Schema, err error) {
	s := &schema{source: len(in.References), heapBytes: int64(len(in.Text))}
	if in.Imports == nil {
		if in.Imports, err = ParseImports(in.References); err != nil {
			return nil, err
		}
		s.heapBytes += in.Imports.Bytes()
	}
	references := in.Imports.(*imports)
	s.imported = references.names
	parser := references.parser.Clone()
	parser.AnyNames = in.AnyNames
	parse := parser.Parse
	if in.New {
		parse = parser.ParseStrict
	}
	if s.root, err = parse(in.Text); err != nil {
		return nil, marked(err)
	}
	if err := s.printForms(); err != nil {
		return nil, err
	}
	s.heapBytes += parser.HeapBytes() - references.parser.HeapBytes()
	return s, nil
}

// marked makes the parser's errors for limits known to the registry.
func marked(err error) error {
	if errors.Is(err, avroschema.ErrLimit) {
		return fmt.Errorf("%w: %w", format.ErrTooComplex, err)
	}
	return err
}

func (s *schema) printForms() (err error) {
	if s.text, err = s.print(style{}); err != nil {
		return err
	}
	s.normalized, err = s.print(style{sorted: true, normal: true})
	s.heapBytes += int64(len(s.text) + len(s.normalized))
	return err
}

func (s *schema) Text() string       { return s.text }
func (s *schema) Normalized() string { return s.normalized }

func (s *schema) sorted() string {
	text, _ := s.print(style{sorted: true}) // it is as deep as Text
	return text
}

func (s *schema) AsSenderCounts(format.Sender) string { return s.Text() }
func (s *schema) Identity() string                    { return s.text }
func (s *schema) Bytes() int64                        { return s.heapBytes }

// Variants has no other print, because the text is what Java prints.
func (s *schema) Variants() format.Variants {
	return format.Variants{Sorted: s.sorted, Values: s.values}
}

func (s *schema) values() (string, error) { return s.print(style{forValues: true, resolved: true}) }

// LookupKey has the referenced types inside, because generated classes send that form.
func (s *schema) LookupKey() string {
	key, err := s.print(style{sorted: true, normal: true, forLookup: true, resolved: true})
	if err != nil {
		// That form is too deep to be sent. This one is at most as deep as the text.
		key, _ = s.print(style{sorted: true, normal: true, forLookup: true})
	}
	return key
}

func (s *schema) Fields() (names []string) {
	if s.root.Kind == avroschema.Record {
		for _, field := range s.root.Fields {
			names = append(names, field.Name)
		}
	}
	return names
}

// Formatted knows "resolved", which defines each referenced type where it is first used.
func (s *schema) Formatted(name string) (string, error) {
	if name != "resolved" {
		return s.text, nil
	}
	return s.print(style{resolved: true})
}
