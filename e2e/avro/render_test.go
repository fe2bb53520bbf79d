//go:build e2e

package avro

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kaas/registry/format"
)

// renderer writes a schema in one of its many spellings.
type renderer struct {
	*generator
	named   []*node
	defined map[*node]bool
	// unclear is set for a name whose meaning depends on the version of Java's library.
	unclear bool
}

// input moves some named types into references.
func (g *generator) input(root *node) (in format.Input, ok bool) {
	r := &renderer{generator: g, named: namedOf(reachable(nil, root)), defined: map[*node]bool{}}
	for len(r.named) > 0 && g.oneIn(5) {
		if n := pick(g, r.named...); !r.defined[n] {
			in.References = append(in.References, format.Reference{Name: n.fullName(), Text: r.schema(n, "")})
		}
	}
	in.Text = r.schema(root, "")
	return in, !r.unclear
}

func isRecursive(n *node) bool {
	return slices.ContainsFunc(n.fields, func(f *field) bool { return slices.Contains(reachable(nil, f.of), n) })
}

// use spells the name of a type that has been defined. Since 1.12, Java knows a record only after
// its fields, and so resolves a short name differently where it could also mean another type.
func (r *renderer) use(n *node, namespace string) string {
	hasRival := slices.ContainsFunc(r.named, func(other *node) bool {
		return other != n && other.name == n.name && (other.namespace == "" || other.namespace == namespace)
	})
	if n.namespace == "" && namespace != "" && (hasRival || isRecursive(n)) {
		r.unclear = true
	}
	if n.namespace == namespace && !hasRival && r.oneIn(2) {
		return n.name
	}
	return n.fullName()
}

// object puts the attributes first, so that a repeated name has the value from members.
func (r *renderer) object(attributes []string, members ...string) string {
	r.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return "{" + strings.Join(slices.Concat(attributes, members), pick(r.generator, ",", ", ", ",\r\n\t")) + "}"
}

func list[T any](items []T, text func(T) string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = text(item)
	}
	return "[" + strings.Join(texts, ",") + "]"
}

func (r *renderer) schema(n *node, namespace string) string {
	kind := `"type":` + strconv.Quote(n.kind)
	switch {
	case r.defined[n]:
		return strconv.Quote(r.use(n, namespace))
	case n.isNamed():
		return r.object(n.attributes, append(r.definition(n, namespace), kind)...)
	case n.kind == "union":
		return list(n.parts, func(branch *node) string { return r.schema(branch, namespace) })
	case n.kind == "array":
		return r.object(n.attributes, kind, `"items":`+r.schema(n.parts[0], namespace))
	case n.kind == "map":
		return r.object(n.attributes, kind, `"values":`+r.schema(n.parts[0], namespace))
	case len(n.attributes) > 0 || r.oneIn(8):
		return r.object(n.attributes, kind)
	}
	return strconv.Quote(n.kind)
}

func (r *renderer) definition(n *node, namespace string) (members []string) {
	r.defined[n] = true
	switch {
	case n.namespace == namespace && r.oneIn(2):
		members = []string{`"name":` + strconv.Quote(n.name)}
	case n.namespace != "" && r.oneIn(2):
		members = []string{`"name":` + strconv.Quote(n.fullName()), `"namespace":"ignored"`}
	default:
		members = []string{`"name":` + strconv.Quote(n.name), `"namespace":` + strconv.Quote(n.namespace)}
	}
	if len(n.aliases) > 0 {
		members = append(members, `"aliases":`+list(n.aliases, strconv.Quote))
	}
	switch n.kind {
	case "fixed":
		return append(members, fmt.Sprint(`"size":`, n.size))
	case "enum":
		if n.defaultSymbol && len(n.symbols) > 0 {
			members = append(members, `"default":`+strconv.Quote(n.symbols[0]))
		}
		return append(members, `"symbols":`+list(n.symbols, strconv.Quote))
	}
	return append(members, `"fields":`+list(n.fields, func(f *field) string { return r.field(f, n.namespace) }))
}

func (r *renderer) field(f *field, namespace string) string {
	members := []string{`"name":` + strconv.Quote(f.name), `"type":` + r.schema(f.of, namespace)}
	if len(f.aliases) > 0 {
		members = append(members, `"aliases":`+list(f.aliases, strconv.Quote))
	}
	value := r.value(f.of, 3)
	// Java throws when it checks an object against a recursive record.
	throws := strings.Contains(value, "{") && slices.ContainsFunc(reachable(nil, f.of), isRecursive)
	if f.hasDefault && value != "" && !throws {
		members = append(members, `"default":`+value)
	}
	return r.object(f.attributes, members...)
}

// value returns the JSON of a value of n, or "" if it finds none within the depth.
func (r *renderer) value(n *node, depth int) string {
	g := r.generator
	switch n.kind {
	case "null":
		return "null"
	case "boolean":
		return "false"
	case "int":
		return pick(g, "0", "-2147483648")
	case "long":
		return pick(g, "1", "9007199254740993")
	case "float", "double":
		return pick(g, "0", "0.0", "-1.25", "1E-7", "3.4028235e38", "100000000.0")
	case "bytes", "fixed", "string", "enum":
		return pick(g, `""`, `"Z"`, `"\u0000\u00ff"`)
	}
	if depth == 0 || n.kind == "union" && len(n.parts) == 0 {
		return ""
	}
	switch n.kind {
	case "union":
		return r.value(pick(g, n.parts...), depth-1)
	case "array":
		return "[" + r.value(n.parts[0], depth-1) + "]"
	case "map":
		return "{}"
	}
	var members []string
	for _, f := range n.fields {
		value := r.value(f.of, depth-1)
		if value == "" {
			return ""
		}
		members = append(members, strconv.Quote(f.name)+":"+value)
	}
	return r.object(nil, members...)
}
