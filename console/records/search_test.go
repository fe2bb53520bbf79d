package records

import (
	"context"
	"errors"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
)

func TestQueries(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := &Record{Topic: "orders", Offset: 9, TimestampMs: 1000, Key: Field{Raw: []byte("42")},
		Value:   Field{Raw: []byte(`{"id":9007199254740993,"amount":10.5,"city":"Zürich","tags":["a.b"]}`)},
		Headers: []batch.Header{{Key: []byte("source"), Value: []byte("shop")}}}
	for q, want := range map[Query]string{
		{Text: "a.b"}: "found", {Text: "Z.rich"}: "", {Text: "ZÜRICH", IgnoreCase: true}: "found", {Text: "shop"}: "found",
		{Regexp: `^42$`}: "found", {Regexp: "Z.rich", Key: "4"}: "", {Key: "42", Header: "source"}: "found", {Header: "source=web"}: "",
		{Filter: `value.amount > 10 && key == "42" && headers.source == "shop" && offset == 9`}: "found",
		{Filter: `value.id == 9007199254740992`}:                                                "", {Filter: `value.city.matches("^Z") && timestamp < timestamp(2)`}: "found",
		{Filter: `value.absent == 1`}: "no such key", {Filter: `value.city`}: "neither true nor false",
		{Filter: `value.`}: "column", {Filter: `offset`}: "true or false", {Filter: `topic.matches(topic)`}: "in quotes", {Regexp: "("}: "missing closing",
		{Filter: `value.amount = 10.5`}: "compare with ==", {Filter: `key="42"`}: "compare with ==",
		{Filter: strings.Repeat("[0,1,2,3,4,5,6,7,8,9].all(x,", 9) + "true" + strings.Repeat(")", 9)}: "cost limit",
	} {
		m, err := CompileQuery(q, 1<<20)
		found := false
		if err == nil {
			found, err = m.Match(t.Context(), r)
		}
		got := map[bool]string{true: "found"}[found]
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
}

func TestLiteralsLoseNoMatch(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	join := func(parts ...string) (text string) {
		for range random.IntN(6) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	for range 3000 {
		expression := join("a", "K", "s", "é", "ab", "|", "(a|k)", "b*", "(ks)+", "(?i)", "a?", ".", "^", `\x{fffd}`, "[kK]", "(ab){0,2}")
		p, err := compilePattern(expression, false)
		testutil.Must(t, err)
		for range 20 {
			text := join("a", "A", "b", "k", "K", "\u212a", "s", "\u017f", "é", "É", "\xff")
			if got := p.in(t.Context(), append([]byte{}, text...)); got != regexp.MustCompile(expression).MatchString(text) {
				t.Fatalf("%q in %q: %v", expression, text, got)
			}
		}
	}
}

func TestLongMatchCanBeCanceled(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	m, err := CompileQuery(Query{Regexp: `[a-c]{900}\d`}, 0)
	testutil.Must(t, err)
	if _, err := m.Match(ctx, &Record{Value: Field{Raw: []byte(strings.Repeat("a", 16<<20))}}); !errors.Is(err, context.Canceled) {
		t.Errorf("the match has ended with %v", err)
	}
}
