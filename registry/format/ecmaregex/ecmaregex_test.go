package ecmaregex

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

const (
	plentyOfSteps = 1 << 30
	// high and low are the halves of 😀.
	high, low = "\xed\xa0\xbd", "\xed\xb8\x80"
)

func mustCompile(t testing.TB, text string) *Pattern {
	t.Helper()
	p, err := Compile(text)
	if err != nil {
		t.Fatalf("%.100s: %v", text, err)
	}
	AddAutomata(p)
	return p
}

// matchWithEach fails if the engines disagree.
func matchWithEach(t testing.TB, p *Pattern, text string) bool {
	t.Helper()
	m := Matcher{pattern: p, text: text, work: plentyOfSteps, maxFrames: maxFrames}
	found := m.searchByBacktracking()
	if p.automaton.code != nil && m.searchByAutomaton() != found {
		t.Errorf("%s with %q: only backtracking says %t", p, text, found)
	}
	return found
}

// Each row is a pattern, a text that it matches, and texts that it does not.
func checkRows(t *testing.T, rows [][]string) {
	t.Helper()
	for _, row := range rows {
		p := mustCompile(t, row[0])
		for i, text := range row[1:] {
			if found := matchWithEach(t, p, text); found != (i == 0) {
				t.Errorf("%s with %q: %t", p, text, found)
			}
		}
	}
}

// Node.js has the same results with the flag u.
var standardRows = [][]string{
	{`^\s+$`, "\t\n\v\f\r \u00a0\u1680\u2000\u200a\u2028\u2029\u202f\u205f\u3000\ufeff", "\u0085", "\u180e", "\u200b"},
	{`^[^\S]\S[\S]$`, "\u3000a\u0085", " \u00a0a", " a\v"},
	{`^.$`, "\u0085", "\n", "\r", "\u2028", "\u2029"},
	{`^a$`, "a", "a\n", "\na"},
	{`(?m:^a$)(?s:.)`, "\ra\u2028", "ba\n"},
	{`^\d\w\b`, "1aé", "٣a", "1é", "1ab"},
	{`^[^][]?$`, "\n", ""},
	{`^[^]*\]$`, "a]", "a"},
	{`^[\b]\cj\0\x41\u0042\u{1F600}\ud83d\ude00\/$`, "\b\n\x00AB😀😀/"},
	{`^.[\ud800-\udfff]$`, "😀" + low, "a😀", "a\ufffd"},
	{`\ud83d`, "a" + high, "😀", low},
	{`(?<=^.)\p{Cs}`, high + high, high},
	{`^\p{Lu}\P{L}\p{sc=Grek}\p{Emoji}\p{Alpha}\p{Zl}\p{Any}$`, "É1α😀é\u2028\n", "é1α😀é\u2028\n"},
	{`^(?i:é[^k]\W(?-i:a))$`, "Éx-a", "É\u212a-a", "Éx\u017fa", "Éx-A"},
	{`^(?=.*\d)(?!.*\s).{3,4}$`, "ab1", "abc", "a 1", "a1", "abcd1"},
	{`(?<!a.*)(?<=b(?=c))`, "bc", "abc", "bd"},
	{`^(?:ab|c){2,3}?$`, "abcc", "ab", "cccc"},
	{`^(?:a*|b)*(?:|c){2}$`, "abac", "ccc"},
	{`^(["']).*?\1$`, `'a'b'`, `'a"`},
	{`^(?:(a)|b)*\1$`, "ab", "aba"},
	{`^\1(a\1)$`, "a", "aa"},
	{`^(?=(a+?))\1b`, "ab", "aab"},
	{`^(?!(a)b)\1a`, "ac", "ab"},
	{`(?<=^\1(éb))c`, "ébébc", "bébc", "béébc"},
	{`^(?:(?<x>a)|(?<x>é))(?i:\k<x>)$`, "éÉ", "éa"},
	{`^[a-z]{300000}$|^b$`, "b", "a"},
}

func TestDialectIsECMA262(t *testing.T) {
	t.Parallel()
	checkRows(t, standardRows)
}

func TestSyntaxThatTheFlagURefuses(t *testing.T) {
	t.Parallel()
	checkRows(t, [][]string{
		{`^\-\_\y\k]{a}x{,2}\c$`, `-_yk]{a}x{,2}\c`},
		{`^[\w-.][+-\d]$`, "--", ",1", "a,"},
		{`^(a)\1\2\101\8\xZ\u12$`, "aa\x02A8xZu12"},
		{`\A(?i)a(?#note)(?P<n>b)\x{e9}\z`, "ABÉ", "ABÉ\n"},
		{`^((?i)a|b)c\Z`, "Bc", "BC"},
		{`^\Q(.\E+$`, "(..", "(a"},
		{`^\p{Digit}++(?>a)\P{Punct}\pL\p{Greek}\p{IsLatin}$`, "1abéαz", "٣abéαz", "1a!éαz"},
		{`^[[:alpha:]_][[:^digit:]][]a][^]]$`, "_a]a", "1a]a", "a1]a", "aa]]"},
	})
}

func TestInvalidPatternNamesItsFault(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`(a`: "not closed", `a)`: "has no (", `[a-`: "not closed", `a\`: "backslash", `a**`: "nothing to repeat",
		`a{2,1}`: "above its maximum", `[b-a]`: "out of order", `\p{Nope}`: "no Unicode property", `\p{L`: "} is missing",
		`\k<a>`: "no group has the name", `(?x)`: "no known kind", `\u{110000}`: "no code point",
		strings.Repeat("(", maxDepth+1):        "levels deep",
		strings.Repeat("a", maxPatternBytes+1): "more than 65536 bytes",
	} {
		if _, err := Compile(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20s: %v, want %s", text, err, want)
		}
	}
}

func TestWorkAndMemoryAreBounded(t *testing.T) {
	long := strings.Repeat("lorem ipsum ", 20_000)
	for _, c := range []struct {
		pattern, text string
		found         bool
		err           error
	}{
		{`^(?!\s*$).+`, long, true, nil},
		{`^((?!<script).)*$`, long, true, nil},
		{`(?=.*!).*$`, long + "!", true, nil},
		{`^(?!\s)(\w+\s?)*$`, long + "!", false, nil},
		{`^(l).*\1`, long, true, nil},
		{`^(?:(.)(?!\1))*$`, long, false, ErrOutOfMemory},
		{`^(a*)*\1$`, strings.Repeat("a", 50) + "!", false, ErrOutOfSteps},
		{`(?=.*!)`, long[:1000], false, ErrOutOfSteps},
		{`(?:){2000000000}`, "", false, ErrOutOfSteps},
	} {
		p, steps := mustCompile(t, c.pattern), 20_000+20*len(c.text)
		var m Matcher
		found, used, err := m.Match(p, c.text, steps)
		if found != c.found || !errors.Is(err, c.err) || used > steps+10 {
			t.Errorf("%s: %t and %v after %d of %d steps", p, found, err, used, steps)
		}
		if cap(m.stack) > maxFrames || p.automaton.code != nil && cap(m.stack) > attemptFrames {
			t.Errorf("%s: the stack has %d frames", p, cap(m.stack))
		}
		if _, again, _ := m.Match(p, c.text, steps); again != used {
			t.Errorf("%s: %d steps, and then %d", p, used, again)
		}
	}
}

func TestSmallestAutomataAreBuiltInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, texts := range [][]string{{`a{60000}`, `b{60000}`, `c`}, {`b{60000}`, `c`, `a{60000}`}} {
		var all []*Pattern
		for _, text := range texts {
			p, err := Compile(text)
			testutil.Must(t, err)
			all = append(all, p)
		}
		AddAutomata(all...)
		for _, p := range all {
			if built := p.automaton.code != nil; built == (p.text[0] == 'b') {
				t.Errorf("among %v, the automaton of %s: %t", texts, p, built)
			}
		}
	}
}

// expand picks a template and fills each _ with another, and at last with one of the leaves.
func expand(random *rand.Rand, depth int, templates, leaves []string) string {
	if depth == 0 {
		return leaves[random.IntN(len(leaves))]
	}
	text := templates[random.IntN(len(templates))]
	for strings.Contains(text, "_") {
		text = strings.Replace(text, "_", expand(random, random.IntN(depth), templates, leaves), 1)
	}
	return text
}

func TestEnginesAgree(t *testing.T) {
	t.Parallel()
	random := testutil.Rand(t)
	templates := strings.Fields(`__ ___ _|_ (_)* (_)+? (?:_)? (_){2,3} (_){2,}? (?i:_) (?m:_) (?s:_)
		(?=_) (?!_) (?<=_) (?<!_) ^_$`)
	leaves := strings.Fields(`a b é . ^ $ \b \B \d [^a] \p{Lu} \s () []`)
	for i := 0; i < 1000 && !t.Failed(); i++ {
		p := mustCompile(t, expand(random, random.IntN(5), templates, leaves))
		for range 10 {
			matchWithEach(t, p, expand(random, random.IntN(3), []string{"__", "___"},
				[]string{"", "a", "b", "É", "é", "1", "\r", high}))
		}
	}
}
