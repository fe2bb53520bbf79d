package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

const (
	// consoleRows is the length of a page of a table, and consoleOverviewRows that on the first page.
	consoleRows         = 50
	consoleOverviewRows = 8
)

// column describes one column of a table. A column with a number sorts by it, largest first.
type column[R any] struct {
	title  string
	text   func(R) string
	number func(R) float64
	// link and tone are optional. A tone is a class of console.css.
	link, tone func(R) string
}

// table is one page of rows, ready for the view.
type table struct {
	ID, Title, Empty string
	Heads            []cell
	Rows             [][]cell
	Range            string
	Previous, Next   string
	// All is the link to the full table.
	All string
}

type cell struct {
	Text, Link, Tone, Sorted string
	Numeric                  bool
}

func textColumn[R any](title string, text func(R) string) column[R] {
	return column[R]{title: title, text: text}
}

func countColumn[R any](title string, count func(R) int64) column[R] {
	return column[R]{title: title, text: func(r R) string { return formatCount(count(r)) }, number: func(r R) float64 { return float64(count(r)) }}
}

func numberColumn[R any](title string, format func(float64) string, number func(R) float64) column[R] {
	return column[R]{title: title, text: func(r R) string { return format(number(r)) }, number: number}
}

func (c column[R]) linked(link func(R) string) column[R] { c.link = link; return c }
func (c column[R]) toned(tone func(R) string) column[R]  { c.tone = tone; return c }

// link returns a relative URL with pairs of names and values as its query.
func link(page string, pairs ...string) string { return withQuery(page, url.Values{}, pairs...) }

// withQuery changes some parameters of a query.
func withQuery(page string, query url.Values, pairs ...string) string {
	query = maps.Clone(query)
	for pair := range slices.Chunk(pairs, 2) {
		query.Set(pair[0], pair[1])
	}
	return page + "?" + query.Encode()
}

// pagedTable sorts rows in place and shows the page that the query asks for. Rows that compare equal keep their order.
func pagedTable[R any](id, title string, query url.Values, rows []R, columns ...column[R]) *table {
	t := &table{ID: id, Title: title, Empty: "None."}
	sortKey, pageKey := id+".sort", id+".page"
	for _, c := range columns {
		key := strings.ToLower(c.title)
		head := cell{Text: c.title, Numeric: c.number != nil, Link: withQuery("", query, sortKey, key, pageKey, "1")}
		head.Sorted = c.sortIfAsked(rows, query.Get(sortKey))
		if query.Get(sortKey) == key {
			head.Link = withQuery("", query, sortKey, "-"+key, pageKey, "1")
		}
		t.Heads = append(t.Heads, head)
	}
	pages := max((len(rows)+consoleRows-1)/consoleRows, 1)
	page, _ := strconv.Atoi(query.Get(pageKey)) // anything else is the first page
	page = min(max(page, 1), pages)
	from, to := (page-1)*consoleRows, min(page*consoleRows, len(rows))
	if pages > 1 {
		t.Range = formatCount(int64(from+1)) + " to " + formatCount(int64(to)) + " of " + formatCount(int64(len(rows)))
	}
	if page > 1 {
		t.Previous = withQuery("", query, pageKey, strconv.Itoa(page-1))
	}
	if page < pages {
		t.Next = withQuery("", query, pageKey, strconv.Itoa(page+1))
	}
	t.Rows = cellsOf(rows[from:to], columns)
	return t
}

// shortTable shows the first rows and links to the page with all of them.
func shortTable[R any](id, title string, rows []R, columns ...column[R]) *table {
	t := &table{ID: id, Title: title, Empty: "None.", All: id, Rows: cellsOf(rows[:min(len(rows), consoleOverviewRows)], columns)}
	t.Range = "All " + formatCount(int64(len(rows)))
	for _, c := range columns {
		t.Heads = append(t.Heads, cell{Text: c.title, Numeric: c.number != nil})
	}
	return t
}

func (t *table) ifEmpty(text string) *table { t.Empty = text; return t }

// sortIfAsked sorts if the table's parameter names this column, and returns the value for aria-sort.
func (c column[R]) sortIfAsked(rows []R, parameter string) string {
	asked, reversed := strings.CutPrefix(parameter, "-")
	if asked != strings.ToLower(c.title) {
		return ""
	}
	descending := (c.number != nil) != reversed
	slices.SortStableFunc(rows, func(a, b R) int {
		if descending {
			a, b = b, a
		}
		if c.number != nil {
			return cmp.Compare(c.number(a), c.number(b))
		}
		return strings.Compare(c.text(a), c.text(b))
	})
	if descending {
		return "descending"
	}
	return "ascending"
}

func cellsOf[R any](rows []R, columns []column[R]) (cells [][]cell) {
	for _, r := range rows {
		line := make([]cell, len(columns))
		for i, c := range columns {
			line[i] = cell{Text: c.text(r), Numeric: c.number != nil}
			if line[i].Text != "" {
				line[i].Text = formatName(line[i].Text)
			}
			if c.link != nil {
				line[i].Link = c.link(r)
			}
			if c.tone != nil {
				line[i].Tone = c.tone(r)
			}
		}
		cells = append(cells, line)
	}
	return cells
}

// matching returns a new slice of the rows whose text contains the filter, in any case.
func matching[R any](rows []R, query url.Values, text func(R) string) (found []R) {
	filter := strings.ToLower(strings.TrimSpace(query.Get("q")))
	for _, r := range rows {
		if filter == "" || strings.Contains(strings.ToLower(text(r)), filter) {
			found = append(found, r)
		}
	}
	return found
}
