package serde

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/internal/jsontree"
)

// A union's value is written bare, or in the wrapper of Avro's JSON encoding: {"long":5}. The writer
// picks the branch of a bare value. The reader prints the wrapper only where that would be another
// branch, so what is printed is always stored as it was.

// fit says how well a value suits a type. A union takes the first branch with the lowest.
type fit uint8

const (
	fitNatural fit = iota
	// fitClose is a record that needs defaults, an integer as a double, or text as bytes.
	fitClose
	// fitConverted is an object as a map, 5.0 as an integer, a decimal in quotes or a time as a number.
	fitConverted
	fitRounded
	fitRoundedToFloat
)

var errNestedUnion = errors.New("an Avro union contains a union")

type unionValue struct {
	union *avroType
	value *jsontree.Value
}

// choice is a branch with the encoding of a value in it.
type choice struct {
	branch  int
	wrapped bool
	data    []byte
	fit     fit
	err     error
}

// optional is a shortcut for the usual union, of null and one other type, in which the kind of the
// value tells the branch. It leaves wrappers and errors to choose.
func (w *avroWriter) optional(dst []byte, union *avroType, v *jsontree.Value, depth int) (_ []byte, ok bool) {
	if w.triesAll || w.inDefault || len(union.parts) != 2 {
		return nil, false
	}
	null := 0
	if union.parts[0].kind != avroNull {
		null = 1
	}
	other := union.parts[1-null]
	switch {
	case union.parts[null].kind != avroNull, other.kind == avroNull, other.kind == avroUnion:
		return nil, false
	case v.Kind == jsontree.Null:
		return binary.AppendVarint(dst, int64(null)), true
	case v.Kind == jsontree.Object && len(v.Items) == 1 && union.branchNamed(v.Items[0].Name) >= 0:
		return nil, false
	}
	dst, _, err := w.value(binary.AppendVarint(dst, int64(1-null)), other, v, depth)
	w.triesAll = w.triesAll || err != nil
	return dst, err == nil
}

func (w *avroWriter) choose(union *avroType, v *jsontree.Value, depth int) choice {
	chosen, known := w.choices[unionValue{union, v}]
	if !known {
		chosen = w.chooseEitherForm(union, v, depth)
	}
	// A branch that was not tried to its end may have been the right one.
	if err := w.budget.spend(len(union.parts) + len(chosen.data)); err != nil {
		return choice{err: err}
	}
	if len(v.Items) > 0 {
		if w.choices == nil {
			w.choices = map[unionValue]choice{}
		}
		w.choices[unionValue{union, v}] = chosen
	}
	return chosen
}

func (w *avroWriter) chooseEitherForm(union *avroType, v *jsontree.Value, depth int) choice {
	branch := -1
	if v.Kind == jsontree.Object && len(v.Items) == 1 && !w.inDefault {
		branch = union.branchNamed(v.Items[0].Name)
	}
	if branch < 0 {
		return w.chooseBare(union, v, depth)
	}
	named := w.try(union, branch, v.Items[0], depth)
	named.wrapped = true
	if named.err != nil {
		if bare := w.chooseBare(union, v, depth); bare.err == nil {
			return bare
		}
	}
	return named
}

func (w *avroWriter) try(union *avroType, branch int, v *jsontree.Value, depth int) choice {
	if union.parts[branch].kind == avroUnion {
		return choice{err: errNestedUnion}
	}
	const attemptBytes = 128 // a choice, and its data or its error
	if err := w.budget.spend(attemptBytes); err != nil {
		return choice{err: err}
	}
	data, how, err := w.value(nil, union.parts[branch], v, depth)
	if kind := union.parts[branch].kind; err == nil && kind.isFloat() {
		how = floatFit(kind, v)
	}
	return choice{branch: branch, data: data, fit: how, err: err}
}

func (w *avroWriter) chooseBare(union *avroType, v *jsontree.Value, depth int) choice {
	var fitting []choice
	// The error is that of the branch which knows most of the value's fields.
	var nearest error
	mostKnown := -1
	for branch, t := range union.parts {
		tried := w.try(union, branch, v, depth)
		switch _, otherKind := errors.AsType[*kindError](tried.err); {
		case tried.err == nil && w.inDefault, w.budget < 0:
			return tried
		case tried.err == nil:
			fitting = append(fitting, tried)
		case !otherKind && t.knownFields(v) > mostKnown:
			nearest = tried.err
			mostKnown = t.knownFields(v)
		}
	}
	slices.SortStableFunc(fitting, func(a, b choice) int { return int(a.fit) - int(b.fit) })
	switch {
	case len(fitting) == 0 && nearest != nil:
		return choice{err: nearest}
	case len(fitting) == 0:
		return choice{err: &kindError{v, union.someLabels()}}
	case len(fitting) > 1 && fitting[0].fit == fitting[1].fit && v.Kind == jsontree.Object:
		first, second := union.parts[fitting[0].branch].label(), union.parts[fitting[1].branch].label()
		return choice{err: fmt.Errorf("it fits both %s and %s; name one, as in {%q:{...}}", first, second, second)}
	}
	return fitting[0]
}

func (t *avroType) knownFields(v *jsontree.Value) (count int) {
	if t.kind != avroRecord {
		return 0
	}
	for _, member := range v.Items {
		if _, known := t.named.positions[member.Name]; known {
			count++
		}
	}
	return count
}

func (t *avroType) someLabels() string {
	const most = 8
	var labels []string
	for _, branch := range t.parts[:min(len(t.parts), most)] {
		labels = append(labels, branch.label())
	}
	if len(t.parts) > most {
		labels = append(labels, "another type")
	}
	return strings.Join(labels, " or ")
}

// branchNamed takes a label, or a name without its namespace that only one branch has. It returns
// -1 for other names. Null never has a wrapper.
func (t *avroType) branchNamed(name string) int {
	short, count := -1, 0
	for i, branch := range t.parts {
		if branch.kind != avroNull && branch.hasLabel(name) {
			return i
		}
		if branch.named != nil && branch.named.name.Simple == name {
			short = i
			count++
		}
	}
	if count > 1 {
		return -1
	}
	return short
}

func (r *avroReader) union(union *avroType, depth int) (tree any) {
	index, ok := r.index(len(union.parts), "union")
	if !ok {
		return nil
	}
	branch := union.parts[index]
	if branch.kind == avroUnion { // without this, recursion would not count as nesting
		r.fail(errNestedUnion)
	}
	start, aliases := len(r.json), r.aliases
	tree = r.value(branch, depth)
	if r.err != nil || !r.mayBeMistaken(union, branch, r.json[start:]) || r.isChosen(union, index, start, depth) {
		return tree
	}
	if branch.kind.isFloat() && !bytes.ContainsAny(r.json[start:], `.e"`) {
		r.json = append(r.json, ".0"...) // this tells it from an integer
		if r.isChosen(union, index, start, depth) {
			return tree
		}
	}
	label := branch.label()
	opening := append(appendString([]byte{'{'}, label), ':')
	r.json = append(slices.Insert(r.json, start, opening...), '}')
	// A filter reaches a record's fields with and without the wrapper. Each level of that doubles
	// the work of walking the tree, so only the innermost wrappers are offered.
	if fields, ok := tree.(map[string]any); ok && r.buildsTree && branch.kind == avroRecord && r.aliases == aliases {
		if _, taken := fields[label]; !taken {
			fields[label] = maps.Clone(fields)
			r.aliases++
		}
	}
	return tree
}

// mayBeMistaken is false for the usual unions, which saves parsing their values again.
func (r *avroReader) mayBeMistaken(union, branch *avroType, printed []byte) bool {
	if branch.kind == avroNull || branch.kind == avroBoolean || branch.kind == avroArray {
		return false
	}
	// Scanning a null and one other branch is paid for with the value.
	if len(union.parts) > 2 && r.chooser.budget.spend(len(union.parts)) != nil {
		return true
	}
	isObject := printed[0] == '{'
	if rest, ok := bytes.CutPrefix(printed, []byte(`{"`)); ok {
		if name, _, _ := bytes.Cut(rest, []byte(`"`)); union.branchNamed(string(name)) >= 0 {
			return true
		}
	}
	return slices.ContainsFunc(union.parts, func(other *avroType) bool {
		switch {
		case other == branch, other.kind == avroNull, other.kind == avroBoolean, other.kind == avroArray:
			return false
		case other.logical != nil, branch.logical != nil:
			return true
		case other.kind == avroRecord && branch.kind == avroRecord:
			return len(other.names) == len(branch.names)
		}
		return isObject == (other.kind == avroRecord || other.kind == avroMap)
	})
}

// isChosen reports whether the writer picks the branch for the JSON from start on. Once that work
// has used up its budget, the answer is no: a wrapper is never wrong.
func (r *avroReader) isChosen(union *avroType, branch int64, start, depth int) bool {
	const parsedBytesPerByte = 8
	if r.chooser.budget.spend(parsedBytesPerByte*len(r.json[start:])) != nil {
		return false
	}
	v, err := jsontree.Parse(r.json[start:])
	if err != nil {
		return false
	}
	chosen := r.chooser.choose(union, v, depth)
	r.chooser.choices = nil
	return chosen.err == nil && !chosen.wrapped && int64(chosen.branch) == branch
}
