package jsonschema

import (
	"crypto/sha256"
	"math/big"
)

// kind is the one thing that a node checks. The text of a kind appears in messages.
type kind string

const (
	kindAny     kind = "any value"
	kindNever   kind = "no value"
	kindNull    kind = "null"
	kindBoolean kind = "a boolean"
	kindString  kind = "a string"
	kindNumber  kind = "a number"
	kindArray   kind = "an array"
	kindObject  kind = "an object"
	kindEnum    kind = "an enum"
	kindAllOf   kind = "allOf"
	kindAnyOf   kind = "anyOf"
	kindOneOf   kind = "oneOf"
	// kindNot has one part.
	kindNot kind = "not"
	// kindIf has the parts if, then and else.
	kindIf kind = "if"
	// kindUnevaluated has three parts: the rest of its schema, unevaluatedProperties and unevaluatedItems.
	kindUnevaluated kind = "unevaluated"
)

// node is a subschema in a form that is the same for all drafts. A subschema with keywords of several
// kinds is an allOf of one node for each, and a list of types is an anyOf. A $ref is replaced by its
// target, so the nodes form a graph with cycles.
type node struct {
	kind kind
	// untyped is set if the schema has the keywords of a type without naming it. Values of all other
	// types then fit.
	untyped bool
	integer bool

	parts []*node
	// values are the items of an enum in their canonical form, sorted.
	values []string
	// bounds are the numeric keywords that the schema has.
	bounds []bound

	pattern, format string
	object          *object
	array           *array
	// evaluates says whether a keyword covers all other properties, and all other items. Even the
	// schema true differs from an absent one there: it exempts them from an unevaluated* keyword.
	evaluates struct{ properties, items bool }

	// digest covers all but the children.
	digest [sha256.Size]byte
}

type bound struct {
	keyword *boundKeyword
	value   *big.Rat
	// exclusive is draft 4's flag beside minimum or maximum.
	exclusive bool
}

// member is a subschema under a name or a pattern. Lists of them are sorted by name.
type member struct {
	name       string
	schema     *node
	hasDefault bool
}

type dependency struct {
	name     string
	required []string
}

type object struct {
	properties, patterns []member
	additional           *node
	// required is sorted.
	required          []string
	names             *node
	dependentRequired []dependency
	dependentSchemas  []member
}

type array struct {
	tuple []*node
	// rest applies to the items after the tuple.
	rest *node
	// unusedAdditional is additionalItems without a tuple, where it has no effect.
	unusedAdditional *node
	unique           bool
	// contains is nil without that keyword.
	contains *node
}

func (n *node) isCombined() bool { return n.kind == kindAllOf || n.isSum() }

func (n *node) isSum() bool { return n.kind == kindAnyOf || n.kind == kindOneOf }

func (n *node) String() string {
	if n.integer {
		return "an integer"
	}
	return string(n.kind)
}

// children returns the places of all nodes that this one points at, in a fixed order.
func (n *node) children() []**node {
	var places []**node
	for i := range n.parts {
		places = append(places, &n.parts[i])
	}
	if o := n.object; o != nil {
		places = append(places, &o.additional, &o.names)
		for _, members := range [][]member{o.properties, o.patterns, o.dependentSchemas} {
			for i := range members {
				places = append(places, &members[i].schema)
			}
		}
	}
	if a := n.array; a != nil {
		places = append(places, &a.rest, &a.unusedAdditional)
		for i := range a.tuple {
			places = append(places, &a.tuple[i])
		}
		if a.contains != nil {
			places = append(places, &a.contains)
		}
	}
	return places
}
