package jsoncheck

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/jsontree"
	"kaas/registry/format"
)

// These bound a mismatch, which is logged and sent to the client.
const (
	shownNameBytes = 64
	shownPathBytes = 300
	shownRuleBytes = 160
	shownNames     = 5
)

type reason uint8

// The comments say what a failure has besides its keyword.
const (
	wrongType         reason = iota // types
	notListed                       // an *enum
	outOfBounds                     // a *bound
	notMultiple                     // a *divisor
	noMatch                         // a *pattern
	wrongCount                      // the count and its limit
	forbidden                       // the token of the parent
	missing                         // an *objectRules
	missingDependency               // a *property, the index in its needs, and the token of its name
	repeatedItem                    // the tokens of both items
	repeatedName
	unknownTag
	ambiguous
	excluded
	cycle
)

// failure has what is needed to word a mismatch.
type failure struct {
	reason  reason
	types   typeSet
	keyword string
	// at is the token of the value, or of a name that fails propertyNames.
	at      int
	rule    any
	numbers [2]int
}

func (r *run) mismatch(quotesValue bool) *format.Mismatch {
	f := &r.failure
	path, isName := r.pathTo(f.at)
	var problem string
	switch f.reason {
	case missing:
		names := r.missingNames(f.rule.(*objectRules), f.at)
		path = append(path, nameStep(names[0]))
		problem = "it is missing" + describeOthers(names[1:])
	case missingDependency:
		path = append(path, nameStep(f.rule.(*property).needs[f.numbers[0]]))
		problem = "it is missing, and " + quoteName(r.tape.Text(f.numbers[1])) + " depends on it"
	default:
		problem = r.describe(f)
	}
	if isName {
		problem = "as a name, " + problem
	}
	if f.keyword != "" {
		problem += " (" + f.keyword + ")"
	}
	if kind := r.tape.Kind(f.at); quotesValue && !isName && kind != jsontree.Array && kind != jsontree.Object {
		problem += "; the value is " + (&jsontree.Value{Kind: kind, Text: r.tape.Text(f.at)}).String()
	}
	return &format.Mismatch{Path: joinPath(path), Problem: problem}
}

func (r *run) describe(f *failure) string {
	switch rule := f.rule.(type) {
	case *enum:
		if len(rule.entries) == 1 {
			return "it must be " + rule.listing
		}
		return "it must be one of " + rule.listing
	case *bound:
		return "it must be " + rule.want
	case *divisor:
		return "it must be a multiple of " + rule.text
	case *pattern:
		return "it does not match " + strconv.Quote(shorten(rule.String()))
	}
	switch f.reason {
	case wrongType:
		if f.types == 0 {
			f.keyword = "false"
			return "the schema allows no value"
		}
		return fmt.Sprintf("got %s, want %v", typeNames[r.tape.Kind(f.at)], f.types)
	case wrongCount:
		return describeCount(f, r.tape.Kind(f.at))
	case forbidden:
		return "it is not allowed"
	case repeatedItem:
		return fmt.Sprintf("items %d and %d are equal", r.indexOf(f.at, f.numbers[0]), r.indexOf(f.at, f.numbers[1]))
	case repeatedName:
		return "it is given twice"
	case unknownTag:
		return "no branch allows this value"
	case ambiguous:
		return "it fits more than one branch"
	case excluded:
		return "it fits a schema that it must not fit"
	}
	return "the schema refers to itself without end"
}

func describeCount(f *failure, kind jsontree.Kind) string {
	counted := "items"
	switch {
	case kind == jsontree.String:
		counted = "characters"
	case kind == jsontree.Object:
		counted = "properties"
	case strings.HasSuffix(f.keyword, "ontains"):
		counted = "matching items"
	}
	count, limit := f.numbers[0], f.numbers[1]
	if count < limit {
		return fmt.Sprintf("the number of its %s is %d, want at least %d", counted, count, limit)
	}
	return fmt.Sprintf("the number of its %s is %d, want at most %d", counted, count, limit)
}

func (r *run) missingNames(rules *objectRules, object int) []string {
	present := map[*property]bool{}
	for name := object + 1; name < r.tape.Next(object); name = r.tape.Next(name + 1) {
		present[rules.find(r.tape.Text(name))] = true
	}
	var names []string
	for _, name := range rules.required {
		if !present[rules.find(name)] {
			names = append(names, name)
		}
		if len(names) > 1+shownNames {
			break
		}
	}
	return names
}

func describeOthers(names []string) (text string) {
	for i, name := range names {
		switch i {
		case 0:
			text = ", like " + quoteName(name)
		case shownNames:
			text += " and more"
		default:
			text += ", " + quoteName(name)
		}
	}
	return text
}

// indexOf returns the index of the item that is or contains a token.
func (r *run) indexOf(array, at int) (index int) {
	for item := array + 1; r.tape.Next(item) <= at; item = r.tape.Next(item) {
		index++
	}
	return index
}

// pathTo returns the steps from the whole value to a token, and whether the token is a member's name.
func (r *run) pathTo(at int) (path []string, isName bool) {
	t := &r.tape
	for parent := 0; parent != at; {
		child := parent + 1
		if t.Kind(parent) == jsontree.Array {
			index := r.indexOf(parent, at)
			for range index {
				child = t.Next(child)
			}
			path = append(path, "["+strconv.Itoa(index)+"]")
			parent = child
			continue
		}
		for t.Next(child+1) <= at {
			child = t.Next(child + 1)
		}
		path = append(path, nameStep(t.Text(child)))
		if child == at {
			return path, true
		}
		parent = child + 1
	}
	return path, false
}

// nameStep quotes every name that could be taken for something else, since the producer chooses it.
func nameStep(name string) string {
	isOdd := func(c rune) bool {
		return !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '-')
	}
	if name == "" || len(name) > shownNameBytes || strings.ContainsFunc(name, isOdd) {
		return "[" + quoteName(name) + "]"
	}
	return "." + name
}

// joinPath keeps the end of a long path.
func joinPath(path []string) string {
	start, length := "", 0
	for i, step := range slices.Backward(path) {
		length += len(step)
		if length > shownPathBytes && i < len(path)-1 {
			start = "..."
			path = path[i+1:]
			break
		}
	}
	return start + strings.TrimPrefix(strings.Join(path, ""), ".")
}

func quoteName(name string) string { return strconv.Quote(cut(name, shownNameBytes)) }

// shorten bounds a part of a schema.
func shorten(text string) string { return cut(text, shownRuleBytes) }

func cut(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes], "") + "..."
}
