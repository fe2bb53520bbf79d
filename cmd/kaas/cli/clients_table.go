package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"kaas/broker/traffic"
	"kaas/internal/clock"
	"kaas/internal/text"
)

// readableNameWidth is the width below which a column is left out before a name is cut further.
const readableNameWidth = 12

var (
	// leastWidths has the columns that may be cut to fit a terminal. An IPv4 address stays whole.
	leastWidths = map[string]int{"PRINCIPAL": 9, "CLIENT-ID": 9, "HOST": 15, "SOFTWARE": 9}
	// spareColumns are left out in this order if a terminal is still too narrow.
	spareColumns = []string{
		"UNTIL", "BROKER", "LOGIN", "SOFTWARE", "TOTAL-OUT", "TOTAL-IN", "THROTTLED", "REQUESTS", "READ", "WRITTEN",
	}
)

type clientColumn struct {
	title string
	text  func(*traffic.Row) string
}

// table fits into width, unless that is 0.
func (v ClientsView) table(report *clientReport, width int) table {
	if len(v.ProducerIDs) > 0 {
		t := table{heading: "PRODUCER PRINCIPAL CLIENT-ID HOST BROKER SINCE"}
		for _, p := range report.Producers {
			t.add(p.ProducerID, p.Principal, p.ClientID, p.Host, p.Broker, timeOfDay(p.Since, report.Time))
		}
		return t.fitted(width)
	}
	columns := v.columns(report)
	titles := make([]string, len(columns))
	for i, c := range columns {
		titles[i] = c.title
	}
	t := table{heading: strings.Join(titles, " ")}
	for i := range report.Clients {
		cells := make([]any, len(columns))
		for j, c := range columns {
			cells[j] = c.text(&report.Clients[i])
		}
		t.add(cells...)
	}
	return t.fitted(width)
}

func (v ClientsView) columns(report *clientReport) []clientColumn {
	names := []clientColumn{
		{"PRINCIPAL", func(r *traffic.Row) string { return r.Principal }},
		{"CLIENT-ID", func(r *traffic.Row) string { return r.ClientID }},
		{"HOST", func(r *traffic.Row) string { return r.Host }},
	}
	problems := []clientColumn{
		{"ERRORS", func(r *traffic.Row) string { return fmt.Sprint(r.Total.Errors) }},
		{"THROTTLED", func(r *traffic.Row) string {
			return shortDuration(clock.FromMillis(r.Total.ThrottleMs))
		}},
	}
	if v.By != "" {
		connections := []clientColumn{
			names[slices.Index(traffic.Groupings, v.By)],
			{"OPEN", func(r *traffic.Row) string { return fmt.Sprint(r.Open) }},
			{"ENDED", func(r *traffic.Row) string { return fmt.Sprint(r.Ended) }},
		}
		return slices.Concat(connections, v.trafficColumns(), problems)
	}
	details := []clientColumn{
		{"SOFTWARE", func(r *traffic.Row) string { return strings.Trim(r.Software+"/"+r.SoftwareVersion, "/") }},
		{"BROKER", func(r *traffic.Row) string { return fmt.Sprint(*r.Broker) }},
		{"LOGIN", func(r *traffic.Row) string { return timeOfDay(r.Since, report.Time) }},
		{"UNTIL", func(r *traffic.Row) string { return timeOfDay(r.LastEnded, report.Time) }},
	}
	state := clientColumn{"STATE", func(r *traffic.Row) string {
		if r.Open > 0 {
			return "open"
		}
		return "ended"
	}}
	return slices.Concat(names, details, v.trafficColumns(), problems, []clientColumn{state})
}

// trafficColumns has rates. The row of an ended client has its totals in their place. Groups and
// topics have the totals beside.
func (v ClientsView) trafficColumns() []clientColumn {
	type figure struct {
		title, totalTitle string
		of                func(*traffic.Row) (rate float64, total int64)
	}
	figures := []figure{
		{"IN", "TOTAL-IN", func(r *traffic.Row) (float64, int64) { return r.Rate.BytesIn, r.Total.BytesIn }},
		{"OUT", "TOTAL-OUT", func(r *traffic.Row) (float64, int64) { return r.Rate.BytesOut, r.Total.BytesOut }},
	}
	if v.Topic != "" {
		figures = []figure{
			{"WRITES", "WRITTEN", func(r *traffic.Row) (float64, int64) { return r.Topic.WrittenRate, r.Topic.Written }},
			{"READS", "READ", func(r *traffic.Row) (float64, int64) { return r.Topic.ReadRate, r.Topic.Read }},
		}
	}
	var rates, totals []clientColumn
	for _, f := range figures {
		total := func(r *traffic.Row) string {
			_, bytes := f.of(r)
			if r.Topic.Incomplete {
				return text.Size(bytes) + "+"
			}
			return text.Size(bytes)
		}
		rates = append(rates, clientColumn{f.title, func(r *traffic.Row) string {
			if r.Open == 0 && v.By == "" {
				return total(r)
			}
			rate, _ := f.of(r)
			return text.Size(int64(rate)) + "/s"
		}})
		if v.By != "" || v.Topic != "" {
			totals = append(totals, clientColumn{f.totalTitle, total})
		}
	}
	if v.Topic == "" { // requests are not counted by topic
		rates = append(rates, clientColumn{"REQUESTS", func(r *traffic.Row) string {
			if r.Open == 0 && v.By == "" {
				return fmt.Sprint(r.Total.Requests)
			}
			return text.Rounded(r.Rate.Requests, 1000, "/s", "k/s", "M/s")
		}})
	}
	return append(rates, totals...)
}

// timeOfDay gives the date instead for a time that is a day old.
func timeOfDay(at, now time.Time) string {
	if at.IsZero() {
		return ""
	}
	if now.Sub(at) >= 24*time.Hour {
		return at.Local().Format(time.DateOnly)
	}
	return at.Local().Format(time.TimeOnly)
}

func shortDuration(d time.Duration) string {
	if d >= time.Second {
		d = d.Round(time.Second)
	}
	return d.String()
}

// terminalSize returns zeros unless the stream is a terminal that knows its size.
func terminalSize(stream any) (width, height int) {
	if f, ok := stream.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil {
			return width, height
		}
	}
	return 0, 0
}

// fitted cuts names and leaves out spare columns until the lines are at most width long, as far as
// that is possible. A width of 0 changes nothing.
func (t table) fitted(width int) table {
	if width <= 0 {
		return t
	}
	titles := strings.Fields(t.heading)
	widths := map[string]int{}
	for i, title := range titles {
		widths[title] = len(title)
		for _, row := range t.rows {
			widths[title] = max(widths[title], utf8.RuneCountInString(cell(row[i])))
		}
	}
	for _, spare := range spareColumns {
		if lineWidth(widths, readableNameWidth) > width {
			delete(widths, spare)
		}
	}
	nameWidth := width
	for nameWidth > 0 && lineWidth(widths, nameWidth) > width {
		nameWidth--
	}
	var kept []string
	rows := make([][]any, len(t.rows))
	for i, title := range titles {
		if _, shown := widths[title]; !shown {
			continue
		}
		kept = append(kept, title)
		for j, row := range t.rows {
			value := cell(row[i])
			if least, cut := leastWidths[title]; cut {
				value = cutMiddle(value, max(nameWidth, least))
			}
			rows[j] = append(rows[j], value)
		}
	}
	return table{strings.Join(kept, " "), rows}
}

func lineWidth(widths map[string]int, nameWidth int) int {
	const gap = 2
	sum := -gap
	for title, width := range widths {
		if least, cut := leastWidths[title]; cut {
			width = min(width, max(nameWidth, least))
		}
		sum += gap + width
	}
	return sum
}

// cutMiddle keeps both ends, because the names of an application's instances differ at the end.
func cutMiddle(name string, width int) string {
	runes := []rune(name)
	if len(runes) <= width {
		return name
	}
	return string(runes[:(width-1)/2]) + "…" + string(runes[len(runes)-width/2:])
}
