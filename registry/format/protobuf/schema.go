// Package protobuf is the Protobuf format of the schema registry.
//
// A schema arrives as .proto text or as a FileDescriptorProto in base64. A descriptor is printed as
// text, and only text is compiled, so both forms of a schema give the same result. The identity of a
// schema is its linked descriptor, printed in a fixed form.
package protobuf

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
	"kaas/registry/format/protocheck"
)

type schema struct {
	text, identity, normalized, lookupKey string
	variants                              format.Variants
	// descriptor is the FileDescriptorProto that clients load.
	descriptor []byte
	model      *model
	checker    format.Checker
	positionForms
}

// Parse reads .proto text, or a FileDescriptorProto in base64. Each reference may have either form.
func Parse(in format.Input) (format.Schema, error) {
	s, err := parse(in)
	if err != nil {
		return nil, shorten(err)
	}
	return s, nil
}

// ParseImports reads references for Input.Imports.
func ParseImports(references []format.Reference) (format.Imports, error) {
	in, err := asText(format.Input{References: references})
	if err != nil {
		return nil, err
	}
	imports, err := protofile.CompileImports(in.References)
	if err != nil {
		return nil, err
	}
	return imports, nil
}

// shorten cuts an error that quotes a long part of the schema.
func shorten(err error) error {
	const maxErrorBytes = 1000
	if len(err.Error()) <= maxErrorBytes {
		return err
	}
	return fmt.Errorf("%.*s…", maxErrorBytes, err.Error())
}

func parse(in format.Input) (*schema, error) {
	sent := in.Text
	in, err := asText(in)
	if err != nil {
		return nil, err
	}
	compiled, err := protofile.Compile(in)
	if err != nil {
		return nil, err
	}
	declared, unresolved, err := interpretOptions(compiled)
	if err != nil {
		return nil, err
	}
	file := compiled.File.FileDescriptorProto()
	if in.New && !unresolved {
		// Only an unknown option explains why a schema without the import compiles for its author.
		for _, name := range compiled.Missing {
			if slices.Contains(file.Dependency, name) {
				return nil, fmt.Errorf("its import %.200q is not among its references; "+
					"add a reference of that name, or remove the import", name)
			}
		}
	}
	s := &schema{text: in.Text, model: newModel(compiled.File)}
	s.checker = protocheck.Compile(compiled.File, compiled.DeclaredEntries)
	s.declaredEntries, s.wasDescriptor = compiled.DeclaredEntries, in.Text != sent
	if s.identity, err = printFile(file, declared, s.declares); err != nil {
		return nil, err
	}
	if err := s.printNumberings(file, declared); err != nil {
		return nil, err
	}
	if err := s.computeKeys(file, declared); err != nil {
		return nil, err
	}
	s.noteJavaFlaws(compiled)
	if s.wasDescriptor {
		if s.variants.Reduced, err = reduce(sent); err != nil {
			return nil, err
		}
	}
	if s.descriptor, err = serialize(file, compiled.Missing); err != nil {
		return nil, err
	}
	normalize(file)
	if s.normalized, err = printFile(file, declared, s.declares); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *schema) Text() string       { return s.text }
func (s *schema) Normalized() string { return s.normalized }
func (s *schema) Identity() string   { return s.identity }
func (s *schema) LookupKey() string  { return s.lookupKey }

func (s *schema) Variants() format.Variants { return s.variants }

func (s *schema) Bytes() int64 {
	const keyBytes = 320
	texts := len(s.text) + len(s.identity) + len(s.normalized) + keyBytes
	texts += len(s.variants.Reduced) + len(s.variants.Respelled)
	return int64(texts+len(s.descriptor)+s.model.sizeBytes+s.positionForms.sizeBytes()) + s.checker.Bytes()
}

func (s *schema) Fields() (names []string) {
	for _, m := range s.model.declared {
		if strings.Contains(m.name, ".") {
			continue // it is nested
		}
		for _, f := range m.fields {
			names = append(names, f.name)
		}
	}
	return names
}

func (s *schema) Formatted(name string) (string, error) {
	switch strings.ToLower(name) {
	case "serialized":
		return base64.StdEncoding.EncodeToString(s.descriptor), nil
	case "ignore_extensions":
		return s.withoutExtensions()
	}
	return s.text, nil
}

// serialize leaves out what would keep a client from loading the descriptor: options that no file
// declares, and imports that it cannot get.
func serialize(linked *descriptorpb.FileDescriptorProto, missing []string) ([]byte, error) {
	file := proto.CloneOf(linked)
	file.Name = new("default") // clients name a file after the reference to it
	protofile.EachElement(file, func(e protofile.Element) {
		if e.Has(e.OptionsField()) {
			options := e.Mutable(e.OptionsField()).Message()
			options.Clear(protofile.UninterpretedField(options))
		}
	})
	setImports(file, slices.DeleteFunc(importsOf(file), func(i fileImport) bool {
		return slices.Contains(missing, i.name)
	}))
	return proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(file)
}

// withoutExtensions prints the schema without extensions, their ranges and custom options. The
// options of Confluent's clients stay, because their rules read them.
func (s *schema) withoutExtensions() (string, error) {
	meta, err := newExtensions(nil)
	if err != nil {
		return "", err
	}
	file := new(descriptorpb.FileDescriptorProto)
	if err := meta.unmarshal(s.descriptor, file); err != nil {
		return "", err
	}
	file.Extension = nil
	protofile.EachElement(file, func(e protofile.Element) {
		if message, ok := e.Interface().(*descriptorpb.DescriptorProto); ok {
			message.Extension = nil
			message.ExtensionRange = nil
		}
	})
	return printFile(file, meta, s.declares)
}
