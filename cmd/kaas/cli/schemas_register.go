package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/limits"
	"kaas/internal/text"
	"kaas/registry/serde"
)

// Registration is a schema to register.
type Registration struct {
	Subject string
	// File is - for standard input.
	File string
	// Type is empty if the file's extension tells it.
	Type string
	// References have the form NAME=SUBJECT or NAME=SUBJECT:VERSION.
	References []string
	Normalize  bool
}

// Read returns the schema. A reference to the latest version has the version 0.
func (r Registration) Read(stdin io.Reader) (found sr.Schema, err error) {
	for _, text := range r.References {
		reference, err := parseReference(text)
		if err != nil {
			return found, err
		}
		found.References = append(found.References, reference)
	}
	if found.Schema, err = ReadSchemaFile(r.File, stdin); err != nil {
		return found, OneLine(about(r.File, err))
	}
	found.Type, err = r.schemaType(found.Schema)
	return found, err
}

func (r Registration) schemaType(text string) (t sr.SchemaType, _ error) {
	if r.Type != "" {
		if t.UnmarshalText([]byte(r.Type)) != nil {
			return t, errors.New("--type must be avro, protobuf or json")
		}
		return t, nil
	}
	switch strings.ToLower(filepath.Ext(r.File)) {
	case ".avsc":
		return sr.TypeAvro, nil
	case ".proto":
		return sr.TypeProtobuf, nil
	case ".json":
		// Avro schemas are often saved as .json too, and JSON Schema ignores keywords that it does not know.
		if strings.Contains(text, `"$schema"`) || strings.HasSuffix(strings.ToLower(r.File), ".schema.json") {
			return sr.TypeJSON, nil
		}
		return t, errors.New("a .json file without $schema may be Avro or JSON Schema; add --type avro or --type json")
	}
	return t, errors.New("the file's name does not end in .avsc, .proto or .json; add --type avro, protobuf or json")
}

func parseReference(text string) (sr.SchemaReference, error) {
	name, subject, _ := strings.Cut(text, "=")
	reference := sr.SchemaReference{Name: name, Subject: strings.TrimSuffix(subject, ":latest")}
	if at := strings.LastIndexByte(subject, ':'); at >= 0 {
		version, err := strconv.ParseInt(subject[at+1:], 10, 32)
		if err == nil && version < 1 {
			return reference, fmt.Errorf("--reference %q: versions begin at 1; leave it out for the latest", text)
		}
		if err == nil {
			reference.Subject, reference.Version = subject[:at], int(version)
		}
	}
	if reference.Name == "" || reference.Subject == "" {
		return reference, fmt.Errorf("--reference takes NAME=SUBJECT or NAME=SUBJECT:VERSION; got %q", text)
	}
	return reference, nil
}

// readSchemaFile returns the same text whichever editor has saved it.
// ReadSchemaFile returns UTF-8 without a byte order mark, whose lines end with LF. "-" reads in.
func ReadSchemaFile(path string, in io.Reader) (string, error) {
	if path != "-" {
		f, err := os.Open(filepath.Clean(path))
		if err != nil {
			return "", errors.Unwrap(err) // the caller names the file
		}
		defer func() { _ = f.Close() }() // it was only read
		in = f
	}
	content, err := io.ReadAll(io.LimitReader(in, limits.ClientSchemaFileBytes+1))
	if err != nil {
		return "", err
	}
	if len(content) > limits.ClientSchemaFileBytes {
		return "", fmt.Errorf("it has more than %d bytes; split it with references", limits.ClientSchemaFileBytes)
	}
	text, err := text.Decode(string(content))
	switch {
	case err != nil:
		return "", err
	case !utf8.ValidString(text): // JSON would replace the bytes in silence
		return "", errors.New("it is not UTF-8; save it as UTF-8")
	case strings.TrimSpace(text) == "":
		return "", errors.New("it is empty")
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), nil
}

// RegisterSchema adds a version to a subject, unless the subject has the schema.
func (s *SchemaSession) RegisterSchema(ctx context.Context, r Registration, content sr.Schema) error {
	for i, reference := range content.References {
		if reference.Version != 0 {
			continue
		}
		// Not every registry takes -1 for the latest.
		latest, err := s.schemaAt(ctx, SchemaAddress{Subject: serde.ReferencedSubject(r.Subject, reference.Subject)})
		if err != nil {
			return about("reference "+reference.Name, err)
		}
		content.References[i].Version = latest.Version
	}
	if r.Normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	var registered SchemaVersion
	err := s.repeatable(ctx, http.MethodPost, versionsPath(r.Subject), content, &registered)
	if err == nil && registered.ID <= 0 {
		err = errors.New("the answer has no id; check schema.registry.url")
	}
	if err != nil {
		return about("subject "+r.Subject, err)
	}
	if registered.Version == 0 { // older registries answer with the id alone
		err = s.repeatable(ctx, http.MethodPost, SubjectPath("/subjects", r.Subject), content, &registered)
		if err != nil {
			return fmt.Errorf("the schema is registered with id %d, but its version is not known: %w", registered.ID, err)
		}
	}
	if s.session.JSON {
		return s.session.print(SchemaVersion{Subject: r.Subject, Version: registered.Version, ID: registered.ID, Type: content.Type})
	}
	_, err = fmt.Fprintf(s.session.Out, "subject %s has the schema as version %d, with id %d\n",
		Escape(r.Subject), registered.Version, registered.ID)
	return err
}
