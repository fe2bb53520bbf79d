package boundedregex

import (
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
	"strings"

	"kaas/internal/limits"
)

// Pattern is a compiled expression.
type Pattern struct {
	*regexp.Regexp
	// Size is the number of steps that matching takes for each character, at the worst.
	Size int
}

// Compile compiles an expression that must match a text as a whole.
func Compile(expression string) (*Pattern, error) { return compile(expression, `\A(?:`, `)\z`) }

// CompileSearch compiles an expression that may match any part of a text.
func CompileSearch(expression string) (*Pattern, error) { return compile(expression, "", "") }

func compile(expression, before, after string) (*Pattern, error) {
	var cost parseCost
	openQuote := cost.add(expression)
	if err := cost.check(); err != nil {
		return nil, err
	}
	parts, err := parse(expression) // by itself: "a)(b" must not be helped by what is put around it
	if err != nil {
		return nil, err
	}
	if openQuote {
		expression += `\E`
	}
	compiled, err := regexp.Compile(before + expression + after)
	if err != nil {
		return nil, err
	}
	return &Pattern{compiled, parts}, nil
}

// Checker validates expressions without compiling them. The limits on parsing apply to all that one
// Checker has seen, so a list of expressions costs no more than one. The zero value is ready.
type Checker struct{ cost parseCost }

// Check returns an error for an expression that is invalid or exceeds a limit.
func (c *Checker) Check(expression string) error {
	c.cost.add(expression)
	if err := c.cost.check(); err != nil {
		return err
	}
	_, err := parse(expression)
	return err
}

func parse(expression string) (parts int, err error) {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return 0, err
	}
	if parts = size(parsed); parts > limits.GroupRegexSize {
		return 0, fmt.Errorf("with repetitions expanded it has %d parts, at most %d are allowed", parts, limits.GroupRegexSize)
	}
	return parts, nil
}

// MatchUntil matches a text of any length. It asks expired first and then about every
// limits.RegexUninterruptedSteps; done is false if that stopped it.
func (p *Pattern) MatchUntil(text string, expired func() bool) (matches, done bool) {
	if expired() {
		return false, false
	}
	if p.Size*len(text) <= limits.RegexUninterruptedSteps {
		return p.MatchString(text), true
	}
	reader := &expiringReader{text: strings.NewReader(text), every: max(limits.RegexUninterruptedSteps/p.Size, 1), expired: expired}
	matches = p.MatchReader(reader)
	return matches && !reader.stopped, !reader.stopped
}

// expiringReader ends its text early, which is the only way to interrupt a match.
type expiringReader struct {
	text    *strings.Reader
	every   int // runes between two calls of expired
	expired func() bool
	runes   int
	stopped bool
}

func (r *expiringReader) ReadRune() (rune, int, error) {
	r.runes++
	if r.stopped = r.stopped || r.runes%r.every == 0 && r.expired(); r.stopped {
		return 0, 0, io.EOF
	}
	return r.text.ReadRune()
}
