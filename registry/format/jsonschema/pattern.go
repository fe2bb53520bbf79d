package jsonschema

import (
	"errors"
	"strings"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/registry/format"
	"kaas/registry/format/ecmaregex"
)

// The steps of a comparison are longer than those of a match.
const (
	compileSteps        = 100
	compileStepsPerByte = 10
	matchStepsPerStep   = 8
)

// patternText stands in for a compiled pattern. Schemas have patterns in the syntax of JavaScript,
// Java and Python, and the registry validates no values, so it does not compile them.
type patternText string

func (p patternText) String() string { return string(p) }

// MatchString implements the library's Regexp. Nothing validates a value with these patterns.
func (patternText) MatchString(string) bool { panic("jsonschema: a pattern was not compiled") }

// checkPattern refuses only what is wrong in every syntax.
func checkPattern(pattern string) (library.Regexp, error) {
	if err := checkStructure(pattern); err != nil {
		if _, invalid := ecmaregex.Compile(pattern); invalid != nil {
			return nil, err
		}
	}
	return patternText(pattern), nil
}

func checkStructure(pattern string) error {
	groups := 0
	inClass := false
	canRepeat := false
	for i := 0; i < len(pattern); i++ {
		char := pattern[i]
		switch {
		case strings.HasPrefix(pattern[i:], `\Q`):
			quoted, _, _ := strings.Cut(pattern[i:], `\E`)
			i += len(quoted) + 1
		case char == '\\':
			i++
			if i == len(pattern) {
				return errors.New("it ends with a backslash")
			}
		case inClass:
			inClass = char != ']'
		case char == '[':
			inClass = true
			i += leadingBracketBytes(pattern[i+1:])
		case char == '(':
			groups++
		case char == ')':
			groups--
			if groups < 0 {
				return errors.New("a ) has no (")
			}
		case !canRepeat && (char == '*' || char == '+'):
			return errors.New("a * or + has nothing to repeat")
		}
		canRepeat = char != '(' && char != '|'
	}
	if inClass || groups > 0 {
		return errors.New("a ( or [ is not closed")
	}
	return nil
}

// leadingBracketBytes skips a ] at the start of a class. Java takes it as a character if another
// one follows, and JavaScript as the end of an empty class.
func leadingBracketBytes(class string) int {
	for _, start := range []string{"]", "^]"} {
		rest, found := strings.CutPrefix(class, start)
		next := strings.IndexAny(rest, "[]")
		if found && next >= 0 && rest[next] == ']' {
			return len(start)
		}
	}
	return 0
}

// matches reports whether a pattern of patternProperties applies to a name. It is not decided for
// a pattern of another syntax, or for a match that the check of a record would give up.
func (c *checker) matches(pattern, name string) (found, decided bool) {
	if !c.spend(1 + len(pattern)/bytesPerStep) {
		return false, false
	}
	compiled, known := c.patterns[pattern]
	if !known {
		compiled = c.compilePattern(pattern)
		c.patterns[pattern] = compiled
	}
	if compiled == nil {
		return false, false
	}
	found, used, err := c.matcher.Match(compiled, name, format.CheckSteps(len(name)))
	decided = c.spend(used/matchStepsPerStep) && err == nil
	return found && decided, decided
}

// compilePattern returns nil for another syntax, or a pattern that exceeds a limit.
func (c *checker) compilePattern(pattern string) *ecmaregex.Pattern {
	if !c.spend(compileSteps + compileStepsPerByte*len(pattern)) {
		return nil
	}
	compiled, err := ecmaregex.Compile(pattern)
	if err != nil {
		return nil
	}
	c.spend(4 * ecmaregex.AddAutomata(compiled))
	return compiled
}
