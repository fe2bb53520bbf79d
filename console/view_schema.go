package console

import (
	"fmt"
	"strconv"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"kaas/internal/limits"
	"kaas/internal/linediff"
)

// listing is a schema's text, or the difference between two.
type listing struct {
	ID, Title, Summary string
	// Text is shown if there are no Lines.
	Text  string
	Lines []listingLine
	// Cut says that the end is left out.
	Cut bool

	sizeBytes int
}

// listingLine has its numbers in the old and the new text, or 0.
type listingLine struct {
	kind          linediff.Kind
	before, after int
	text          string
}

func textListing(id, title, text string) *listing {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	shown := text[:min(len(text), limits.ConsoleSchemaBytes)]
	return &listing{ID: id, Title: title, Text: shown, Cut: len(shown) < len(text)}
}

// diffListing shows the changed lines with a few around them.
func diffListing(title string, before, after []string) *listing {
	l := &listing{ID: "difference", Title: title}
	lines, shortest := linediff.Compare(before, after)
	var counts [linediff.Skipped + 1]int
	for line := range lines {
		counts[line.Kind]++
		if line.Kind == linediff.Skipped {
			line.Text = formatCount(int64(line.Count)) + " unchanged lines"
		}
		l.add(listingLine{line.Kind, line.Before, line.After, line.Text})
	}
	l.Summary = fmt.Sprintf("%s added, %s removed", formatCount(int64(counts[linediff.Added])), formatCount(int64(counts[linediff.Removed])))
	switch {
	case counts[linediff.Added]+counts[linediff.Removed] == 0:
		l.Summary = "The texts are the same."
	case !shortest:
		l.Summary += "; there are too many changes to align the lines between the first and the last"
	}
	return l
}

func (l *listing) add(line listingLine) {
	roomBytes := limits.ConsoleSchemaBytes - l.sizeBytes
	if l.Cut || len(l.Lines) == limits.ConsoleDifferenceLines {
		l.Cut = true
		return
	}
	if len(line.text) > roomBytes {
		line.text, l.Cut = line.text[:roomBytes], true
	}
	l.sizeBytes += len(line.text)
	l.Lines = append(l.Lines, line)
}

func (l *listing) view() g.Node {
	// The parser drops a line break at the beginning.
	content := h.Pre(g.Text("\n" + visible(l.Text)))
	if l.Lines != nil {
		content = h.Div(h.Class("lines"), g.Map(l.Lines, listingLine.view))
	}
	return h.Section(h.Class("card listing"), h.ID(l.ID),
		h.Div(h.Class("bar"), h.H2(g.Text(l.Title)), h.Span(h.Class("muted"), g.Text(l.Summary))),
		content,
		g.If(l.Cut, noticeView("The rest is left out. kaas schemas show prints a whole schema.")),
	)
}

func (line listingLine) view() g.Node {
	number := func(n int) g.Node { return h.Span(g.If(n > 0, g.Text(strconv.Itoa(n)))) }
	element := [...]string{linediff.Same: "code", linediff.Removed: "del", linediff.Added: "ins", linediff.Skipped: "i"}[line.kind]
	return h.Div(number(line.before), number(line.after), g.El(element, g.Text(visible(line.text))))
}
