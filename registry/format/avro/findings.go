package avro

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/avroschema"
)

// The rules of problems. All but the last are Java's names. For the last, Java throws an exception.
const (
	nameMismatch       = "NAME_MISMATCH"
	fixedSizeMismatch  = "FIXED_SIZE_MISMATCH"
	missingEnumSymbols = "MISSING_ENUM_SYMBOLS"
	missingDefault     = "READER_FIELD_MISSING_DEFAULT_VALUE"
	typeMismatch       = "TYPE_MISMATCH"
	missingUnionBranch = "MISSING_UNION_BRANCH"
	ambiguousAlias     = "AMBIGUOUS_FIELD_ALIAS"
)

// reporter is the second pass. It visits either the pairs that are not readable, for problems, or
// all pairs, for altered values. A named type is reported once, at the first path that reaches it.
type reporter struct {
	*resolver
	forValues bool
	visited   map[pair]bool
	// path has the parts of a path such as Order.items[].price. A map's values are {}.
	path     []string
	findings []format.Problem
}

func (r *resolver) verdict(root pair, forValues bool) (format.Verdict, error) {
	second := reporter{resolver: r, forValues: forValues, visited: map[pair]bool{}}
	second.visit(root, "")
	switch {
	case forValues && r.err == nil:
		return format.Verdict{Altered: second.findings}, nil
	case !forValues && len(second.findings) > 0:
		return format.Verdict{Problems: second.findings}, nil
	case r.err == nil:
		panic("avro: a refusal has no cause")
	}
	return format.Verdict{}, r.err
}

// isFull allows one finding more than is shown, so that the reader is told that there are more.
func (r *reporter) isFull() bool { return len(r.findings) > limits.RegistryCheckFindings }

func (r *reporter) add(rule, detail string, arguments ...any) {
	if r.isFull() || r.err != nil {
		return
	}
	const shownBytes = 300
	path := strings.TrimPrefix(strings.Join(r.path, ""), ".")
	if len(path) > shownBytes {
		path = "..." + strings.ToValidUTF8(path[len(path)-shownBytes:], "")
	}
	r.findings = append(r.findings, format.Problem{Rule: rule, Path: path, Detail: fmt.Sprintf(detail, arguments...)})
}

// refuse adds a difference on which a reader fails, and which therefore alters no value.
func (r *reporter) refuse(rule, detail string, arguments ...any) {
	if !r.forValues {
		r.add(rule, detail, arguments...)
	}
}

// place names the innermost field of the path.
func (r *reporter) place() string {
	for _, part := range slices.Backward(r.path) {
		if name, ok := strings.CutPrefix(part, "."); ok {
			return fmt.Sprintf("the field %q", name)
		}
	}
	return "the schema"
}

func (r *reporter) enter(part string) (leave func()) {
	r.path = append(r.path, part)
	r.depth++
	return func() {
		r.path = r.path[:len(r.path)-1]
		r.depth--
	}
}

func (r *reporter) visit(p pair, part string) {
	if r.isFull() || r.visited[p] || r.readable(p) && !r.forValues || r.err != nil {
		return
	}
	if !p.reader.Kind.IsPrimitive() && !p.writer.Kind.IsPrimitive() {
		r.visited[p] = true
	}
	defer r.enter(part)()
	switch {
	case p.writer.Kind == avroschema.Union:
		for _, branch := range p.writer.Parts {
			r.visit(pair{p.reader, branch}, "")
		}
	case p.reader.Kind == avroschema.Union:
		r.union(p)
	case p.reader.Kind != p.writer.Kind && !r.readable(p):
		r.refuse(typeMismatch, "In %s, the reader's %s cannot read the writer's %s.",
			r.place(), p.reader.Describe(), p.writer.Describe())
	case p.reader.Kind == avroschema.Array:
		r.visit(pair{p.reader.Parts[0], p.writer.Parts[0]}, "[]")
	case p.reader.Kind == avroschema.Map:
		r.visit(pair{p.reader.Parts[0], p.writer.Parts[0]}, "{}")
	case p.reader.Named != nil:
		r.named(p)
	default:
		r.values(p)
	}
}

func (r *reporter) union(p pair) {
	closest := r.closestBranch(p)
	if r.forValues {
		if closest == nil || !r.readable(pair{closest, p.writer}) {
			closest = cmp.Or(r.branchFor(p), closest)
		}
		if closest != nil {
			r.visit(pair{closest, p.writer}, "")
		}
		return
	}
	r.add(missingUnionBranch, "In %s, no branch of the reader's %s can read the writer's %s.",
		r.place(), p.reader.Describe(), p.writer.Describe())
	// Java stops here, and so does not tell which field of an optional record is wrong.
	if closest != nil {
		r.visit(pair{closest, p.writer}, "")
	}
}

// closestBranch returns the branch of the reader's union that has the kind and the name of the
// writer's type, or nil. A decoder prefers it to an earlier branch that needs a promotion.
func (r *reporter) closestBranch(p pair) (closest *avroschema.Type) {
	for _, branches := range r.candidates(p) {
		for _, branch := range branches {
			switch {
			case !r.spend(1):
				return nil
			case branch.Kind != p.writer.Kind:
			case branch.Named == nil || branch.Name == p.writer.Name:
				return branch
			case closest == nil && r.namesMatch(pair{branch, p.writer}):
				closest = branch
			}
		}
	}
	return closest
}

func (r *reporter) named(p pair) {
	if !slices.ContainsFunc(r.path, func(part string) bool { return part != "" }) {
		defer r.enter(p.reader.Name.Simple)()
	}
	if !r.namesMatch(p) {
		r.refuse(nameMismatch, "In %s, the reader's %s has another name than the writer's %s, and lacks an alias for it.",
			r.place(), p.reader.Describe(), p.writer.Describe())
	}
	switch p.reader.Kind {
	case avroschema.Fixed:
		if p.reader.SizeBytes != p.writer.SizeBytes {
			r.refuse(fixedSizeMismatch, "In %s, the reader's %s has %d bytes, and the writer's has %d.",
				r.place(), p.reader.Describe(), p.reader.SizeBytes, p.writer.SizeBytes)
			return
		}
		r.values(p)
	case avroschema.Enum:
		if first, count := r.missingSymbols(p); count > 0 {
			r.refuse(missingEnumSymbols, "In %s, the reader's %s has no default, and lacks the writer's symbols %s.",
				r.place(), p.reader.Describe(), someOf(first, count))
		}
	default:
		for i := 0; i < len(p.reader.Fields) && !r.isFull() && r.err == nil; i++ {
			r.field(&p.reader.Fields[i], p.writer)
		}
	}
}

func someOf(first []string, count int) string {
	text := fmt.Sprintf("%.100q", first)
	if count > len(first) {
		text += fmt.Sprintf(" and %d more", count-len(first))
	}
	return text
}

func (r *reporter) field(field *avroschema.Field, writer *avroschema.Type) {
	source, second := r.sourceOf(field, writer)
	part := fmt.Sprintf(".%.200s", field.Name)
	if source != nil && second == nil {
		r.visit(pair{field.Type, source.Type}, part)
		return
	}
	defer r.enter(part)()
	switch {
	case second != nil:
		r.refuse(ambiguousAlias, "With its aliases, the reader's field %.200q matches both %.200q and %.200q of the writer's %s.",
			field.Name, source.Name, second.Name, writer.Describe())
	case field.Default == nil:
		r.refuse(missingDefault, "The reader's field %.200q has no default, and the writer's %s lacks it.",
			field.Name, writer.Describe())
	}
}
