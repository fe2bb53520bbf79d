package console

import (
	"fmt"
	"math"
	"net/url"
	"strings"
	"testing"
	"time"

	"kaas/internal/linediff"
	"kaas/registry/state"
)

// pageOf has every part of a page, with text in every place.
func pageOf(text string) *page {
	query := url.Values{"q": {text}}
	to, bytes := withQuery("", query), excerptOf([]byte(text), 100)
	decoded := excerpt{Data: bytes.Data, Size: 1000, Decoded: text, Problem: text}
	decoded.Schema = &schemaUse{version: &state.Version{Subject: ":." + text + ":" + text}}
	cells := []cell{{Text: text}, {Text: text, Link: to, Sorted: text, Numeric: true}, {Text: text, Tone: text}}
	facts := []fact{{text, text, to, text}, {Title: text, Value: text}}
	forms := newForm(to, text, nil, field{Name: text, Value: text, Kind: hiddenField}, field{Label: text, Hint: text, Value: text},
		field{Hint: text, Value: text, Kind: linesField}, field{Value: text, Options: []string{text}}).changing()
	return &page{
		Title: text, Section: "Topics", Footer: text, Query: query, Filter: "topics", Actions: facts, Form: forms, Confirm: forms, Notices: []string{text}, Facts: facts,
		User: text, OffersLogin: true, Plots: []plot{{Title: text, Legend: []legendEntry{{text, text}}}},
		Pair:    []*table{{ID: text, Title: text, Empty: text, Range: text, All: to}},
		Tables:  []*table{{ID: text, Range: text, Previous: to, Next: to, Heads: cells, Rows: [][]cell{cells}}},
		Listing: &listing{ID: text, Title: text, Summary: text, Lines: []listingLine{{text: text}, {kind: linediff.Added, text: text}}, Cut: true},
		Browser: &browser{Title: text, Status: text, Empty: text, Continue: to, Follow: to, Tail: to, Notices: []string{text}, Format: "text", Links: facts, Messages: []message{
			{Problem: text},
			{Key: bytes, Value: decoded, Headers: [][2]excerpt{{bytes, bytes}}, MoreHeaders: 1},
			{Key: excerpt{Size: -1}, Value: excerpt{Size: -1}, Headers: [][2]excerpt{{}}},
		}},
	}
}

func TestTextsAddNoMarkup(t *testing.T) {
	plain, special := fmt.Sprint(pageOf("x").view()), fmt.Sprint(pageOf(`"'></title><b>`).view())
	for _, character := range []string{"<", ">", `"`, "'"} {
		expect(t, "the number of "+character, strings.Count(special, character), strings.Count(plain, character))
	}
}

func TestPlotScalesAndLeavesGaps(t *testing.T) {
	var history []*point
	for i, value := range []float64{0, 2, math.NaN(), 1, 4} {
		history = append(history, &point{time: time.Unix(int64(5*i), 0), p50: value})
	}
	line := series{"p50", func(at *point) float64 { return at.p50 }}
	if drawn := drawPlot("", history[:1], 1000, formatShort, line); drawn.SVG != nil {
		t.Errorf("one point is drawn as %s", drawn.SVG)
	}
	svg := fmt.Sprint(drawPlot("", history, 1000, formatShort, line).SVG)
	for _, want := range []string{`class="ink1" d="M18 126L141 68M388 97L512 10"`, ">0<", ">2<", ">4<", ">00:00:00<", ">00:00:20<"} {
		if !strings.Contains(svg, want) {
			t.Errorf("no %s in %s", want, svg)
		}
	}
}
