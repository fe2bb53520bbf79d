package records

import (
	"bytes"
	"context"
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"

	"kaas/internal/boundedregex"
	"kaas/internal/limits"
)

// pattern is a regular expression. Package regexp reads some 100 MB/s, and bytes.Contains many GB/s, so
// the expression only runs on data that has a literal which every match needs.
type pattern struct {
	*boundedregex.Pattern
	// literals are alternatives. There are none if no such set is known.
	literals []literal
	// isLiteral says that finding a literal is a match.
	isLiteral   bool
	lowered     []byte
	speller     speller
	interrupted error
}

// literal is in lower case if it is folded.
type literal struct {
	text   []byte
	folded bool
}

func compilePattern(expression string, ignoreCase bool) (*pattern, error) {
	if ignoreCase {
		expression = "(?i)" + expression
	}
	compiled, err := boundedregex.CompileSearch(expression)
	if err != nil {
		return nil, err
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	p := &pattern{Pattern: compiled, literals: neededLiterals(parsed)}
	p.isLiteral = parsed.Op == syntax.OpLiteral && len(p.literals) == 1 && utf8.RuneCount(p.literals[0].text) == len(parsed.Rune)
	return p, nil
}

func neededLiterals(re *syntax.Regexp) (best []literal) {
	const alternatives = 8 // each is a pass over the data
	switch {
	case re.Op == syntax.OpLiteral:
		if l := literalOf(re); len(l.text) > 0 {
			return []literal{l}
		}
	case re.Op == syntax.OpCapture, re.Op == syntax.OpPlus, re.Op == syntax.OpRepeat && re.Min > 0:
		return neededLiterals(re.Sub[0])
	case re.Op == syntax.OpConcat:
		for _, part := range re.Sub {
			if found := neededLiterals(part); shortest(found) > shortest(best) {
				best = found
			}
		}
	case re.Op == syntax.OpAlternate:
		for _, part := range re.Sub {
			found := neededLiterals(part)
			if best = append(best, found...); len(found) == 0 || len(best) > alternatives {
				return nil
			}
		}
	}
	return best
}

func shortest(literals []literal) int {
	if len(literals) == 0 {
		return 0
	}
	return len(slices.MinFunc(literals, func(a, b literal) int { return len(a.text) - len(b.text) }).text)
}

// literalOf returns the longest run that can be compared as bytes. U+FFFD also matches invalid UTF-8, and
// only ASCII is folded here.
func literalOf(re *syntax.Regexp) literal {
	best := literal{folded: re.Flags&syntax.FoldCase != 0}
	var run []byte
	for _, r := range re.Rune {
		switch {
		case r == utf8.RuneError || !utf8.ValidRune(r) || best.folded && r >= utf8.RuneSelf:
			run = nil
		case best.folded:
			run = append(run, byte(unicode.ToLower(r)))
		default:
			run = utf8.AppendRune(run, r)
		}
		if len(run) > len(best.text) {
			best.text = run
		}
	}
	return best
}

func (p *pattern) inRecord(ctx context.Context, r *Record) bool {
	if p.inAnySpelling(ctx, r.Value.Text()) || p.inAnySpelling(ctx, r.Key.Text()) {
		return true
	}
	for _, h := range r.Headers {
		if p.in(ctx, h.Key) || p.inAnySpelling(ctx, h.Value) {
			return true
		}
	}
	return false
}

func (p *pattern) inAnySpelling(ctx context.Context, data []byte) bool {
	if p.in(ctx, data) {
		return true
	}
	plain := p.speller.plain(data)
	return p.speller.sawWanted || p.in(ctx, plain)
}

func (p *pattern) in(ctx context.Context, data []byte) bool {
	switch {
	case data == nil, len(p.literals) > 0 && !p.hasLiteral(data):
		return false
	case p.isLiteral:
		return true
	case p.Size*len(data) <= limits.RegexUninterruptedSteps:
		return p.Match(data)
	}
	matches, done := p.MatchUntil(string(data), func() bool { return ctx.Err() != nil })
	if !done {
		p.interrupted = ctx.Err()
	}
	return matches
}

func (p *pattern) takeInterruption() (err error) {
	err, p.interrupted = p.interrupted, nil
	return err
}

func (p *pattern) hasLiteral(data []byte) bool {
	var lowered []byte
	for _, l := range p.literals {
		if l.folded && lowered == nil {
			lowered = p.lower(data)
		}
		if l.folded && bytes.Contains(lowered, l.text) || !l.folded && bytes.Contains(data, l.text) {
			return true
		}
	}
	return false
}

// lower folds ASCII, and the two other letters that fold to it.
func (p *pattern) lower(data []byte) []byte {
	p.lowered = slices.Grow(p.lowered[:0], len(data))[:len(data)]
	lowered, all := p.lowered, byte(0)
	for i, b := range data {
		lowered[i], all = lowerCase[b], all|b
	}
	if all >= utf8.RuneSelf {
		lowered = bytes.ReplaceAll(bytes.ReplaceAll(lowered, []byte("\u212a"), []byte("k")), []byte("\u017f"), []byte("s"))
	}
	return lowered
}

var lowerCase = func() (table [256]byte) {
	for b := range table {
		if table[b] = byte(b); 'A' <= b && b <= 'Z' {
			table[b] += 'a' - 'A'
		}
	}
	return table
}()
