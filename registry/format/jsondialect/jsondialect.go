// Package jsondialect compiles JSON Schemas as registries hold them. A reference is resolved from
// the given texts, and never from a URL or a file. The producer's validation and the registry's
// compatibility check both use it, so they read a schema in the same way.
package jsondialect

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/limits"
	"kaas/registry/format"
)

const (
	// RootURL is what relative references are resolved against in a schema without an id.
	RootURL = "registry://schemas/"
	// maxLoads lets each reference be reached by a few URLs. Relative $ref that lead to their own
	// schema, one directory further down each time, would otherwise multiply the URLs.
	maxLoads = 4 * limits.RegistryReferences
	// maxURLBytes bounds the URL of a reference, which the library copies into each of its subschemas.
	maxURLBytes = 1000
)

// annotatedFormats stay annotations in all drafts, as the newer drafts say. Validators disagree on them.
const annotatedFormats = `date date-time duration email hostname ipv4 ipv6 iri iri-reference json-pointer period
	relative-json-pointer semver time uri uri-reference uri-template uuid`

// Source is a schema to compile.
type Source struct {
	Text       string
	References []format.Reference
	// Patterns compiles the regular expressions.
	Patterns jsonschema.RegexpEngine
	// Admit, if set, is called at the start of each attempt to compile. Its result sees each document
	// of that attempt before the library does, and ends the compilation with an error.
	Admit func() func(document any) error
}

// Compiled is a schema with all that it refers to.
type Compiled struct {
	Root *jsonschema.Schema

	source   Source
	compiler *jsonschema.Compiler
	admit    func(document any) error
	// documents has the parsed texts by URL.
	documents map[string]any
	// referenceByID is built when a URL matches the name of no reference.
	referenceByID map[string]format.Reference
	// dropsInnerIDs is set after two subschemas claimed one id.
	dropsInnerIDs bool
	// refused is an error of loading a document, which the library's own error does not wrap.
	refused error
}

// Compile reads a schema that names no draft as draft 7, which is the registry's default, or else as
// draft 4.
func Compile(source Source) (*Compiled, error) {
	c := &Compiled{source: source}
	err := c.compile(jsonschema.Draft7)
	if isDuplicateID(err) {
		c.dropsInnerIDs = true
		err = c.compile(jsonschema.Draft7)
	}
	if err == nil {
		return c, nil
	}
	if c.compile(jsonschema.Draft4) == nil {
		return c, nil
	}
	return nil, err
}

func isDuplicateID(err error) bool {
	_, id := errors.AsType[*jsonschema.DuplicateIDError](err)
	_, anchor := errors.AsType[*jsonschema.DuplicateAnchorError](err)
	return id || anchor
}

func (c *Compiled) compile(defaultDraft *jsonschema.Draft) error {
	c.documents = map[string]any{}
	c.refused = nil
	if c.source.Admit != nil {
		c.admit = c.source.Admit()
	}
	c.compiler = jsonschema.NewCompiler()
	c.compiler.DefaultDraft(defaultDraft)
	c.compiler.UseLoader(loader{c})
	c.compiler.UseRegexpEngine(c.source.Patterns)
	for name := range strings.FieldsSeq(annotatedFormats) {
		c.compiler.RegisterFormat(&jsonschema.Format{Name: name, Validate: func(any) error { return nil }})
	}
	root, err := c.parse(RootURL, c.source.Text)
	if err != nil {
		return err
	}
	if err := c.compiler.AddResource(RootURL, root); err != nil {
		return err
	}
	c.Root, err = c.compiler.Compile(RootURL)
	if c.refused != nil {
		return c.refused
	}
	return err
}

func (c *Compiled) parse(location, text string) (any, error) {
	document, err := unmarshal(text)
	if err != nil {
		return nil, err
	}
	if c.admit != nil {
		if err := c.admit(document); err != nil {
			return nil, err
		}
	}
	keywords, _ := document.(map[string]any)
	if named, _ := keywords["$schema"].(string); strings.Contains(named, "draft-03") {
		return nil, errors.New("it is of draft 3, and only drafts 4 to 2020-12 can be checked")
	}
	c.relax(document, true)
	c.documents[location] = document
	return document, nil
}

// Keywords returns a schema as it was written. It has what the library leaves out: unknown keywords,
// those that have no effect, and those beside a $ref. It is nil for a boolean or a meta-schema.
func (c *Compiled) Keywords(s *jsonschema.Schema) map[string]any {
	location, pointer, _ := strings.Cut(s.Location, "#")
	value := c.documents[location]
	for _, token := range strings.Split(pointer, "/")[1:] {
		name, err := url.PathUnescape(token)
		if err != nil {
			return nil
		}
		switch parent := value.(type) {
		case map[string]any:
			value = parent[strings.ReplaceAll(strings.ReplaceAll(name, "~1", "/"), "~0", "~")]
		case []any:
			index, err := strconv.Atoi(name)
			if err != nil || index < 0 || index >= len(parent) {
				return nil
			}
			value = parent[index]
		}
	}
	keywords, _ := value.(map[string]any)
	return keywords
}

// Subschema compiles the value of a keyword that the library left out.
func (c *Compiled) Subschema(s *jsonschema.Schema, keyword string) (*jsonschema.Schema, error) {
	subschema, err := c.compiler.Compile(s.Location + "/" + keyword)
	if c.refused != nil {
		return nil, c.refused
	}
	return subschema, err
}

// loader takes a schema from the references, and never from its URL.
type loader struct{ *Compiled }

// Load implements jsonschema.URLLoader.
func (l loader) Load(location string) (any, error) {
	name := strings.TrimPrefix(location, RootURL)
	found, ok := l.find(location)
	switch {
	case !ok:
		l.refused = fmt.Errorf("it refers to %.200q, which is not among the schema's references; "+
			"add a reference of that name, since no URL is fetched and no file is read", name)
	case len(location) > maxURLBytes:
		l.refused = fmt.Errorf("its reference %.200q is reached by a URL of more than %d bytes; "+
			"write each $ref as the name of its reference", found.Name, maxURLBytes)
	case len(l.documents) > maxLoads:
		l.refused = fmt.Errorf("its references are reached by more than %d different URLs; "+
			"write each $ref as the name of its reference", maxLoads)
	default:
		document, err := l.parse(location, found.Text)
		if err == nil {
			return document, nil
		}
		l.refused = fmt.Errorf("its reference %.200q: %w", found.Name, err)
	}
	return nil, l.refused
}

// find returns the reference whose name is the URL or an end of it. The longest wins, so that id.json
// is not taken for user/id.json. Failing that, the URL may be the id that a reference gives itself.
func (l loader) find(location string) (found format.Reference, ok bool) {
	unescaped, err := url.PathUnescape(location)
	if err != nil {
		unescaped = location
	}
	longest := 0
	for i, r := range l.source.References {
		if location == pinnedURL(i) {
			return r, true
		}
		name, _, _ := strings.Cut(r.Name, "#")
		end := "/" + strings.TrimLeft(name, "./")
		if len(end) > longest && (strings.HasSuffix("/"+location, end) || strings.HasSuffix("/"+unescaped, end)) {
			found = r
			longest = len(end)
		}
	}
	if longest > 0 {
		return found, true
	}
	if l.referenceByID == nil {
		l.referenceByID = referencesByID(l.source.References)
	}
	found, ok = l.referenceByID[location]
	return found, ok
}

func referencesByID(references []format.Reference) map[string]format.Reference {
	byID := map[string]format.Reference{}
	for _, r := range references {
		document, err := unmarshal(r.Text)
		if err != nil {
			continue // it has no id, so no $ref leads to it this way
		}
		keywords, _ := document.(map[string]any)
		for _, keyword := range []string{"id", "$id"} {
			if id, ok := keywords[keyword].(string); ok {
				byID[strings.TrimSuffix(id, "#")] = r
			}
		}
	}
	return byID
}
