package avro

import (
	"errors"
	"fmt"
	"slices"

	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/avroschema"
)

// A check has two passes. The first, in this file, decides for pairs of types whether the reader's
// reads the writer's. The second, in findings.go, follows those results to the fields that are to
// blame, so that no sentence is built for the many branches of unions that are only tried.
//
// A pair that is met again while it is being decided counts as readable, and each result is kept.
// With recursive types the verdict can therefore depend on the order of the visits. That order is
// the one of Java's SchemaCompatibility, which also goes on after the first difference.

const (
	// resolveDepth bounds the stack. Names can chain types more deeply than their JSON nests.
	resolveDepth = 4 * limits.AvroNesting
	// largeUnion is the number of branches above which only those with a matching name are tried.
	// Java tries all, which takes quadratic time.
	largeUnion = 32
)

type pair struct{ reader, writer *avroschema.Type }

type resolver struct {
	results map[pair]bool
	indexes map[*avroschema.Type]*unionIndex
	steps   int
	depth   int
	err     error
}

func (s *schema) CanRead(writer format.Schema, o format.CheckOptions) (format.Verdict, error) {
	other, ok := writer.(*schema)
	if !ok {
		return format.Verdict{}, errors.New("the writer's schema is not an Avro schema")
	}
	r := resolver{results: map[pair]bool{}, indexes: map[*avroschema.Type]*unionIndex{}}
	root := pair{s.root, other.root}
	readable := r.readable(root)
	if r.err != nil {
		return format.Verdict{}, r.err
	}
	r.steps = 0 // the second pass repeats a part of the first
	return r.verdict(root, readable || o.OnlyValues)
}

// spend reports whether the check may go on.
func (r *resolver) spend(steps int) bool {
	r.steps += steps
	switch {
	case r.err != nil:
	case r.steps > limits.AvroSteps:
		r.err = fmt.Errorf("%w: comparing the schemas takes more than %d steps", format.ErrTooComplex, limits.AvroSteps)
	case r.depth > resolveDepth:
		r.err = fmt.Errorf("%w: its types are nested more than %d levels deep", format.ErrTooComplex, resolveDepth)
	}
	return r.err == nil
}

func (r *resolver) readable(p pair) bool {
	if !r.spend(1) {
		return false
	}
	// A pair with a primitive type is quick to decide, and is part of no cycle.
	if p.reader.Kind.IsPrimitive() || p.writer.Kind.IsPrimitive() {
		return r.decide(p)
	}
	result, known := r.results[p]
	if !known {
		r.spend(avroschema.RememberSteps)
		r.results[p] = true
		result = r.decide(p)
		r.results[p] = result
	}
	return result
}

func (r *resolver) decide(p pair) bool {
	r.depth++
	defer func() { r.depth-- }()
	switch {
	case p.writer.Kind == avroschema.Union:
		all := true
		for _, branch := range p.writer.Parts {
			all = r.readable(pair{p.reader, branch}) && all
		}
		return all
	case p.reader.Kind == avroschema.Union:
		return r.branchFor(p) != nil
	case p.reader.Kind != p.writer.Kind:
		return promotes(p.writer.Kind, p.reader.Kind)
	}
	switch p.reader.Kind {
	case avroschema.Array, avroschema.Map:
		return r.readable(pair{p.reader.Parts[0], p.writer.Parts[0]})
	case avroschema.Fixed:
		return r.namesMatch(p) && p.reader.SizeBytes == p.writer.SizeBytes
	case avroschema.Enum:
		if !r.namesMatch(p) {
			return false
		}
		_, missing := r.missingSymbols(p)
		return missing == 0
	case avroschema.Record:
		return r.fieldsReadable(p) && r.namesMatch(p)
	}
	return true
}

func promotes(from, to avroschema.Kind) bool {
	switch to {
	case avroschema.Long, avroschema.Float, avroschema.Double:
		return from >= avroschema.Int && from < to
	case avroschema.Bytes:
		return from == avroschema.String
	case avroschema.String:
		return from == avroschema.Bytes
	}
	return false
}

// namesMatch ignores namespaces, except in the reader's aliases.
func (r *resolver) namesMatch(p pair) bool {
	name := p.writer.Name
	if p.reader.Name.Simple == name.Simple {
		return true
	}
	return r.spend(len(p.reader.Aliases)*avroschema.NameSteps(name.Namespace)) && slices.Contains(p.reader.Aliases, name)
}

// missingSymbols counts the writer's symbols that the reader can neither name nor replace, and
// returns the first few.
func (r *resolver) missingSymbols(p pair) (first []string, count int) {
	const shown = 10
	if v := p.reader.DefaultSymbol; v != nil && r.spend(avroschema.NameSteps(v.Text)) && p.reader.HasDefaultSymbol() {
		return nil, 0
	}
	for _, symbol := range p.writer.Symbols {
		if _, ok := p.reader.Positions[symbol]; !r.spend(avroschema.NameSteps(symbol)) || ok {
			continue
		}
		count++
		if count <= shown {
			first = append(first, symbol)
		}
	}
	return first, count
}

func (r *resolver) fieldsReadable(p pair) bool {
	all := true
	for i := range p.reader.Fields {
		field := &p.reader.Fields[i]
		switch source, second := r.sourceOf(field, p.writer); {
		case r.err != nil:
			return false
		case source == nil:
			all = all && field.Default != nil
		case second != nil:
			all = false
		default:
			all = r.readable(pair{field.Type, source.Type}) && all
		}
	}
	return all
}

// sourceOf returns the writer's field that has the name or an alias of the reader's, or nil. If a
// second one matches too, the field cannot be read.
func (r *resolver) sourceOf(field *avroschema.Field, writer *avroschema.Type) (source, second *avroschema.Field) {
	match := func(name string) {
		r.spend(avroschema.NameSteps(name))
		i, ok := writer.Positions[name]
		switch {
		case ok && source == nil:
			source = &writer.Fields[i]
		case ok:
			second = &writer.Fields[i]
		}
	}
	match(field.Name)
	for _, alias := range field.Aliases {
		match(alias)
	}
	return source, second
}

// branchFor returns the first branch of the reader's union that reads the writer's type, or nil.
func (r *resolver) branchFor(p pair) *avroschema.Type {
	for _, branches := range r.candidates(p) {
		for _, branch := range branches {
			if r.readable(pair{branch, p.writer}) {
				return branch
			}
			if r.err != nil {
				return nil
			}
		}
	}
	return nil
}

// unionIndex has the branches of a large union.
type unionIndex struct {
	unnamed []*avroschema.Type
	// byName has full names and aliases.
	byName       map[avroschema.Name][]*avroschema.Type
	bySimpleName map[string][]*avroschema.Type
}

// candidates returns the branches of the reader's union that may read the writer's type.
func (r *resolver) candidates(p pair) [2][]*avroschema.Type {
	if len(p.reader.Parts) <= largeUnion {
		return [2][]*avroschema.Type{p.reader.Parts}
	}
	index := r.indexes[p.reader]
	if index == nil {
		index = r.index(p.reader)
		r.indexes[p.reader] = index
	}
	if p.writer.Named == nil {
		return [2][]*avroschema.Type{index.unnamed}
	}
	return [2][]*avroschema.Type{index.byName[p.writer.Name], index.bySimpleName[p.writer.Name.Simple]}
}

func (r *resolver) index(union *avroschema.Type) *unionIndex {
	index := &unionIndex{byName: map[avroschema.Name][]*avroschema.Type{}, bySimpleName: map[string][]*avroschema.Type{}}
	for _, branch := range union.Parts {
		if branch.Named == nil {
			index.unnamed = append(index.unnamed, branch)
			continue
		}
		if !r.spend(avroschema.RememberSteps * (2 + len(branch.Aliases))) {
			break
		}
		index.bySimpleName[branch.Name.Simple] = append(index.bySimpleName[branch.Name.Simple], branch)
		for _, name := range append([]avroschema.Name{branch.Name}, branch.Aliases...) {
			index.byName[name] = append(index.byName[name], branch)
		}
	}
	return index
}
