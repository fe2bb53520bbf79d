package avroschema

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/registry/format"
)

// checkName follows Java, which also takes letters and digits beyond ASCII.
func checkName(what, name string) error {
	valid := name != ""
	for i, c := range name {
		// Java tests each half of a surrogate pair, and neither is a letter.
		valid = valid && c <= 0xffff && (c == '_' || unicode.IsLetter(c) || i > 0 && unicode.IsDigit(c))
	}
	if !valid {
		return &format.NameError{What: what, Name: name}
	}
	return nil
}

func checkNames(t *Type) error {
	if err := checkName("name", t.Name.Simple); err != nil {
		return err
	}
	if t.Name.Namespace != "" {
		for part := range strings.SplitSeq(t.Name.Namespace, ".") {
			if err := checkName("part of the namespace", part); err != nil {
				return err
			}
		}
	}
	for _, field := range t.Fields {
		if err := checkName("field name", field.Name); err != nil {
			return err
		}
	}
	for _, symbol := range t.Symbols {
		if err := checkName("symbol", symbol); err != nil {
			return err
		}
	}
	return nil
}

func checkDefinition(t *Type, attributes []*jsontree.Value) error {
	if kind, ok := KindNamed(t.Name.Simple); ok && kind.IsPrimitive() && t.Name.Namespace == "" {
		return errors.New("a primitive type has this name")
	}
	if t.Kind == Fixed && !isInteger(jsontree.Find(attributes, "size"), 32) {
		return errSize
	}
	return checkSymbols(t.Named)
}

func checkSymbols(enum *Named) error {
	for i, symbol := range enum.Symbols {
		if enum.Positions[symbol] != i {
			return fmt.Errorf("it has the symbol %.200q twice", symbol)
		}
	}
	if enum.DefaultSymbol != nil && !enum.HasDefaultSymbol() {
		return fmt.Errorf("its default %.200q is not one of its symbols", enum.DefaultSymbol.Text)
	}
	return nil
}

// HasDefaultSymbol reports whether an enum has a default that is one of its symbols.
func (n *Named) HasDefaultSymbol() bool {
	if n.DefaultSymbol == nil {
		return false
	}
	_, ok := n.Positions[n.DefaultSymbol.Text]
	return ok
}

func checkUnion(union *Type) error {
	seen := map[Name]bool{}
	for _, branch := range union.Parts {
		name := Name{Simple: branch.Kind.String()}
		if branch.Named != nil {
			name = branch.Name
		}
		switch {
		case branch.Kind == Union:
			return errors.New("a union contains a union")
		case seen[name]:
			return fmt.Errorf("a union has the type %.200q twice", name)
		}
		seen[name] = true
	}
	return nil
}

func isInteger(v *jsontree.Value, bits int) bool {
	_, err := strconv.ParseInt(v.Text, 10, bits)
	return v.Kind == jsontree.Number && err == nil
}

func checkDefaults(records []*Type) error {
	c := defaultChecker{known: map[typedValue]bool{}}
	for _, record := range records {
		for _, field := range record.Fields {
			if field.Default == nil || c.fits(field.Type, field.Default, 0) && c.err == nil {
				continue
			}
			if c.err == nil {
				c.err = fmt.Errorf("the default %.200s is not a value of its type, %.200s",
					field.Default.Append(nil, JavaStyle), field.Type.Describe())
			}
			return locate(fmt.Sprintf("%v.%.200s", record.Name, field.Name), c.err)
		}
	}
	return nil
}

type typedValue struct {
	t *Type
	v *jsontree.Value
}

// defaultChecker is as lax as Java: any string passes for bytes, a fixed type or an enum, and a
// union's default may suit any branch.
type defaultChecker struct {
	// known keeps unions of records, and defaults within defaults, from taking exponential time.
	known map[typedValue]bool
	steps int
	err   error
}

func (c *defaultChecker) fits(t *Type, v *jsontree.Value, depth int) bool {
	c.steps++
	if c.err == nil && (c.steps > limits.AvroSteps || depth > limits.AvroNesting) {
		c.err = fmt.Errorf("%w: its default is nested too deeply, or takes too many steps to check", ErrLimit)
	}
	if c.err != nil {
		return false
	}
	switch t.Kind {
	case Null:
		return v.Kind == jsontree.Null
	case Boolean:
		return v.Kind == jsontree.Bool
	case Int, Long:
		const longestText = len("-9223372036854775808")
		return len(v.Text) <= longestText && (isInteger(v, 32) || t.Kind == Long && isInteger(v, 64))
	case Float, Double:
		return v.Kind == jsontree.Number
	case Array, Map:
		misfits := func(item *jsontree.Value) bool { return !c.fits(t.Parts[0], item, depth+1) }
		isContainer := t.Kind == Array && v.Kind == jsontree.Array || t.Kind == Map && v.Kind == jsontree.Object
		return isContainer && !slices.ContainsFunc(v.Items, misfits)
	case Union:
		return slices.ContainsFunc(t.Parts, func(branch *Type) bool { return c.fits(branch, v, depth) })
	case Record:
		return v.Kind == jsontree.Object && c.fitsRecord(t, v, depth+1)
	}
	return v.Kind == jsontree.String
}

func (c *defaultChecker) fitsRecord(t *Type, v *jsontree.Value, depth int) bool {
	key := typedValue{t, v}
	if fits, ok := c.known[key]; ok {
		return fits
	}
	c.known[key] = false // a default that contains itself has no end
	c.steps += RememberSteps + len(t.Fields)
	given := make([]*jsontree.Value, len(t.Fields))
	for _, m := range v.Items {
		c.steps += NameSteps(m.Name)
		if i, ok := t.Positions[m.Name]; ok {
			given[i] = m
		}
	}
	for i, value := range given {
		if value == nil {
			value = t.Fields[i].Default
		}
		if value == nil || !c.fits(t.Fields[i].Type, value, depth) {
			return false
		}
	}
	c.known[key] = true
	return true
}

// RememberSteps is what an entry in a map of results counts toward limits.AvroSteps, so that the
// limit also bounds the memory.
const RememberSteps = 25

// NameSteps is what looking up a name counts toward limits.AvroSteps.
func NameSteps(name string) int { return 1 + len(name)/64 }
