package serde

import (
	"cmp"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/jsontree"
)

// The library validates maps of interfaces and computes with fractions of big integers, which takes
// ten times as long as sending the record. usualSchema is a shortcut for the keywords that most
// schemas have. It only ever proves that a value is valid. The library judges each value that it
// does not accept, and so words all errors.

// usualSteps bounds the nesting of schemas in the proof, which also ends a cycle of references.
const usualSteps = 64

// usualSchema accepts nothing unless isUsual is set.
type usualSchema struct {
	*jsonschema.Schema
	isUsual bool
	// kinds has a bit for each jsontree.Kind that the keyword "type" allows in full.
	kinds    uint8
	integers bool

	// allOf includes the target of $ref.
	allOf, anyOf, oneOf []*usualSchema
	properties          map[string]*usualSchema
	// These are nil if any value is allowed.
	otherProperties, items *usualSchema
	bounds                 []usualBound
}

// usualBound is a minimum if side is 1, and a maximum if it is -1.
type usualBound struct {
	nearest float64
	side    int
	// admitsInteger is set if the bound is inclusive, and a small integer.
	admitsInteger bool
}

// usualSchemas has the schemas that have been converted.
type usualSchemas map[*jsonschema.Schema]*usualSchema

func (all usualSchemas) of(s *jsonschema.Schema) *usualSchema {
	if u, known := all[s]; known || s == nil {
		return u
	}
	u := &usualSchema{Schema: s, isUsual: hasOnlyUsualKeywords(s), properties: map[string]*usualSchema{}}
	all[s] = u // before its parts, which may refer to it
	u.setKinds()
	if !u.isUsual {
		return u
	}
	u.allOf, u.anyOf, u.oneOf = all.ofEach(s.AllOf), all.ofEach(s.AnyOf), all.ofEach(s.OneOf)
	if s.Ref != nil {
		u.allOf = append(u.allOf, all.of(s.Ref))
	}
	for name, property := range s.Properties {
		u.properties[name] = all.of(property)
	}
	if other, ok := s.AdditionalProperties.(*jsonschema.Schema); ok {
		u.otherProperties = all.of(other)
	} else if s.AdditionalProperties == false {
		u.otherProperties = &usualSchema{}
	}
	items, _ := s.Items.(*jsonschema.Schema)
	u.items = all.of(cmp.Or(items, s.Items2020))
	u.addBound(s.Minimum, 1, true)
	u.addBound(s.ExclusiveMinimum, 1, false)
	u.addBound(s.Maximum, -1, true)
	u.addBound(s.ExclusiveMaximum, -1, false)
	return u
}

func (all usualSchemas) ofEach(schemas []*jsonschema.Schema) (converted []*usualSchema) {
	for _, s := range schemas {
		converted = append(converted, all.of(s))
	}
	return converted
}

func hasOnlyUsualKeywords(s *jsonschema.Schema) bool {
	_, isTuple := s.Items.([]*jsonschema.Schema)
	_, isLinear := s.Pattern.(*regexp.Regexp)
	schemas := cmp.Or(s.RecursiveRef, s.Not, s.If, s.PropertyNames, s.UnevaluatedProperties,
		s.Contains, s.UnevaluatedItems, s.ContentSchema)
	entries := len(s.PatternProperties) + len(s.Dependencies) + len(s.DependentRequired) +
		len(s.DependentSchemas) + len(s.PrefixItems) + len(s.Extensions)
	return schemas == nil && entries == 0 && !isTuple && (s.Pattern == nil || isLinear) &&
		(s.Bool == nil || *s.Bool) && s.DynamicRef == nil && s.AdditionalItems == nil && !s.UniqueItems &&
		s.ContentEncoding == nil && s.ContentMediaType == nil && s.MultipleOf == nil
}

func (u *usualSchema) setKinds() {
	if u.Types == nil || u.Types.IsEmpty() {
		u.kinds = math.MaxUint8
		return
	}
	names := u.Types.ToStrings()
	for kind, name := range [...]string{
		jsontree.Null: "null", jsontree.Bool: "boolean", jsontree.Number: "number",
		jsontree.String: "string", jsontree.Array: "array", jsontree.Object: "object",
	} {
		if slices.Contains(names, name) {
			u.kinds |= 1 << kind
		}
	}
	u.integers = slices.Contains(names, "integer")
}

// exactIntegers is the size below which a float64 holds every integer.
const exactIntegers = 1 << 53

func (u *usualSchema) addBound(bound *big.Rat, side int, inclusive bool) {
	if bound != nil {
		nearest, _ := bound.Float64()
		isSmall := bound.IsInt() && math.Abs(nearest) < exactIntegers
		u.bounds = append(u.bounds, usualBound{nearest, side, inclusive && isSmall})
	}
}

// accepts also makes sure of what validate asks of all numbers, even where no keyword looks at them.
func (u *usualSchema) accepts(v *jsontree.Value) bool {
	return hasOnlyShortNumbers(v) && u.proves(v, usualSteps)
}

func hasOnlyShortNumbers(v *jsontree.Value) bool {
	for _, item := range v.Items {
		if !hasOnlyShortNumbers(item) {
			return false
		}
	}
	if v.Kind != jsontree.Number {
		return true
	}
	for i := range len(v.Text) {
		if v.Text[i] > '9' { // an exponent
			_, err := parseDecimal(v.Text)
			return err == nil
		}
	}
	return len(v.Text) <= decimalDigits
}

func (u *usualSchema) proves(v *jsontree.Value, steps int) bool {
	if u == nil {
		return true
	}
	if !u.isUsual || steps == 0 {
		return false
	}
	if u.kinds&(1<<v.Kind) == 0 && !(u.integers && v.Kind == jsontree.Number && isIntegerLiteral(v.Text)) {
		return false
	}
	if u.Const != nil && !isText(*u.Const, v) {
		return false
	}
	if u.Enum != nil && !slices.ContainsFunc(u.Enum.Values, func(value any) bool { return isText(value, v) }) {
		return false
	}
	if u.Format != nil && (u.Format.Name == "regex" || v.Kind == jsontree.String && u.Format.Validate(v.Text) != nil) {
		return false
	}
	return u.provesContents(v, steps-1) && u.provesBranches(v, steps-1)
}

// isText knows the constants that have one spelling.
func isText(constant any, v *jsontree.Value) bool {
	switch constant := constant.(type) {
	case string:
		return v.Kind == jsontree.String && v.Text == constant
	case bool:
		return v.Kind == jsontree.Bool && v.Text == strconv.FormatBool(constant)
	}
	return constant == nil && v.Kind == jsontree.Null
}

func (u *usualSchema) provesBranches(v *jsontree.Value, steps int) bool {
	for _, part := range u.allOf {
		if !part.proves(v, steps) {
			return false
		}
	}
	for _, branches := range [...][]*usualSchema{u.anyOf, u.oneOf} {
		if len(branches) == 0 {
			continue
		}
		// The other branches are known to fail only if their type does not match.
		var only *usualSchema
		for _, branch := range branches {
			if branch.kinds&(1<<v.Kind) == 0 && !(branch.integers && v.Kind == jsontree.Number) {
				continue
			}
			if only != nil {
				return false
			}
			only = branch
		}
		if only == nil || !only.proves(v, steps) {
			return false
		}
	}
	return true
}

func isWithin(count int, least, most *int) bool {
	return (least == nil || count >= *least) && (most == nil || count <= *most)
}

func (u *usualSchema) provesContents(v *jsontree.Value, steps int) bool {
	switch v.Kind {
	case jsontree.Number:
		return u.provesBounds(v)
	case jsontree.String:
		if cmp.Or(u.MinLength, u.MaxLength) != nil && !isWithin(utf8.RuneCountInString(v.Text), u.MinLength, u.MaxLength) {
			return false
		}
		return u.Pattern == nil || u.Pattern.MatchString(v.Text)
	case jsontree.Array:
		for _, item := range v.Items {
			if !u.items.proves(item, steps) {
				return false
			}
		}
		return isWithin(len(v.Items), u.MinItems, u.MaxItems)
	case jsontree.Object:
		for _, member := range v.Items {
			if !cmp.Or(u.properties[member.Name], u.otherProperties).proves(member, steps) {
				return false
			}
		}
		return u.hasRequired(v) && isWithin(len(v.Items), u.MinProperties, u.MaxProperties)
	}
	return true
}

// hasRequired takes linear time if the members have the order of the list.
func (u *usualSchema) hasRequired(v *jsontree.Value) bool {
	next := 0
	for _, name := range u.Required {
		at := slices.IndexFunc(v.Items[next:], func(member *jsontree.Value) bool { return member.Name == name })
		if at < 0 && jsontree.Find(v.Items[:next], name) == nil {
			return false
		}
		next += at + 1
	}
	return true
}

// provesBounds compares rounded numbers. Rounding keeps their order, but can make them equal.
func (u *usualSchema) provesBounds(v *jsontree.Value) bool {
	if len(u.bounds) == 0 {
		return true
	}
	number := v.Float()
	for _, bound := range u.bounds {
		order := cmp.Compare(number, bound.nearest)
		if order != bound.side && !(order == 0 && bound.admitsInteger && isIntegerLiteral(v.Text)) {
			return false
		}
	}
	return true
}
