// Package schemafiles turns a KafkaSchema with spec.schemaFile into manifests that a broker takes:
// one with the file's text, and one for each import that has no manifest of its own.
package schemafiles

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/registry/check"
	"kaas/registry/format"
	"kaas/registry/state"
)

// Source is a manifest. Those without a file count too, since others may import them.
type Source struct {
	Schema *meta.KafkaSchema
	// Dir is the directory of the manifest.
	Dir string
	// Base is the directory that the user named, or "" if the manifest is in no file.
	Base string
}

// Result is what became of a manifest with spec.schemaFile.
type Result struct {
	// File is the real path of the schema.
	File string
	// Imports are the added manifests that this one was the first to need.
	Imports []Import
	Err     error
}

// Import is the manifest that was made for a file.
type Import struct {
	Schema *meta.KafkaSchema
	File   string
}

// node is a manifest on its way to having a text and references.
type node struct {
	schema *meta.KafkaSchema
	tree   *tree
	// file has no path if the text is in the manifest. It is nil after a failure to read it.
	file *file
	// isImport is set if the manifest was made for an import.
	isImport bool
	done     bool
	err      error
	// closure has the direct and indirect imports, each after those that it needs.
	closure []edge
	// needsRegistry is set if the closure lacks what spec.references names.
	needsRegistry bool
}

type edge struct {
	name   string
	target *node
}

type resolver struct {
	// named are the nodes of the sources.
	named     []*node
	byPath    map[string][]*node
	bySubject map[string]*node
	trees     map[string]*tree
	// stack has the nodes that are being resolved.
	stack []*node
	added []Import
}

// Inline edits the schemas of the sources. It has a result for each that names a file.
func Inline(sources []Source) map[meta.Object]Result {
	if !slices.ContainsFunc(sources, func(s Source) bool { return s.Schema.Spec.SchemaFile != "" }) {
		return nil
	}
	r := &resolver{byPath: map[string][]*node{}, bySubject: map[string]*node{}, trees: map[string]*tree{}}
	for _, source := range sources {
		n := &node{schema: source.Schema}
		n.err = r.load(n, source)
		r.named = append(r.named, n)
		r.bySubject[state.Canonical(n.schema.KafkaName())] = n
	}
	results := map[meta.Object]Result{}
	for _, n := range r.named {
		if n.schema.Spec.SchemaFile == "" {
			continue
		}
		r.added = nil
		result := Result{Err: r.resolve(n)}
		if result.Imports = r.added; result.Err == nil {
			result.File, n.schema.Spec.SchemaFile = n.file.path, ""
		}
		results[n.schema] = result
	}
	return results
}

func (r *resolver) load(n *node, source Source) error {
	spec := n.schema.Spec
	switch {
	case spec.SchemaFile == "":
		n.file = &file{name: "KafkaSchema " + n.schema.Metadata.Name, format: format.Type(spec.Type), text: spec.Schema}
		_ = n.file.readOutline() // the reconciler reports it
		n.done, n.needsRegistry = true, len(spec.References) > 0
		return nil
	case spec.Schema != "":
		return errors.New("spec.schema is set too; remove one")
	case source.Base == "":
		return errors.New("standard input has no directory to read it from; name the manifest's file")
	case filepath.IsAbs(spec.SchemaFile) || strings.HasPrefix(spec.SchemaFile, "/"):
		return errors.New("it must be relative to the manifest")
	}
	dir, err := RealPath(source.Dir)
	if err != nil {
		return err
	}
	if r.trees[source.Base] == nil {
		if r.trees[source.Base], err = newTree(source.Base); err != nil {
			return err
		}
	}
	n.tree = r.trees[source.Base]
	if n.file, err = n.tree.read(filepath.Join(dir, spec.SchemaFile), format.Type(spec.Type)); err != nil {
		return err
	}
	r.byPath[n.file.path] = append(r.byPath[n.file.path], n)
	return nil
}

func (r *resolver) resolve(n *node) error {
	if n.done || n.err != nil {
		return n.err
	}
	if at := slices.Index(r.stack, n); at >= 0 {
		var names []string
		for _, on := range r.stack[at:] {
			names = append(names, on.file.name)
		}
		return fmt.Errorf("the imports form a cycle, which a registry cannot store: %s -> %s", strings.Join(names, " -> "), n.file.name)
	}
	if len(r.stack) > limits.RegistryReferences {
		return errTooMany
	}
	r.stack = append(r.stack, n)
	n.err = r.addReferences(n)
	r.stack, n.done = r.stack[:len(r.stack)-1], true
	if n.err == nil {
		n.err = n.parse()
	}
	n.schema.Spec.Schema = n.file.text
	if n.file.format != format.Avro { // it is the default, which an inline manifest leaves out too
		n.schema.Spec.Type = string(n.file.format)
	}
	return n.err
}

var errTooMany = fmt.Errorf("it has more than %d imports, directly or indirectly", limits.RegistryReferences)

func (r *resolver) addReferences(n *node) error {
	spec := &n.schema.Spec
	explicit := slices.Clone(spec.References)
	n.needsRegistry = len(explicit) > 0
	for _, wanted := range n.file.imports {
		if slices.ContainsFunc(explicit, func(to meta.SchemaReference) bool { return n.file.covers(to.Name, wanted) }) {
			continue
		}
		found, err := r.find(n, wanted)
		if err != nil {
			return fmt.Errorf("%s imports %.200q: %w", n.file.name, wanted, err)
		}
		if found == nil {
			continue
		}
		name := wanted
		if found.format == format.Avro {
			name = found.avroName()
		}
		target, isNew, err := r.manifestOf(n, name, found)
		if err != nil {
			return err
		}
		reference := meta.SchemaReference{Name: name, Subject: subjectFrom(n, target)}
		isPinned := found.format == format.Avro &&
			slices.ContainsFunc(explicit, func(to meta.SchemaReference) bool { return to.Subject == reference.Subject })
		if isPinned && isNew {
			delete(r.bySubject, state.Canonical(target.schema.KafkaName()))
		}
		if isPinned || slices.Contains(spec.References, reference) {
			continue
		}
		if err := r.resolve(target); err != nil {
			return err
		}
		if isNew {
			r.added = append(r.added, Import{target.schema, found.path})
		}
		spec.References = append(spec.References, reference)
		if err := n.include(edge{name, target}); err != nil {
			return err
		}
	}
	if n.file.format == format.Avro { // Confluent's JavaScript client resolves no import of an import
		spec.References = explicit
		for _, e := range n.closure {
			if !slices.ContainsFunc(explicit, func(to meta.SchemaReference) bool { return to.Name == e.name }) {
				spec.References = append(spec.References, meta.SchemaReference{Name: e.name, Subject: subjectFrom(n, e.target)})
			}
		}
	}
	// An import is judged as a part of each schema that follows it. A level of its own must not refuse
	// what theirs allows.
	for _, e := range n.closure {
		if e.target.isImport && !n.isImport && spec.Compatibility != "" {
			e.target.schema.Spec.Compatibility = string(check.None)
		}
	}
	return nil
}

// manifestOf returns the manifest that names a file, or else makes one.
func (r *resolver) manifestOf(importer *node, name string, f *file) (_ *node, isNew bool, _ error) {
	if f.format == format.JSON {
		name = plainPath(name)
	}
	subject := state.Qualify(state.ContextOf(importer.schema.KafkaName()), name)
	holder := r.bySubject[subject]
	if holder != nil && (holder.file == nil || holder.file.sameAs(f)) {
		return holder, false, nil
	}
	if f.path == "" {
		return r.named[slices.IndexFunc(r.named, func(n *node) bool { return n.file == f })], false, nil
	}
	if holders := r.byPath[f.path]; len(holders) > 0 && f.whole == nil {
		return holders[0], false, nil
	}
	if holder != nil {
		return nil, false, fmt.Errorf("%s and %s would both be the subject %s; give %[1]s a KafkaSchema with another subject",
			f.name, holder.file.name, subject)
	}
	schema := meta.NewKafkaSchema(subject)
	schema.Metadata.Namespace, schema.Metadata.Labels = importer.schema.Metadata.Namespace, maps.Clone(importer.schema.Metadata.Labels)
	if f.whole != nil { // earlier releases gave this subject the whole list
		schema.Spec.Compatibility = string(check.None)
	}
	r.bySubject[subject] = &node{isImport: true, schema: schema, tree: importer.tree, file: f}
	return r.bySubject[subject], true, nil
}

// subjectFrom spells a subject so that it means the same in the context of the importer.
func subjectFrom(importer, target *node) string {
	context, name := state.Split(target.schema.KafkaName())
	if context == state.ContextOf(importer.schema.KafkaName()) {
		return name
	}
	return ":" + state.ContextName(context) + ":" + name
}

// include adds an import to the closure. A registry takes only the first of two with one name.
func (n *node) include(direct edge) error {
	n.needsRegistry = n.needsRegistry || direct.target.needsRegistry
	for _, e := range append(slices.Clone(direct.target.closure), direct) {
		at := slices.IndexFunc(n.closure, func(other edge) bool { return other.name == e.name })
		switch {
		case at >= 0 && !n.closure[at].target.file.sameAs(e.target.file):
			return fmt.Errorf("%s needs both %s and %s under the name %.200q, and a registry would take only one; rename one",
				n.file.name, n.closure[at].target.file.name, e.target.file.name, e.name)
		case at >= 0:
		case len(n.closure) == limits.RegistryReferences:
			return errTooMany
		default:
			n.closure = append(n.closure, e)
		}
	}
	return nil
}

// parse finds the faults of a schema while its file is known.
func (n *node) parse() error {
	if n.needsRegistry {
		return nil
	}
	in := format.Input{Text: n.file.text, New: true, AnyNames: true}
	for _, e := range n.closure {
		in.References = append(in.References, format.Reference{Name: e.name, Text: e.target.file.text})
	}
	if _, err := check.Parse(n.file.format, in); err != nil {
		return fmt.Errorf("%s: %w", n.file.name, err)
	}
	return nil
}
