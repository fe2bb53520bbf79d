package jsonschema

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/registry/format/jsondialect"
)

// What a node, and an entry of one of its lists, keep on the heap.
const (
	nodeBytes  = 384
	entryBytes = 48
)

// graph is a schema as the compatibility check reads it.
type graph struct {
	root *node
	// dynamic is set if a $dynamicRef or $recursiveRef was replaced by its first target.
	dynamic bool
	// unevaluated is set if a subschema has unevaluatedProperties or unevaluatedItems.
	unevaluated bool
	sizeBytes   int64
}

// builder turns the library's schemas into nodes. It works from a queue, since a chain of $ref can be
// as long as the schema.
type builder struct {
	compiled *jsondialect.Compiled
	// nodes has an allOf for each schema, whose parts are filled in when it leaves the queue.
	nodes           map[*library.Schema]*node
	queue           []*library.Schema
	anything, never *node
	dynamic         bool
	unevaluated     bool
	err             error
}

func buildGraph(compiled *jsondialect.Compiled) (*graph, error) {
	b := &builder{
		compiled: compiled,
		nodes:    map[*library.Schema]*node{},
		anything: &node{kind: kindAny},
		never:    &node{kind: kindNever},
	}
	root := b.nodeOf(compiled.Root)
	for i := 0; i < len(b.queue) && b.err == nil; i++ {
		b.fill(b.queue[i])
	}
	if b.err != nil {
		return nil, b.err
	}
	g := &graph{root: root, dynamic: b.dynamic, unevaluated: b.unevaluated}
	g.finish()
	return g, nil
}

// nodeOf takes the forms in which the library holds a subschema. An absent one allows any value.
func (b *builder) nodeOf(subschema any) *node {
	s, _ := subschema.(*library.Schema)
	switch {
	case subschema == false, s != nil && s.Bool != nil && !*s.Bool:
		return b.never
	case s == nil, s.Bool != nil:
		return b.anything
	}
	if b.nodes[s] == nil {
		b.nodes[s] = &node{kind: kindAllOf}
		b.queue = append(b.queue, s)
	}
	return b.nodes[s]
}

func (b *builder) nodesOf(subschemas ...*library.Schema) []*node {
	nodes := make([]*node, len(subschemas))
	for i, s := range subschemas {
		nodes[i] = b.nodeOf(s)
	}
	return nodes
}

func (b *builder) fill(s *library.Schema) {
	n := b.nodes[s]
	n.parts = b.partsOf(s)
	if len(n.parts) == 0 {
		n.parts = []*node{b.anything}
	}
	if s.UnevaluatedProperties != nil || s.UnevaluatedItems != nil {
		rest := &node{kind: kindAllOf, parts: n.parts}
		b.unevaluated = true
		n.kind = kindUnevaluated
		n.evaluates.properties = s.UnevaluatedProperties != nil
		n.evaluates.items = s.UnevaluatedItems != nil
		n.parts = append([]*node{rest}, b.nodesOf(s.UnevaluatedProperties, s.UnevaluatedItems)...)
	}
}

// partsOf returns the conditions that a value must all meet.
func (b *builder) partsOf(s *library.Schema) []*node {
	if s.Ref != nil && s.DraftVersion < 2019 {
		return b.nodesOf(s.Ref) // these drafts ignore the keywords beside it
	}
	parts := b.typedParts(s)
	if s.Enum != nil {
		parts = append(parts, enumOf(s.Enum.Values...))
	}
	if s.Const != nil {
		parts = append(parts, enumOf(*s.Const))
	}
	combine := func(k kind, subschemas ...*library.Schema) {
		if len(subschemas) > 0 && subschemas[0] != nil {
			parts = append(parts, &node{kind: k, parts: b.nodesOf(subschemas...)})
		}
	}
	combine(kindAllOf, s.Ref)
	combine(kindAllOf, s.AllOf...)
	combine(kindAnyOf, s.AnyOf...)
	combine(kindOneOf, s.OneOf...)
	combine(kindIf, s.If, s.Then, s.Else)
	combine(kindAllOf, s.RecursiveRef)
	if s.DynamicRef != nil {
		combine(kindAllOf, s.DynamicRef.Ref)
	}
	b.dynamic = b.dynamic || s.RecursiveRef != nil || s.DynamicRef != nil
	if s.Not != nil && b.nodeOf(s.Not) == b.anything {
		return []*node{b.never}
	}
	combine(kindNot, s.Not)
	return parts
}

func enumOf(values ...any) *node {
	n := &node{kind: kindEnum}
	for _, value := range values {
		n.values = append(n.values, canonicalValue(value))
	}
	n.values = sortedSet(n.values)
	return n
}

func sortedSet(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }

func (b *builder) typedParts(s *library.Schema) []*node {
	var parts []*node
	if s.Types != nil {
		for _, name := range s.Types.ToStrings() {
			parts = append(parts, b.typed(s, name))
		}
		return []*node{{kind: kindAnyOf, parts: parts}}
	}
	keywords := b.compiled.Keywords(s)
	for _, name := range []string{"string", "number", "array", "object"} {
		has := func(keyword string) bool { return keywords[keyword] != nil }
		if slices.ContainsFunc(keywordsOf(name), has) {
			part := b.typed(s, name)
			part.untyped = true
			parts = append(parts, part)
		}
	}
	return parts
}

// keywordsOf lists the keywords that restrict the values of one type.
func keywordsOf(typeName string) []string {
	switch typeName {
	case "string":
		return []string{"minLength", "maxLength", "pattern"}
	case "number":
		return []string{"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"}
	case "array":
		return []string{"items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains"}
	}
	return []string{"properties", "patternProperties", "additionalProperties", "required", "minProperties",
		"maxProperties", "propertyNames", "dependencies", "dependentRequired", "dependentSchemas"}
}

func (b *builder) typed(s *library.Schema, typeName string) *node {
	n := &node{}
	switch typeName {
	case "null":
		n.kind = kindNull
	case "boolean":
		n.kind = kindBoolean
	case "string":
		n.kind = kindString
		n.format, _ = b.compiled.Keywords(s)["format"].(string)
		if s.Pattern != nil {
			n.pattern = s.Pattern.String()
		}
	case "number", "integer":
		n.kind = kindNumber
		n.integer = typeName == "integer"
	case "array":
		n.kind = kindArray
		n.array = b.array(s)
		_, isTuple := s.Items.([]*library.Schema)
		n.evaluates.items = s.Items2020 != nil || s.AdditionalItems != nil || s.Items != nil && !isTuple
	case "object":
		n.kind = kindObject
		n.object = b.object(s)
		n.evaluates.properties = s.AdditionalProperties != nil
	}
	n.bounds = boundsOf(s, n.kind)
	return n
}

func (b *builder) array(s *library.Schema) *array {
	a := &array{unique: s.UniqueItems, unusedAdditional: b.anything}
	if s.Contains != nil {
		a.contains = b.nodeOf(s.Contains)
	}
	tuple, isTuple := s.Items.([]*library.Schema)
	switch {
	case s.DraftVersion >= 2020:
		a.tuple = b.nodesOf(s.PrefixItems...)
		a.rest = b.nodeOf(s.Items2020)
	case isTuple:
		a.tuple = b.nodesOf(tuple...)
		a.rest = b.nodeOf(s.AdditionalItems)
	default:
		a.rest = b.nodeOf(s.Items)
		if b.compiled.Keywords(s)["additionalItems"] != nil {
			a.unusedAdditional = b.unusedAdditionalItems(s)
		}
	}
	return a
}

func (b *builder) unusedAdditionalItems(s *library.Schema) *node {
	subschema, err := b.compiled.Subschema(s, "additionalItems")
	b.err = cmp.Or(b.err, err)
	return b.nodeOf(subschema)
}

func (b *builder) object(s *library.Schema) *object {
	o := &object{
		properties: b.members(s.Properties),
		additional: b.nodeOf(s.AdditionalProperties),
		required:   sortedSet(s.Required),
		names:      b.nodeOf(s.PropertyNames),
	}
	for i, p := range o.properties {
		_, o.properties[i].hasDefault = b.compiled.Keywords(s.Properties[p.name])["default"]
	}
	patterns := map[string]*library.Schema{}
	for pattern, subschema := range s.PatternProperties {
		patterns[pattern.String()] = subschema
	}
	o.patterns = b.members(patterns)
	b.addDependencies(o, s)
	return o
}

// addDependencies joins "dependencies" with the two keywords that replaced it in draft 2019-09.
func (b *builder) addDependencies(o *object, s *library.Schema) {
	required := map[string][]string{}
	maps.Copy(required, s.DependentRequired)
	schemas := map[string][]*library.Schema{}
	for name, subschema := range s.DependentSchemas {
		schemas[name] = append(schemas[name], subschema)
	}
	for name, value := range s.Dependencies {
		switch value := value.(type) {
		case []string:
			required[name] = slices.Concat(required[name], value)
		case *library.Schema:
			schemas[name] = append(schemas[name], value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(required)) {
		o.dependentRequired = append(o.dependentRequired, dependency{name, sortedSet(required[name])})
	}
	for _, name := range slices.Sorted(maps.Keys(schemas)) {
		all := &node{kind: kindAllOf, parts: b.nodesOf(schemas[name]...)}
		o.dependentSchemas = append(o.dependentSchemas, member{name: name, schema: all})
	}
}

func (b *builder) members(byName map[string]*library.Schema) []member {
	members := make([]member, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		members = append(members, member{name: name, schema: b.nodeOf(byName[name])})
	}
	return members
}

// finish replaces each combination of one part with that part, and computes the digests and the size.
func (g *graph) finish() {
	targets := map[*node]*node{}
	seen := map[*node]bool{}
	for places := []**node{&g.root}; len(places) > 0; {
		place := places[len(places)-1]
		places = places[:len(places)-1]
		n := unwrap(*place, targets)
		*place = n
		if seen[n] {
			continue
		}
		seen[n] = true
		children := n.children()
		places = append(places, children...)
		label := n.label()
		if g.unevaluated {
			label = fmt.Append(label, n.evaluates)
		}
		n.digest = sha256.Sum256(label)
		entries := len(children) + len(n.values) + 4*len(n.bounds)
		if n.object != nil {
			entries += len(n.object.required) + len(n.object.dependentRequired)
		}
		g.sizeBytes += int64(nodeBytes + entryBytes*entries + len(label))
	}
}

// unwrap follows combinations of one part. In a cycle of them it stops at a member of the cycle.
func unwrap(n *node, targets map[*node]*node) *node {
	var passed []*node
	for n.isCombined() && len(n.parts) == 1 {
		if target, known := targets[n]; known {
			n = target
			break
		}
		targets[n] = n
		passed = append(passed, n)
		n = n.parts[0]
	}
	for _, wrapper := range passed {
		targets[wrapper] = n
	}
	return n
}

// label describes all of a node but its children, whose number and roles follow from it.
func (n *node) label() []byte {
	label := fmt.Appendf(nil, "%s %t %t %d %q %q %q", n.kind, n.untyped, n.integer, len(n.parts), n.values, n.pattern, n.format)
	for _, b := range n.bounds {
		label = fmt.Appendf(label, " %s %s %t", b.keyword.name, b.value, b.exclusive)
	}
	if a := n.array; a != nil {
		label = fmt.Appendf(label, " %d %t %t", len(a.tuple), a.unique, a.contains != nil)
	}
	if o := n.object; o != nil {
		label = fmt.Appendf(label, " %q %q", o.required, o.dependentRequired)
		for _, members := range [][]member{o.properties, o.patterns, o.dependentSchemas} {
			label = append(label, ';')
			for _, m := range members {
				label = fmt.Appendf(label, "%q", m.name)
			}
		}
	}
	return label
}
