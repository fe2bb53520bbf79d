package jsonschema

import (
	"slices"
	"strings"
)

// disjointDepth bounds the search for what tells two subschemas apart. It also ends cycles.
const disjointDepth = 6

// checkOverlap warns if a value of the writer may fit a second branch of the reader's oneOf, which
// would then refuse it. It looks at the given branches, and only if there is no finding yet.
func (c *checker) checkOverlap(out *outcome, reader *node, index int, writer *node, branches []int) {
	if reader.kind != kindOneOf || out.severity != clean {
		return
	}
	for _, other := range branches {
		if other != index && !c.disjoint(reader.parts[other], writer, disjointDepth) {
			out.warn("ONE_OF_BRANCHES_OVERLAP", partStep(reader, other), "A value of the writer may fit both "+
				"branch %d and branch %d of the reader's oneOf, which then refuses it", index, other)
			return
		}
	}
}

// disjoint reports whether it is certain that no value fits both. It knows types, enums, and required
// properties that tell objects apart.
func (c *checker) disjoint(a, b *node, depth int) bool {
	if a.kind == kindNever || b.kind == kindNever {
		return true
	}
	if depth == 0 || !c.spend(1) {
		return false
	}
	if b.isCombined() || b.kind == kindEnum && !a.isCombined() {
		a, b = b, a
	}
	separate := func(part *node) bool { return c.disjoint(part, b, depth-1) }
	switch {
	case a.kind == kindAllOf:
		return slices.ContainsFunc(a.parts, separate)
	case a.isSum():
		return !slices.ContainsFunc(a.parts, func(part *node) bool { return !separate(part) })
	case a.kind == kindEnum:
		return !slices.ContainsFunc(a.values, func(value string) bool { return c.mayAccept(b, value) })
	case !a.isTyped() || !b.isTyped():
		return false
	case a.kind == kindObject && b.kind == kindObject:
		return c.excludesRequired(a.object, b.object, depth) || c.excludesRequired(b.object, a.object, depth)
	}
	return a.kind != b.kind
}

// isTyped reports whether the node accepts only values of its kind.
func (n *node) isTyped() bool {
	switch n.kind {
	case kindNull, kindBoolean, kindString, kindNumber, kindArray, kindObject:
		return !n.untyped
	}
	return false
}

// mayAccept takes a value in its canonical form.
func (c *checker) mayAccept(n *node, value string) bool {
	if n.kind == kindEnum {
		return c.has(n.values, value)
	}
	c.spend(1)
	kinds := []kind{kindNull, kindBoolean, kindBoolean, kindString, kindArray, kindObject}
	valueKind := kindNumber
	if index := strings.IndexByte(`ntf"[{`, value[0]); index >= 0 {
		valueKind = kinds[index]
	}
	return !n.isTyped() || n.kind == valueKind
}

// excludesRequired reports whether b refuses all values of a property that a requires.
func (c *checker) excludesRequired(a, b *object, depth int) bool {
	for _, name := range a.required {
		own, other := c.find(a.properties, name), c.find(b.properties, name)
		if other == nil && len(b.patterns) == 0 && b.additional.kind == kindNever {
			return true
		}
		if own != nil && other != nil && c.disjoint(own.schema, other.schema, depth-1) {
			return true
		}
	}
	return false
}
