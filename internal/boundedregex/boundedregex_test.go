package boundedregex

import (
	"fmt"
	"strings"
	"testing"

	"kaas/internal/limits"
)

const wideRange = `B-\x{1e942}`

func topicNames(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%x.orders-%04d.v1", i*7919, i)
	}
	return names
}

func TestExpensiveExpressionsAreRefused(t *testing.T) {
	t.Parallel()
	twice := func(s string) string { return s + s }
	for _, c := range []struct {
		expression string
		limit      int
	}{
		{"(?i)" + strings.Repeat("["+wideRange+"]", 400), limits.RegexFoldedRunes},
		{"(?si:[" + twice(wideRange) + "])", limits.RegexFoldedRunes},
		{"(?i)" + twice("[B-\U0001e942]"), limits.RegexFoldedRunes},
		{"(?i)" + twice(`[]-\x{0001e942}]`), limits.RegexFoldedRunes},
		{"(?i)" + twice(`[^[:alpha:]\]\101-\x{1e942}]`), limits.RegexFoldedRunes},
		{"(?i)" + twice(`[\d--\x{1e942}]`), limits.RegexFoldedRunes},
		{`\Q[\\E(?i)` + twice("["+wideRange+"]"), limits.RegexFoldedRunes},
		{strings.Repeat(`\pL[\P{Lu}]`, 51), limits.RegexUnicodeClasses},
		{strings.Repeat(`(?:[)]\)`, 51) + strings.Repeat(")", 51), limits.RegexDepth},
		{strings.Repeat(strings.Repeat(".", 900)+"b|", 30), limits.RegexPrefixWork},
		{twice(strings.Repeat(`(?:a|b)\d`, 900) + "|"), limits.RegexPrefixWork},
		{strings.Repeat("a{1000}", 70), limits.GroupRegexSize},
		{strings.Repeat("a", limits.GroupRegexBytes+1), limits.GroupRegexBytes},
	} {
		if _, err := Compile(c.expression); err == nil || !strings.Contains(err.Error(), fmt.Sprint("at most ", c.limit)) {
			t.Errorf("%.50s: %v, want the limit %d", c.expression, err, c.limit)
		}
	}
}

func TestOrdinaryExpressionsMatchWholeTexts(t *testing.T) {
	t.Parallel()
	names := topicNames(1_300)
	for expression, text := range map[string]string{
		strings.Join(names, "|"):                         names[1_299],
		"(?i)(" + strings.Join(names, ")|(") + ")":       strings.ToUpper(names[7]),
		"(?i)" + strings.Repeat("[a-z0-9]x|", 999) + "y": "Y",
		strings.Repeat("["+wideRange+"]", 3):             "abc",
		"(?i)[" + wideRange + "]":                        "b",
		`\Q(?i)` + strings.Repeat("(", 99):               "(?i)" + strings.Repeat("(", 99),
		`\p{Lu}[\pL-]+`:                                  "A-b",
	} {
		pattern, err := Compile(expression)
		if err != nil {
			t.Errorf("%.50s: %v", expression, err)
		} else if !pattern.MatchString(text) || pattern.MatchString(text+"!") {
			t.Errorf("%.50s does not match exactly %q", expression, text)
		}
	}
	if _, err := Compile("a)(b"); err == nil {
		t.Error("unbalanced parentheses are accepted")
	}
}

func TestCheckerSumsItsExpressions(t *testing.T) {
	t.Parallel()
	var checker Checker
	if err := checker.Check("(?i)[" + wideRange + "]"); err != nil {
		t.Fatal(err)
	}
	if checker.Check("(?i)["+wideRange+"]") == nil {
		t.Error("the second expression has a limit of its own")
	}
}

func TestMatchUntilStopsInsideALongText(t *testing.T) {
	t.Parallel()
	pattern, err := Compile("b{1000}|a*")
	if err != nil {
		t.Fatal(err)
	}
	text, calls := strings.Repeat("a", 30_000), 0
	if matches, done := pattern.MatchUntil(text, func() bool { calls++; return calls > 2 }); matches || done {
		t.Errorf("expired: matches %v, done %v", matches, done)
	}
	if matches, done := pattern.MatchUntil(text, func() bool { return false }); !matches || !done {
		t.Errorf("in time: matches %v, done %v", matches, done)
	}
}

// BenchmarkCompile has the slowest expressions known that are within the limits.
func BenchmarkCompile(b *testing.B) {
	fill := func(part string) string { return strings.Repeat(part, 32_000/len(part)) }
	nest := func(inner string) string {
		return strings.Repeat("(?:", limits.RegexDepth-1) + inner + strings.Repeat("|z)", limits.RegexDepth-1)
	}
	var runes, pairs strings.Builder
	for i := range 7_000 {
		runes.WriteRune(rune(0xc000 - 2*i))
		fmt.Fprintf(&pairs, "%c%c|", 'a'+i%26, 'a'+i%23)
	}
	for name, expression := range map[string]string{
		"names":         strings.Join(topicNames(1_300), "|"),
		"folded":        "(?i)[" + wideRange + "]" + fill(`[A-z]`),
		"foldedWords":   "(?i)" + fill(`\W`),
		"unicode":       "(?i)" + nest("["+strings.Repeat(`\p{Lu}\pL`, 50)+"]"),
		"unicodeRepeat": strings.Repeat(`(?:\pL|\pN){600}`, 50),
		"onePass":       `(?:\pL?\pN?\pP?\pS?\pM?-){80}`,
		"nestedClass":   nest("[" + runes.String() + "]"),
		"nestedChoices": nest(pairs.String() + "a"),
		"commonPrefix":  fill(strings.Repeat(".", 30) + "b|"),
		"longPrefix":    strings.Repeat(strings.Repeat(".", 700)+"b|", 2),
		"emptyChoices":  fill("|"),
		"captures":      fill("(a)"),
		"repeats":       strings.Repeat("a{0,1000}", 65),
		"openPosix":     "[" + fill("[:a") + "]",
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := Compile(expression); err != nil {
					b.Fatalf("%.100s", err)
				}
			}
		})
	}
}
