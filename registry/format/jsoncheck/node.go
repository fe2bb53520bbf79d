package jsoncheck

import (
	"strings"

	"kaas/internal/jsontree"
)

// typeSet has a bit for each jsontree.Kind whose values are all allowed, and one for integers.
type typeSet uint8

const (
	integers typeSet = 1 << (jsontree.Object + 1)
	allTypes         = integers - 1
)

// typeNames is indexed by the bits of a typeSet.
var typeNames = [...]string{"null", "boolean", "number", "string", "array", "object", "integer"}

func (t typeSet) has(kind jsontree.Kind) bool { return t&(1<<kind) != 0 }

func (t typeSet) String() string {
	var names []string
	for bit, name := range typeNames {
		if t&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}

// node is a subschema. A group of rules is nil if the subschema has none of its keywords.
type node struct {
	// types is empty for the schema false.
	types  typeSet
	stages stages
	// target numbers the nodes that a reference leads to, from 1. Every cycle has such a node.
	target int
	// resource is nil unless the node's resource has dynamic anchors.
	resource *resource

	constant, enum *enum
	number         *numberRules
	text           *stringRules
	array          *arrayRules
	object         *objectRules
	logic          *logicRules

	unevaluatedProperties, unevaluatedItems *node
}

// resource is a document, or a subschema with an id.
type resource struct {
	// anchors has the targets of $dynamicAnchor, and that of $recursiveAnchor under recursiveAnchor.
	anchors map[string]*node
}

// recursiveAnchor is no valid name of a dynamic anchor.
const recursiveAnchor = "#"

// span has the inclusive bounds of a count.
type span struct{ least, most int }

type stringRules struct {
	length  span
	pattern *pattern
}

type arrayRules struct {
	count  span
	unique bool
	// rest applies to the items after the prefix, and restKeyword is its name in the schema's draft.
	prefix      []*node
	rest        *node
	restKeyword string

	contains *node
	matches  span
	// containsEvaluates is set in the drafts in which unevaluatedItems skips what contains has found.
	containsEvaluates bool
}

type objectRules struct {
	count span
	// properties has each name that a keyword mentions. byName is nil if they are few.
	properties []*property
	byName     map[string]*property
	required   []string
	patterns   []patternProperty
	additional *node
	names      *node
}

// find returns nil for a name that no keyword mentions.
func (o *objectRules) find(name string) *property {
	if o.byName != nil {
		return o.byName[name]
	}
	for _, p := range o.properties {
		if p.name == name {
			return p
		}
	}
	return nil
}

type property struct {
	name string
	// schema is nil for a name that the keyword "properties" lacks.
	schema   *node
	required bool
	// An object with this property must have the others, and must fit the dependent schemas.
	needs      []string
	dependents []*node
}

type patternProperty struct {
	pattern *pattern
	schema  *node
}

// logicRules are the keywords that apply other subschemas to the same value.
type logicRules struct {
	// allOf includes the references with a fixed target.
	allOf        []*node
	dynamicRefs  []dynamicRef
	anyOf, oneOf *union
	not          *node

	condition, then, otherwise *node
}

// dynamicRef leads to the anchor of the outermost resource that has been entered, or else to initial.
type dynamicRef struct {
	anchor  string
	initial *node
}
