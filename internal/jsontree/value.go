// Package jsontree holds JSON as it was typed. encoding/json loses the order of members, drops all
// but the last of a repeated name, and replaces broken characters, each without an error.
package jsontree

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Kind is one of JSON's types.
type Kind uint8

// The kinds of values.
const (
	Null Kind = iota
	Bool
	Number
	String
	Array
	Object
)

// Value is a scalar, or an array or object with its items in their order.
type Value struct {
	Kind Kind
	// Name is set in a member of an object.
	Name string
	// Text is a string's contents, or the literal of another scalar.
	Text  string
	Items []*Value
}

// Find returns nil if no member has the name.
func Find(members []*Value, name string) *Value {
	for _, m := range members {
		if m.Name == name {
			return m
		}
	}
	return nil
}

// Member returns nil if the object lacks the name.
func (v *Value) Member(name string) *Value { return Find(v.Items, name) }

// SortedByName returns an object's members in the order of their names, and leaves the object alone.
func SortedByName(members []*Value) []*Value {
	if len(members) < 2 {
		return members
	}
	return slices.SortedFunc(slices.Values(members), func(a, b *Value) int {
		return strings.Compare(a.Name, b.Name)
	})
}

// Depth is the number of arrays and objects around the innermost part of the value.
func (v *Value) Depth() int {
	if v.Kind != Array && v.Kind != Object {
		return 0
	}
	deepest := 0
	for _, item := range v.Items {
		deepest = max(deepest, item.Depth())
	}
	return 1 + deepest
}

// String describes the value in an error.
func (v *Value) String() string {
	switch v.Kind {
	case Array:
		return "an array"
	case Object:
		return "an object"
	case String:
		return fmt.Sprintf("%.60q", v.Text)
	}
	return fmt.Sprintf("%.60s", v.Text)
}

// Native returns maps, lists and scalars. convert gives the value of each number and string.
func (v *Value) Native(convert func(*Value) any) any {
	switch v.Kind {
	case Null:
		return nil
	case Bool:
		return v.Text == "true"
	case Array:
		list := make([]any, len(v.Items))
		for i, item := range v.Items {
			list[i] = item.Native(convert)
		}
		return list
	case Object:
		members := make(map[string]any, len(v.Items))
		for _, item := range v.Items {
			members[item.Name] = item.Native(convert)
		}
		return members
	}
	return convert(v)
}

// Scalar returns a string, or the Go number that is nearest to a literal.
func (v *Value) Scalar() any {
	if v.Kind == String {
		return v.Text
	}
	if n, err := strconv.ParseInt(v.Text, 10, 64); err == nil {
		return n
	}
	if n, err := strconv.ParseUint(v.Text, 10, 64); err == nil {
		return n
	}
	return v.Float()
}

// Float reads a number, or the name of one that JSON lacks.
func (v *Value) Float() float64 {
	f, _ := strconv.ParseFloat(v.Text, 64) // infinite if it is out of range
	return f
}
