// Package avroschema parses Avro schemas. The codec of registry/serde and the schema
// registry both use it, so the registry stores nothing that the commands cannot read.
package avroschema

import (
	"strings"

	"kaas/internal/jsontree"
)

// Kind is one of Avro's types.
type Kind uint8

// The kinds. The primitive ones come first.
const (
	Null Kind = iota
	Boolean
	Int
	Long
	Float
	Double
	Bytes
	String
	Fixed
	Enum
	Record
	Array
	Map
	Union
)

var kindNames = [...]string{"null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"fixed", "enum", "record", "array", "map", "union"}

func (k Kind) String() string { return kindNames[k] }

// IsPrimitive is true for the kinds that need no definition.
func (k Kind) IsPrimitive() bool { return k <= String }

// KindNamed is the inverse of Kind.String.
func KindNamed(name string) (_ Kind, ok bool) {
	for kind, known := range kindNames {
		if name == known {
			return Kind(kind), true
		}
	}
	return 0, false
}

// Type is a parsed schema. Recursive types form cycles. Nothing changes a type after Parse.
type Type struct {
	Kind Kind
	// Parts are a union's branches, or the one type of an array's items or a map's values.
	Parts []*Type
	// Properties are the attributes that the specification does not reserve, in their order. Those
	// of a logical type are among them.
	Properties []*jsontree.Value
	// Named is nil unless this is a record, an enum or a fixed type.
	*Named
}

// Named is what only a record, an enum or a fixed type has.
type Named struct {
	Name    Name
	Aliases []Name
	// Doc is a string, or nil.
	Doc *jsontree.Value
	// Source counts the texts that the parser had read before the one with this definition.
	Source int

	// IsError marks a record that was declared with the type "error".
	IsError bool
	Fields  []Field
	Symbols []string
	// Positions has the index of each field or symbol.
	Positions map[string]int
	// DefaultSymbol is a string, or nil.
	DefaultSymbol *jsontree.Value
	SizeBytes     int
}

// Field is a field of a record.
type Field struct {
	Name string
	Type *Type
	// Doc and Default may be nil.
	Doc, Default *jsontree.Value
	// Order is "descending", "ignore", or empty for ascending.
	Order      string
	Aliases    []string
	Properties []*jsontree.Value
}

// Name is a full name. Joining its parts would copy a long namespace for each name.
type Name struct{ Namespace, Simple string }

// Qualify puts a name into the namespace, unless it has its own.
func Qualify(name, namespace string) Name {
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return Name{name[:dot], name[dot+1:]}
	}
	return Name{namespace, name}
}

func (n Name) String() string {
	if n.Namespace == "" {
		return n.Simple
	}
	return n.Namespace + "." + n.Simple
}

// Label is the full name of a named type, and otherwise the name of its kind.
func (t *Type) Label() string {
	if t.Named == nil {
		return t.Kind.String()
	}
	return t.Name.String()
}

// Describe names the type for a message, with the first branches of a union.
func (t *Type) Describe() string {
	const mostBranches = 8
	if t.Named != nil {
		return t.Kind.String() + " " + t.Label()
	}
	if t.Kind != Union {
		return t.Label()
	}
	var labels []string
	for _, branch := range t.Parts[:min(len(t.Parts), mostBranches)] {
		labels = append(labels, branch.Label())
	}
	if len(t.Parts) > mostBranches {
		labels = append(labels, "...")
	}
	return "union [" + strings.Join(labels, ", ") + "]"
}
