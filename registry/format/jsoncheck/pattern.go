package jsoncheck

import (
	"errors"
	"fmt"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/ecmaregex"
)

type pattern struct{ *ecmaregex.Pattern }

// MatchString implements the library's Regexp. The library only compiles these patterns.
func (*pattern) MatchString(string) bool { panic("jsoncheck: a pattern was matched without a budget") }

// patterns compiles the patterns of one schema.
type patterns struct {
	byText    map[string]*pattern
	textBytes int
}

func (all *patterns) compile(text string) (library.Regexp, error) {
	if p := all.byText[text]; p != nil {
		return p, nil
	}
	all.textBytes += len(text)
	if all.textBytes > limits.RegistrySchemaBytes {
		return nil, errors.New("the patterns of the schema and its references are too long")
	}
	compiled, err := ecmaregex.Compile(text)
	if err != nil {
		return nil, err
	}
	all.byText[text] = &pattern{compiled}
	return all.byText[text], nil
}

// matches reports whether a pattern matches any part of a text.
func (r *run) matches(p *pattern, text string) bool {
	if !r.spend(1) {
		return false
	}
	found, used, err := r.matcher.Match(p.Pattern, text, r.steps)
	if err != nil {
		r.stop(fmt.Errorf("%w: the pattern %q %w", format.ErrOutOfSteps, shorten(p.String()), err))
	}
	return r.spend(used) && found
}
