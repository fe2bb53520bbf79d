package jsoncheck

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/registry/format/ecmaregex"
)

// What the parts of a checker keep on the heap, besides their texts.
const (
	checkerBytes  = 128
	nodeBytes     = 104
	rulesBytes    = 112
	mapBytes      = 256
	entryBytes    = 56
	propertyBytes = 96
	nameBytes     = 24
)

// builder turns the library's schemas into nodes. It works from a queue, since a chain of $ref can be
// as long as the schema.
type builder struct {
	checker *checker
	nodes   map[*library.Schema]*node
	queue   []*library.Schema
	// resources has nil for a resource without dynamic anchors.
	resources map[*library.Schema]*resource
	patterns  map[*ecmaregex.Pattern]bool
	tags      map[*library.Schema][]tag
	enums     map[*library.Schema]*enum
	constants map[*library.Schema]*enum

	anything, never *node
	err             error
}

func build(root *library.Schema) (*checker, error) {
	b := &builder{
		checker:   &checker{sizeBytes: checkerBytes + 2*nodeBytes},
		nodes:     map[*library.Schema]*node{},
		resources: map[*library.Schema]*resource{},
		patterns:  map[*ecmaregex.Pattern]bool{},
		tags:      map[*library.Schema][]tag{},
		enums:     map[*library.Schema]*enum{},
		constants: map[*library.Schema]*enum{},
		anything:  &node{types: allTypes},
		never:     &node{},
	}
	b.checker.root = b.nodeOf(root)
	for i := 0; i < len(b.queue) && b.err == nil; i++ {
		b.fill(b.queue[i])
		n := b.nodes[b.queue[i]]
		n.stages = n.findStages()
	}
	ecmaregex.AddAutomata(slices.Collect(maps.Keys(b.patterns))...)
	for p := range b.patterns {
		b.keep(p.Bytes())
	}
	return b.checker, b.err
}

func (b *builder) keep(sizeBytes int) { b.checker.sizeBytes += int64(sizeBytes) }

// nodeOf takes the forms in which the library holds a subschema. It returns nil for an absent one.
func (b *builder) nodeOf(subschema any) *node {
	s, _ := subschema.(*library.Schema)
	if s != nil && s.Bool != nil {
		subschema = *s.Bool
	}
	switch {
	case subschema == true:
		return b.anything
	case subschema == false:
		return b.never
	case s == nil:
		return nil
	}
	if b.nodes[s] == nil {
		b.nodes[s] = &node{types: allTypes}
		b.queue = append(b.queue, s)
		b.keep(nodeBytes)
	}
	return b.nodes[s]
}

func (b *builder) nodesOf(subschemas []*library.Schema) []*node {
	nodes := make([]*node, len(subschemas))
	for i, s := range subschemas {
		nodes[i] = b.nodeOf(s)
	}
	b.keep(8 * len(nodes))
	return nodes
}

// targetOf is nodeOf for a schema that a reference leads to.
func (b *builder) targetOf(s *library.Schema) *node {
	n := b.nodeOf(s)
	if n.target == 0 && s.Bool == nil {
		b.checker.targets++
		n.target = b.checker.targets
	}
	return n
}

// isOnlyRef reports whether the schema's draft ignores the keywords beside its $ref.
func isOnlyRef(s *library.Schema) bool { return s.Ref != nil && s.DraftVersion < 2019 }

func (b *builder) fill(s *library.Schema) {
	n := b.nodes[s]
	if isOnlyRef(s) {
		n.logic = &logicRules{allOf: []*node{b.targetOf(s.Ref)}}
		b.keep(rulesBytes)
		return
	}
	if s.Types != nil && !s.Types.IsEmpty() {
		n.types = 0
		for _, name := range s.Types.ToStrings() {
			n.types |= 1 << slices.Index(typeNames[:], name)
		}
	}
	n.constant = b.constantOf(s)
	n.enum = b.enumOf(s)
	n.number = b.numberRules(s)
	n.text = b.stringRules(s)
	n.array = b.arrayRules(s)
	n.object = b.objectRules(s)
	n.logic = b.logicRules(s)
	n.unevaluatedProperties = b.nodeOf(s.UnevaluatedProperties)
	n.unevaluatedItems = b.nodeOf(s.UnevaluatedItems)
	if s.DraftVersion >= 2019 {
		n.resource = b.resourceOf(s)
	}
}

// spanOf takes a negative bound for one that has overflowed, since a schema cannot have such a bound.
func spanOf(least, most *int) span {
	s := span{0, math.MaxInt}
	if least != nil {
		s.least = *least
	}
	if s.least < 0 {
		s.least = math.MaxInt
	}
	if most != nil && *most >= 0 {
		s.most = *most
	}
	return s
}

func (b *builder) patternOf(compiled library.Regexp) *pattern {
	p, _ := compiled.(*pattern)
	if p != nil {
		b.patterns[p.Pattern] = true
	}
	return p
}

func (b *builder) stringRules(s *library.Schema) *stringRules {
	if s.MinLength == nil && s.MaxLength == nil && s.Pattern == nil {
		return nil
	}
	b.keep(nameBytes)
	return &stringRules{spanOf(s.MinLength, s.MaxLength), b.patternOf(s.Pattern)}
}

func (b *builder) arrayRules(s *library.Schema) *arrayRules {
	rules := &arrayRules{
		count:             spanOf(s.MinItems, s.MaxItems),
		unique:            s.UniqueItems,
		prefix:            b.nodesOf(s.PrefixItems),
		rest:              cmp.Or(b.nodeOf(s.Items2020), b.nodeOf(s.Items)),
		restKeyword:       "items",
		contains:          b.nodeOf(s.Contains),
		matches:           spanOf(cmp.Or(s.MinContains, new(1)), s.MaxContains),
		containsEvaluates: s.DraftVersion >= 2020,
	}
	if tuple, ok := s.Items.([]*library.Schema); ok {
		rules.prefix = b.nodesOf(tuple)
		rules.rest = b.nodeOf(s.AdditionalItems)
		rules.restKeyword = "additionalItems"
	}
	if rules.count == spanOf(nil, nil) && !rules.unique && len(rules.prefix) == 0 &&
		rules.rest == nil && rules.contains == nil {
		return nil
	}
	b.keep(rulesBytes)
	return rules
}

func (b *builder) objectRules(s *library.Schema) *objectRules {
	rules := &objectRules{
		count:      spanOf(s.MinProperties, s.MaxProperties),
		byName:     map[string]*property{},
		additional: b.nodeOf(s.AdditionalProperties),
		names:      b.nodeOf(s.PropertyNames),
	}
	for name, subschema := range s.Properties {
		b.propertyOf(rules, name).schema = b.nodeOf(subschema)
	}
	for _, name := range s.Required {
		if p := b.propertyOf(rules, name); !p.required {
			p.required = true
			rules.required = b.appendNames(rules.required, name)
		}
	}
	for name, dependency := range s.Dependencies {
		b.addDependency(b.propertyOf(rules, name), dependency)
	}
	for name, dependency := range s.DependentRequired {
		b.addDependency(b.propertyOf(rules, name), dependency)
	}
	for name, dependency := range s.DependentSchemas {
		b.addDependency(b.propertyOf(rules, name), dependency)
	}
	for compiled, subschema := range s.PatternProperties {
		rules.patterns = append(rules.patterns, patternProperty{b.patternOf(compiled), b.nodeOf(subschema)})
	}
	slices.SortFunc(rules.patterns, func(x, y patternProperty) int {
		return strings.Compare(x.pattern.String(), y.pattern.String())
	})
	if rules.count == spanOf(nil, nil) && len(rules.properties)+len(rules.patterns) == 0 &&
		rules.additional == nil && rules.names == nil {
		return nil
	}
	if len(rules.properties) <= scannedNames {
		rules.byName = nil
	}
	b.keep(rulesBytes + nameBytes*len(rules.patterns) + entryBytes*len(rules.byName))
	return rules
}

func (b *builder) propertyOf(rules *objectRules, name string) *property {
	if rules.byName[name] == nil {
		rules.byName[name] = &property{name: name}
		rules.properties = append(rules.properties, rules.byName[name])
		b.keep(propertyBytes + len(name))
	}
	return rules.byName[name]
}

func (b *builder) appendNames(list []string, names ...string) []string {
	for _, name := range names {
		b.keep(nameBytes + len(name))
	}
	return append(list, names...)
}

func (b *builder) addDependency(p *property, dependency any) {
	switch dependency := dependency.(type) {
	case []string:
		p.needs = b.appendNames(p.needs, dependency...)
	case *library.Schema:
		p.dependents = append(p.dependents, b.nodeOf(dependency))
	}
}

func (b *builder) logicRules(s *library.Schema) *logicRules {
	rules := &logicRules{
		anyOf:     b.unionOf("anyOf", s.AnyOf),
		oneOf:     b.unionOf("oneOf", s.OneOf),
		not:       b.nodeOf(s.Not),
		condition: b.nodeOf(s.If),
		then:      b.nodeOf(s.Then),
		otherwise: b.nodeOf(s.Else),
	}
	refer := func(target *library.Schema, anchor string, isDynamic bool) {
		if isDynamic {
			rules.dynamicRefs = append(rules.dynamicRefs, dynamicRef{anchor, b.targetOf(target)})
			b.keep(nameBytes + len(anchor))
		} else {
			rules.allOf = append(rules.allOf, b.targetOf(target))
		}
	}
	if s.Ref != nil {
		refer(s.Ref, "", false)
	}
	if s.RecursiveRef != nil {
		refer(s.RecursiveRef, recursiveAnchor, s.RecursiveRef.RecursiveAnchor)
	}
	if d := s.DynamicRef; d != nil {
		refer(d.Ref, d.Anchor, d.Anchor != "" && d.Anchor == d.Ref.DynamicAnchor)
	}
	rules.allOf = append(rules.allOf, b.nodesOf(s.AllOf)...)
	if len(rules.allOf)+len(rules.dynamicRefs) == 0 && rules.anyOf == nil && rules.oneOf == nil &&
		rules.not == nil && rules.condition == nil {
		return nil
	}
	b.keep(rulesBytes)
	return rules
}

func (b *builder) resourceOf(s *library.Schema) *resource {
	root, found := privateField[*library.Schema](s, "resource")
	if known, ok := b.resources[root]; ok {
		return known
	}
	var anchors map[string]*library.Schema
	if found {
		anchors, found = privateField[map[string]*library.Schema](root, "dynamicAnchors")
	}
	if !found {
		b.err = fmt.Errorf("the library does not show the dynamic anchors of %.200s", s.Location)
		return nil
	}
	r := &resource{anchors: map[string]*node{}}
	for _, name := range slices.Sorted(maps.Keys(anchors)) {
		r.anchors[name] = b.targetOf(anchors[name])
		b.keep(mapBytes + len(name))
	}
	if root.RecursiveAnchor {
		r.anchors[recursiveAnchor] = b.targetOf(root)
		b.keep(mapBytes)
	}
	if len(r.anchors) == 0 {
		r = nil
	}
	b.resources[root] = r
	return r
}

// privateField reads what the library has resolved but does not export. The alternative is a second
// implementation of each draft's rules for ids. The tests of $dynamicRef fail if a field is renamed.
func privateField[T any](s *library.Schema, name string) (value T, found bool) {
	field := reflect.ValueOf(s).Elem().FieldByName(name)
	if !field.IsValid() {
		return value, false
	}
	return reflect.TypeAssert[T](reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem())
}
