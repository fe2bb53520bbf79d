package schemafiles

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/kube/filestore/yamltext"
	"kaas/registry/format"
	"kaas/registry/format/avroschema"
	"kaas/registry/format/protobuf/protofile"
)

// file is the text of a schema, with what it imports and what it offers to others.
type file struct {
	// path is real, or "" for a text in a manifest. name is for messages.
	path, name string
	format     format.Type
	text       string
	imports    []string

	protoPackage string
	avro         avroschema.Outline
	// ids are the values of $id in a JSON Schema.
	ids []string
	// parts are the named types of an Avro file that is a list, and whole is that file for each of them.
	parts []*file
	whole *file
}

func (f *file) sameAs(other *file) bool {
	return f == other || f.path != "" && f.path == other.path && f.text == other.text || f.text == other.text && len(f.imports) == 0
}

// decode sets the format and reads the outline.
func (f *file) decode(wanted format.Type) (err error) {
	if len(f.text) > limits.RegistrySchemaBytes {
		return errTooLarge
	}
	if strings.HasPrefix(f.text, "<<<<<<< ") || strings.Contains(f.text, "\n<<<<<<< ") {
		return errors.New("it has the marker of a merge conflict; resolve that first")
	}
	switch extension(f.path) {
	case ".avsc":
		f.format = format.Avro
	case ".proto":
		f.format = format.Protobuf
	case ".yaml", ".yml":
		if f.text, err = yamlToJSON(f.text); err != nil {
			return err
		}
		fallthrough
	default:
		f.format = format.JSON
		if wanted == format.Avro || wanted == "" && looksLikeAvro(f.text) {
			f.format = format.Avro
		}
	}
	if wanted != "" && wanted != f.format {
		return fmt.Errorf("by its extension it is %s, and not %.40s", f.format, wanted)
	}
	if err := f.readOutline(); err != nil || f.format != format.Avro {
		return err
	}
	return f.split()
}

// split makes a schema of each type in a list. Confluent's Python client cannot import a list.
func (f *file) split() error {
	texts, err := avroschema.ListedTypes(f.text)
	for _, text := range texts {
		part := &file{path: f.path, name: f.name, format: format.Avro, text: text, whole: f}
		if err := part.readOutline(); err != nil {
			return err
		}
		f.parts = append(f.parts, part)
	}
	return err
}

// partWith returns the part of a list that matches, or else the file itself.
func (f *file) partWith(matches func(*file) bool) *file {
	if at := slices.IndexFunc(f.parts, matches); at >= 0 {
		return f.parts[at]
	}
	return f
}

func yamlToJSON(text string) (string, error) {
	document, err := (&yamltext.Reader{PlainWords: true}).Read(text)
	if err != nil {
		return "", err
	}
	if apiVersion, kind := yamltext.TypeOf(document.Tree); document.Tree == nil || apiVersion != "" && kind != "" {
		return "", errors.New("it is no schema")
	}
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err = encoder.Encode(document.Tree)
	return out.String(), err
}

// looksLikeAvro is true only for what cannot be a JSON Schema.
func looksLikeAvro(text string) bool {
	root, err := jsontree.Parse([]byte(text))
	if err != nil {
		return false
	}
	kind := jsontree.Find(root.Items, "type")
	return root.Kind == jsontree.Array || kind != nil && slices.Contains([]string{"record", "enum", "fixed"}, kind.Text)
}

func (f *file) readOutline() (err error) {
	switch f.format = cmp.Or(f.format, format.Avro); f.format {
	case format.Avro:
		f.avro, err = avroschema.ReadOutline(f.text)
		for _, name := range f.avro.Missing {
			f.imports = append(f.imports, name.String())
		}
	case format.Protobuf:
		f.protoPackage, f.imports, err = protofile.ReadOutline(path.Base(f.name), f.text)
	default:
		var root *jsontree.Value
		if root, err = jsontree.ParseLenient([]byte(f.text), nil); err != nil {
			return jsontree.Locate([]byte(f.text), err)
		}
		refs := map[string]bool{}
		f.collectRefs(root, refs)
		f.imports = slices.Sorted(maps.Keys(refs))
	}
	return err
}

// collectRefs passes over values, in which "$ref" is a word like any other.
func (f *file) collectRefs(schema *jsontree.Value, refs map[string]bool) {
	for _, member := range schema.Items {
		target, _, _ := strings.Cut(member.Text, "#")
		isTarget := member.Kind == jsontree.String && target != ""
		switch member.Name {
		case "$ref":
			if isTarget {
				refs[target] = true
			}
		case "$id", "id":
			if isTarget {
				f.ids = append(f.ids, target)
			} else {
				f.collectRefs(member, refs)
			}
		case "const", "default", "enum", "example", "examples":
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
			for _, named := range member.Items {
				f.collectRefs(named, refs)
			}
		default:
			f.collectRefs(member, refs)
		}
	}
}

// avroName is the name of a reference to the file, whichever of its types is needed.
func (f *file) avroName() string {
	if len(f.avro.Top) > 0 {
		return f.avro.Top[0].String()
	}
	return path.Base(f.name)
}

// covers reports whether a name in spec.references stands for an import.
func (f *file) covers(reference, imported string) bool {
	switch f.format {
	case format.Avro:
		return reference == imported || strings.HasSuffix(imported, "."+reference)
	case format.JSON:
		reference, _, _ = strings.Cut(reference, "#")
		return plainPath(reference) == plainPath(imported)
	}
	return reference == imported
}

// plainPath drops the leading ./ and ../ of a $ref.
func plainPath(ref string) string { return strings.TrimPrefix(path.Clean("/"+ref), "/") }
