package console

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"kaas/console/records"
	"kaas/internal/text"
)

// consoleMergedPartitions is the most partitions of one page. Its links have an offset for each.
const consoleMergedPartitions = 1000

// The messages page has these parameters besides those of its form:
//
//	after    a cursor; read forward from it
//	before   a cursor; read backward from it
//	tail     the topic's id; this is a step of a live tail, which reads forward from after
//	since    when the tail's first page was read, in milliseconds
//
// A cursor has an offset for each partition of the page.

func messagesForm(query url.Values) *form {
	return newForm("messages", "Show", query,
		field{Name: "name", Kind: hiddenField},
		field{Name: "search", Label: "Search", Hint: `text, or a filter such as value.amount > 100`, Wide: true},
		field{Name: "by", Label: "By", Options: []string{"auto", "text", "regex", "key", "header", "filter"}},
		field{Name: "partition", Label: "Partition", Hint: "all", Size: 6},
		field{Name: "from", Label: "From offset or time", Hint: "1200, 2h or 2026-01-31 12:00", Size: 26},
		field{Name: "format", Label: "Show as", Options: []string{"auto", "text", "json", "hex"}})
}

// formQuery leaves out the position and the counts.
func formQuery(query url.Values) url.Values {
	kept := url.Values{}
	for _, f := range messagesForm(query).Fields {
		if f.Value != "" {
			kept.Set(f.Name, f.Value)
		}
	}
	return kept
}

func parseMessageQuery(query url.Values, search records.Query, partitions int) (q messageQuery, err error) {
	q.Search = search
	first := int32(0)
	if text := strings.TrimSpace(query.Get("partition")); text != "" && text != "all" {
		if first, err = parsePartition(text, partitions); err != nil {
			return q, err
		}
		partitions = 1
	} else if partitions > consoleMergedPartitions {
		return q, fmt.Errorf("at most %d partitions are merged; choose one, or use kaas consume", consoleMergedPartitions)
	}
	from := strings.TrimSpace(query.Get("from"))
	offset := int64(unset)
	if from != "" {
		if offset, q.TimeMs, err = parsePosition(from); err != nil {
			return q, err
		}
	}
	q.Raw, q.Backward = query.Get("format") == "hex", query.Has("before") || from == "" && !query.Has("after")
	if q.Backward {
		offset, q.TimeMs = unset, nil
	}
	if query.Has("tail") {
		// A partition that had failed on the first page has no offset, and begins at that page's time.
		sinceMs, _ := strconv.ParseInt(query.Get("since"), 10, 64) // anything else is 0
		offset, q.TimeMs, q.Backward = unset, new(max(sinceMs, 0)), false
	}
	lows, lowErr := parseCursor(query.Get("after"), partitions, offset)
	highs, highErr := parseCursor(query.Get("before"), partitions, unset)
	if lowErr != nil || highErr != nil {
		return q, errors.New("the position in the link is damaged; choose Show to start again")
	}
	for i := range lows {
		if query.Has("tail") && i > strings.Count(query.Get("after"), ".") {
			lows[i] = 0 // the partition is newer than the cursor
		}
		q.Spans = append(q.Spans, span{Partition: first + int32(i), Low: lows[i], High: highs[i], From: lows[i]})
	}
	return q, nil
}

var (
	// fieldCondition begins as value.amount > 100 does.
	fieldCondition = regexp.MustCompile(`^[\s(!]*(value|key|headers)[.\[]\S*\s*(=|!=|<|>)`)
	filterVariable = regexp.MustCompile(`(?i)\b(value|key|headers|topic|partition|offset|timestamp)\b`)
	filterOperator = regexp.MustCompile(`[=<>(]| in `)
	// filterLike begins with a field, or compares a name with something.
	filterLike = regexp.MustCompile(`^[\s(!]*((value|key|headers)[.\[]|[\w.]+(\s*(==|!=|<|>)|\s+=))`)
)

// chooseSearch decides between text and filter. A broken comparison of a field is a filter, so that it is
// refused. For other text that may be meant as a filter, doubt says why it is none.
func chooseSearch(text string) (by string, doubt error) {
	condition := filterVariable.MatchString(text) && filterOperator.MatchString(text)
	if !condition && !filterLike.MatchString(text) {
		return "text", nil
	}
	_, err := records.CompileQuery(records.Query{Filter: text}, consoleDecodeBytes)
	if err == nil && condition || fieldCondition.MatchString(text) {
		return "filter", nil
	}
	return "text", err
}

// searchMethods are the choices of the field By, as the page names them.
var searchMethods = map[string]string{
	"text": "as text", "regex": "as a regular expression", "key": "as a key", "header": "as a header", "filter": "as a filter",
}

// readSearch returns the search of the form, and says how it was read.
func (p *page) readSearch() (q records.Query, method string, err error) {
	by, text := p.Query.Get("by"), p.Query.Get("search")
	automatic := by == "" || by == "auto"
	var doubt error
	if automatic {
		by, doubt = chooseSearch(text)
	}
	q, err = parseSearch(by, text)
	switch {
	case err != nil && automatic && by == "filter":
		err = fmt.Errorf("%w. The search was read as a filter; to find it as text, choose text under By", err)
	case err == nil && doubt != nil:
		p.notice("The search was read as text, because it is no valid filter. The error in %v.", doubt)
	}
	return q, toneIf(!q.IsEmpty(), "searched "+searchMethods[by]), err
}

func parseSearch(by, text string) (q records.Query, _ error) {
	switch by {
	case "text":
		q.Text, q.IgnoreCase = text, true
	case "regex":
		q.Regexp = text
	case "key":
		q.Key = text
	case "header":
		q.Header = text
	case "filter":
		q.Filter = strings.TrimSpace(text)
	default:
		return q, errors.New("a search is by text, regex, key, header or filter")
	}
	_, err := records.CompileQuery(q, consoleDecodeBytes)
	return q, err
}

func parsePartition(text string, partitions int) (int32, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 0 || id >= int64(partitions) {
		return 0, fmt.Errorf("the partition must be a number from 0 to %d", partitions-1)
	}
	return int32(id), nil
}

// parsePosition takes a number for an offset. The offset is unset for a time, which is UTC unless it has a zone.
func parsePosition(position string) (offset int64, timeMs *int64, _ error) {
	if offset, err := strconv.ParseInt(position, 10, 64); err == nil && offset >= 0 {
		return offset, nil, nil
	}
	at, err := text.ParseTime(position, time.Now().UTC())
	if err != nil {
		return unset, nil, fmt.Errorf("%.100q is neither an offset nor a time such as 2026-01-31 12:00:00, 90m or @1769860800", position)
	}
	return unset, new(max(at.UnixMilli(), 0)), nil
}

const cursorBase = 36 // the cursor of many partitions must fit an HTTP header

// cursorOf leaves out the offsets that a failed partition has not resolved.
func cursorOf[T any](spans []T, offset func(T) int64) string {
	texts := make([]string, len(spans))
	for i, s := range spans {
		if n := offset(s); n >= 0 {
			texts[i] = strconv.FormatInt(n, cursorBase)
		}
	}
	return strings.Join(texts, ".")
}

func parseCursor(cursor string, partitions int, missing int64) ([]int64, error) {
	offsets, texts := make([]int64, partitions), strings.Split(cursor, ".")
	for i := range offsets {
		if offsets[i] = missing; i < len(texts) && texts[i] != "" {
			n, err := strconv.ParseUint(texts[i], cursorBase, 63)
			if err != nil {
				return nil, err
			}
			offsets[i] = int64(n)
		}
	}
	return offsets, nil
}
