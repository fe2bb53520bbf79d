package jsondialect

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"kaas/internal/limits"
	"kaas/registry/format"
)

const (
	// levelBytes is what a level of nesting adds to a path besides its name.
	levelBytes = 8
	// scalarShare divides the path of a value that is no subschema. Only an error keeps that path.
	scalarShare = 8
	// loadedBytes bounds the names and strings of all documents. The library reads a reference
	// again for each URL that leads to it.
	loadedBytes = 8 * limits.RegistrySchemaBytes
)

// census counts what makes the library slow, before the library sees it. A $ref may point at any
// object or boolean, so each of them counts as a subschema, wherever it stands.
type census struct {
	values, subschemas, links int
	pathBytes, textBytes      int
}

// NewCensus is the Admit of a Source that refuses a schema above the registry's limits.
func NewCensus() func(document any) error {
	c := &census{}
	return func(document any) error { return c.add(document, place{targets: map[string]bool{}}) }
}

// place is where a value stands in its document.
type place struct {
	depth, pathBytes int
	// targets are the values of $ref that were seen below the same id.
	targets map[string]bool
}

func (p place) below(nameBytes int) place {
	return place{p.depth + 1, p.pathBytes + levelBytes + nameBytes, p.targets}
}

// TooComplex returns an error that wraps format.ErrTooComplex.
func TooComplex(text string, args ...any) error {
	return fmt.Errorf("%w: %s", format.ErrTooComplex, fmt.Sprintf(text, args...))
}

// TooDeep returns the error for a schema that exceeds limits.JSONSchemaNesting.
func TooDeep() error {
	return TooComplex("it is nested more than %d levels deep; move parts into $defs", limits.JSONSchemaNesting)
}

func (c *census) add(value any, at place) error {
	c.values++
	switch value.(type) {
	case map[string]any, bool:
		c.subschemas++
		c.pathBytes += at.pathBytes
	default:
		c.pathBytes += at.pathBytes / scalarShare
	}
	if err := c.check(at); err != nil {
		return err
	}
	switch value := value.(type) {
	case string:
		c.textBytes += len(value)
	case json.Number:
		c.textBytes += len(value)
		return checkNumber(string(value))
	case []any:
		for _, item := range value {
			if _, isList := item.([]any); isList { // lists of many shapes have one hash in the library
				c.links++
				c.subschemas++
			}
			if err := c.add(item, at.below(0)); err != nil {
				return err
			}
		}
	case map[string]any:
		return c.addObject(value, at)
	}
	return nil
}

func (c *census) addObject(members map[string]any, at place) error {
	for _, keyword := range []string{"$id", "id", "$anchor", "$dynamicAnchor"} {
		if id, ok := members[keyword].(string); ok && !strings.HasPrefix(id, "#/") {
			c.links++
			at.pathBytes += len(id) // each $ref below is resolved against it
			at.targets = map[string]bool{}
		}
	}
	for name, member := range members {
		c.textBytes += len(name)
		switch name {
		case "$ref", "$dynamicRef", "$recursiveRef":
			if target, ok := member.(string); ok && !at.targets[target] {
				at.targets[target] = true
				c.links++
			}
		case "enum", "required", "type":
			c.addObjectsOf(member)
		}
		if err := c.add(member, at.below(len(name))); err != nil {
			return err
		}
	}
	return c.check(at)
}

// addObjectsOf counts the objects of a list, which the library may have to compare with each other.
func (c *census) addObjectsOf(list any) {
	items, _ := list.([]any)
	for _, item := range items {
		if _, isObject := item.(map[string]any); isObject {
			c.links++
		}
	}
}

func (c *census) check(at place) error {
	const remedy = "; split it into several subjects"
	switch {
	case at.depth > limits.JSONSchemaNesting:
		return TooDeep()
	case c.values > limits.JSONSchemaValues:
		return TooComplex("it has more than %d JSON values"+remedy, limits.JSONSchemaValues)
	case c.subschemas > limits.JSONSchemaSubschemas:
		return TooComplex("it has more than %d objects and booleans"+remedy, limits.JSONSchemaSubschemas)
	case c.links*c.subschemas > limits.JSONSchemaLinkWork:
		return TooComplex("it has too many ids, $ref targets and structured enum values for its size" + remedy)
	case c.pathBytes > limits.JSONSchemaPathBytes:
		return TooComplex("the paths of its subschemas have more than %d bytes together; "+
			"shorten its names and ids, or move parts into $defs", limits.JSONSchemaPathBytes)
	case c.textBytes > loadedBytes:
		return TooComplex("with its references it has more than %d bytes"+remedy, loadedBytes)
	}
	return nil
}

// checkNumber refuses a number that is slow to compute with, since the library keeps all digits.
func checkNumber(literal string) error {
	digits, exponentText, hasExponent := strings.Cut(strings.ToLower(literal), "e")
	exponent, err := strconv.ParseInt(exponentText, 10, 32)
	if hasExponent && err != nil || max(int64(len(digits)), exponent, -exponent) > limits.JSONSchemaNumberDigits {
		return TooComplex("the number %.40s has more than %d digits", literal, limits.JSONSchemaNumberDigits)
	}
	return nil
}
