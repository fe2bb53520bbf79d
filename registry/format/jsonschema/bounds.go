package jsonschema

import (
	"math/big"
	"slices"
	"strconv"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/jsontree"
)

// boundKeyword is a keyword with a number. Its rules are named after it.
type boundKeyword struct {
	name, rule string
	// stricter is the sign of a change that lets fewer values fit. It is 0 for multipleOf.
	stricter int
}

var (
	minLength        = boundKeyword{"minLength", "MIN_LENGTH", 1}
	maxLength        = boundKeyword{"maxLength", "MAX_LENGTH", -1}
	minimum          = boundKeyword{"minimum", "MINIMUM", 1}
	maximum          = boundKeyword{"maximum", "MAXIMUM", -1}
	exclusiveMinimum = boundKeyword{"exclusiveMinimum", "EXCLUSIVE_MINIMUM", 1}
	exclusiveMaximum = boundKeyword{"exclusiveMaximum", "EXCLUSIVE_MAXIMUM", -1}
	multipleOf       = boundKeyword{"multipleOf", "MULTIPLE_OF", 0}
	minItems         = boundKeyword{"minItems", "MIN_ITEMS", 1}
	maxItems         = boundKeyword{"maxItems", "MAX_ITEMS", -1}
	minContains      = boundKeyword{"minContains", "MIN_CONTAINS", 1}
	maxContains      = boundKeyword{"maxContains", "MAX_CONTAINS", -1}
	minProperties    = boundKeyword{"minProperties", "MIN_PROPERTIES", 1}
	maxProperties    = boundKeyword{"maxProperties", "MAX_PROPERTIES", -1}
)

func boundsOf(s *library.Schema, k kind) []bound {
	var bounds []bound
	number := func(keyword *boundKeyword, value *big.Rat, exclusive bool) {
		if value != nil {
			bounds = append(bounds, bound{keyword, value, exclusive})
		}
	}
	count := func(keyword *boundKeyword, value *int) {
		if value != nil {
			number(keyword, big.NewRat(int64(*value), 1), false)
		}
	}
	switch k {
	case kindString:
		count(&minLength, s.MinLength)
		count(&maxLength, s.MaxLength)
	case kindArray:
		count(&minItems, s.MinItems)
		count(&maxItems, s.MaxItems)
		count(&minContains, s.MinContains)
		count(&maxContains, s.MaxContains)
	case kindObject:
		count(&minProperties, s.MinProperties)
		count(&maxProperties, s.MaxProperties)
	case kindNumber:
		number(&minimum, s.Minimum, false)
		number(&maximum, s.Maximum, false)
		number(&multipleOf, s.MultipleOf, false)
		if s.DraftVersion == 4 {
			number(&minimum, s.ExclusiveMinimum, true)
			number(&maximum, s.ExclusiveMaximum, true)
		} else {
			number(&exclusiveMinimum, s.ExclusiveMinimum, false)
			number(&exclusiveMaximum, s.ExclusiveMaximum, false)
		}
	}
	return bounds
}

// bound returns nil if the node lacks the keyword.
func (n *node) bound(keyword *boundKeyword) *bound {
	index := slices.IndexFunc(n.bounds, func(b bound) bool { return b.keyword == keyword })
	if index < 0 {
		return nil
	}
	return &n.bounds[index]
}

func (b bound) String() string {
	if b.value.IsInt() {
		return jsontree.CanonicalNumber(b.value.Num().String())
	}
	nearest, _ := b.value.Float64()
	return strconv.FormatFloat(nearest, 'g', -1, 64)
}

// steps is the cost of computing with the number.
func (b bound) steps() int { return 4 + (b.value.Num().BitLen()+b.value.Denom().BitLen())/8 }

// compareBounds judges each keyword by itself. A minimum does not stand in for an exclusiveMinimum.
func (c *checker) compareBounds(out *outcome, reader, writer *node) {
	for _, r := range reader.bounds {
		name, rule := r.keyword.name, r.keyword.rule
		if r.keyword == &minContains || r.keyword == &maxContains {
			continue // see compareContains
		}
		w := writer.bound(r.keyword)
		if w == nil {
			out.refuse(rule+"_ADDED", step{keyword: name}, "The reader has %s %v, and the writer has none", name, r)
			continue
		}
		if !c.spend(r.steps() + w.steps()) {
			return
		}
		if change := boundChange(r, *w); change != "" {
			out.refuse(rule+change, step{keyword: name}, "The reader has %s %v, and the writer has %v", name, r, *w)
		} else if r.exclusive && !w.exclusive && r.value.Cmp(w.value) == 0 {
			out.warn("EXCLUSIVE_"+rule+"_ADDED", step{keyword: name},
				"The reader excludes the %s %v, which the writer allows", name, r)
		}
	}
}

// boundChange returns the end of the broken rule's name, or nothing.
func boundChange(reader, writer bound) string {
	divides := func(divisor, dividend bound) bool {
		return divisor.value.Sign() != 0 && new(big.Rat).Quo(dividend.value, divisor.value).IsInt()
	}
	switch stricter := reader.keyword.stricter; {
	case stricter == 0 && divides(reader, writer):
		return ""
	case stricter == 0 && divides(writer, reader):
		return "_EXPANDED"
	case stricter == 0:
		return "_CHANGED"
	case reader.value.Cmp(writer.value) != stricter:
		return ""
	case stricter > 0:
		return "_INCREASED"
	}
	return "_DECREASED"
}
