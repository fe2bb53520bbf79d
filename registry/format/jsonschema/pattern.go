package jsonschema

import (
	"errors"
	"strings"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/boundedregex"
)

// Steps for compiling a pattern. Unicode classes and case folding make a short pattern expensive.
const (
	compileSteps      = 100
	unicodeClassSteps = 500
	flagsSteps        = 30_000
	// matchWorkPerStep is the number of instructions, times characters, that count as one step.
	matchWorkPerStep = 16
)

// patternText stands in for a compiled pattern. Schemas have patterns in the syntax of JavaScript,
// Java and Python, and the registry validates no values, so it does not compile them.
type patternText string

func (p patternText) String() string { return string(p) }

// MatchString implements the library's Regexp. Nothing validates a value with these patterns.
func (patternText) MatchString(string) bool { panic("jsonschema: a pattern was not compiled") }

// checkPattern refuses only what is wrong in every syntax.
func checkPattern(pattern string) (library.Regexp, error) {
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
				return nil, errors.New("it ends with a backslash")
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
				return nil, errors.New("a ) has no (")
			}
		case !canRepeat && (char == '*' || char == '+'):
			return nil, errors.New("a * or + has nothing to repeat")
		}
		canRepeat = char != '(' && char != '|'
	}
	if inClass || groups > 0 {
		return nil, errors.New("a ( or [ is not closed")
	}
	return patternText(pattern), nil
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
// a pattern that Go's engine, which takes linear time, cannot run.
func (c *checker) matches(pattern, name string) (found, decided bool) {
	if !c.spend(1 + len(pattern)/bytesPerStep) {
		return false, false
	}
	compiled, known := c.patterns[pattern]
	if !known {
		compiled = c.compilePattern(pattern)
		c.patterns[pattern] = compiled
	}
	if compiled == nil || !c.spend(compiled.Size*len(name)/matchWorkPerStep) {
		return false, false
	}
	return compiled.MatchString(name), true
}

// compilePattern returns nil for another syntax, or a pattern that exceeds a limit.
func (c *checker) compilePattern(pattern string) *boundedregex.Pattern {
	steps := compileSteps + 10*len(pattern) + unicodeClassSteps*strings.Count(strings.ToLower(pattern), `\p`)
	if strings.Count(pattern, "(?") > strings.Count(pattern, "(?:") {
		steps += flagsSteps
	}
	if !c.spend(steps) {
		return nil
	}
	compiled, err := boundedregex.CompileSearch(pattern)
	if err != nil {
		return nil
	}
	c.spend(10 * compiled.Size)
	return compiled
}
