package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"kaas/auth"
	"kaas/broker/traffic"
	"kaas/internal/limits"
)

const (
	// clientHeapBytes is what a client takes while it is listed, sorted and sent, without long names.
	clientHeapBytes = 1 << 10
	// ungrouped is the choice of the form for no grouping.
	ungrouped = "connection"
	// clientsTable is the table's id, and so the prefix of its parameters.
	clientsTable = "clients"
)

// clientQuery asks a broker for its rows of the page. Unlike other answers, this one is filtered
// and sorted by that broker, because it sends only its first rows.
type clientQuery struct {
	Viewer traffic.Viewer
	Topic  string
	By     traffic.By
	// Only has names that a client must have, and Text is part of any of its names.
	Only map[traffic.By]string
	Text string
	// Sort is the table's parameter.
	Sort string
}

type clientRows struct {
	Rows []traffic.Row
	// Sum includes the rows that were left out.
	Sum          traffic.Row
	EndedDropped bool
}

func (v viewer) ofClients() traffic.Viewer {
	return traffic.Viewer{Principal: v.Principal, All: v.seesCluster()}
}

func (c *Console) listClients(ctx context.Context, q *clientQuery, a *answer) error {
	held := c.memory.scans.Hold()
	defer held.Release()
	if err := c.memory.await(ctx, &held, limits.ConsoleClients*clientHeapBytes); err != nil {
		return err
	}
	query := traffic.Query{Topic: q.Topic}
	result, err := c.Clients.Clients(ctx, query)
	if err != nil {
		return err
	}
	held.Set(int64(len(result.Clients)) * clientHeapBytes)
	q.Viewer.Filter(&result)
	result.Clients = slices.DeleteFunc(result.Clients, q.excludes)
	rows := traffic.Arrange(traffic.Rows(query, result), q.By)
	a.Clients = &clientRows{Sum: traffic.Sum(rows), EndedDropped: result.EndedDropped}
	if len(rows) > limits.ConsoleClients {
		a.Incomplete = fmt.Sprintf("only the first %s of its %s rows are in the table; filter, group or sort to see others",
			formatCount(limits.ConsoleClients), formatCount(int64(len(rows))))
		for _, column := range q.columns() {
			column.sortIfAsked(rows, q.Sort)
		}
		rows = slices.Clone(rows[:limits.ConsoleClients])
	}
	a.Clients.Rows = rows
	return nil
}

func (q *clientQuery) excludes(c traffic.Client) bool {
	for by, name := range q.Only {
		if by.Name(c.Identity) != name {
			return true
		}
	}
	if q.Text == "" {
		return false
	}
	names := strings.Join([]string{c.Principal, c.ClientID, c.Host, c.Software, c.SoftwareVersion}, " ")
	return !strings.Contains(strings.ToLower(names), q.Text)
}

func (c *Console) clients(p *page) error {
	p.section("Clients", "clients")
	q := p.readClientQuery()
	if q.By != "" && !slices.Contains(traffic.Groupings, q.By) {
		return p.refuse(http.StatusBadRequest, "Clients can be grouped by user, client-id or host.")
	}
	if q.Topic != "" && c.findTopic(p, auth.OperationDescribe, q.Topic) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, consoleTurnWait)
	defer cancel()
	if err := c.memory.await(ctx, p.held, pageHeapBytes+int64(len(c.nodes()))*limits.ConsoleClients*clientHeapBytes); err != nil {
		return err
	}
	var rows, sums []traffic.Row
	endedDropped := false
	for _, r := range p.noticeFailures(c.askAll(question{Kind: "clients", Clients: q})) {
		if r.Clients != nil {
			rows = append(rows, r.Clients.Rows...)
			sums = append(sums, r.Clients.Sum)
			endedDropped = endedDropped || r.Clients.EndedDropped
		}
	}
	sum := traffic.Sum(sums)
	for _, caveat := range traffic.Caveats(sum, !q.Viewer.All, endedDropped) {
		p.notice("%s.", caveat)
	}
	p.Facts = append(p.Facts, fact{Title: "Open connections", Value: formatCount(sum.Open)}, fact{Title: "Ended recently", Value: formatCount(sum.Ended)})
	for _, rate := range q.rateColumns() {
		p.Facts = append(p.Facts, fact{Title: rate.title, Value: rate.text(sum)})
	}
	empty := "No clients."
	if q.Topic != "" {
		empty = "No client has written or read this topic recently."
	}
	t := pagedTable(clientsTable, "", p.Query, traffic.Arrange(rows, q.By), q.columns()...)
	p.Tables = []*table{t.ifEmpty(p.noMatchOr(p.noneOr(empty)))}
	return nil
}

// readClientQuery also shows the query, as a form and as facts.
func (p *page) readClientQuery() *clientQuery {
	q := &clientQuery{
		Viewer: p.ofClients(), Topic: strings.TrimSpace(p.Query.Get("topic")), Only: map[traffic.By]string{},
		Text: strings.ToLower(strings.TrimSpace(p.Query.Get("q"))), Sort: p.Query.Get(clientsTable + ".sort"),
	}
	if by := p.Query.Get("by"); by != ungrouped {
		q.By = traffic.By(by)
	}
	choices := []string{ungrouped}
	var kept []field
	for _, by := range traffic.Groupings {
		choices = append(choices, string(by))
		if p.Query.Has(string(by)) {
			q.Only[by] = p.Query.Get(string(by))
			kept = append(kept, field{Name: string(by), Kind: hiddenField})
			p.Facts = append(p.Facts, fact{Title: clientNameTitles[by], Value: q.Only[by], Tone: "sentence"})
			p.Actions = []fact{{Title: "All clients", Link: "clients"}}
		}
	}
	fields := []field{{Name: "by", Label: "One row for each", Options: choices}, {Name: "topic", Label: "that writes or reads the topic", Hint: "any", Wide: true}}
	p.Form = newForm("clients", "Show", p.Query, append(fields, kept...)...)
	return q
}

var clientNameTitles = map[traffic.By]string{traffic.ByUser: "Principal", traffic.ByClientID: "Client id", traffic.ByHost: "Host"}

// nameColumn links to the connections with that name.
func (q *clientQuery) nameColumn(by traffic.By) column[traffic.Row] {
	shown := func(r traffic.Row) string { return cmp.Or(by.Name(r.Identity), `""`) }
	return textColumn(clientNameTitles[by], shown).linked(func(r traffic.Row) string {
		query := url.Values{}
		for other, name := range q.Only {
			query.Set(string(other), name)
		}
		if q.Topic != "" {
			query.Set("topic", q.Topic)
		}
		return withQuery("clients", query, string(by), by.Name(r.Identity))
	})
}

func (q *clientQuery) columns() []column[traffic.Row] {
	problems := []column[traffic.Row]{
		countColumn("Errors", func(r traffic.Row) int64 { return r.Total.Errors }).
			toned(func(r traffic.Row) string { return toneIf(r.Rate.Errors > 0, "bad") }),
		numberColumn("Throttled", formatSeconds, func(r traffic.Row) float64 { return float64(r.Total.ThrottleMs) / 1000 }).
			toned(func(r traffic.Row) string { return toneIf(r.Rate.ThrottleMs > 0, "warn") }),
	}
	figures := slices.Concat(q.rateColumns(), q.totalColumns(), problems)
	if q.By != "" {
		return append([]column[traffic.Row]{
			q.nameColumn(q.By),
			countColumn("Open", func(r traffic.Row) int64 { return r.Open }),
			countColumn("Ended", func(r traffic.Row) int64 { return r.Ended }),
		}, figures...)
	}
	names := []column[traffic.Row]{
		q.nameColumn(traffic.ByUser), q.nameColumn(traffic.ByClientID), q.nameColumn(traffic.ByHost),
		textColumn("State", clientState).toned(func(r traffic.Row) string { return toneIf(r.Open == 0, "muted") }),
	}
	login := numberColumn("Login", formatLogin, func(r traffic.Row) float64 { return float64(r.Since.Unix()) })
	return slices.Concat(names, figures, []column[traffic.Row]{
		textColumn("Software", func(r traffic.Row) string { return strings.TrimSpace(r.Software + " " + r.SoftwareVersion) }),
		login,
		countColumn("Broker", func(r traffic.Row) int64 { return int64(*r.Broker) }),
	})
}

func (q *clientQuery) rateColumns() []column[traffic.Row] {
	if q.Topic != "" {
		return []column[traffic.Row]{
			numberColumn("Writes", formatByteRate, func(r traffic.Row) float64 { return r.Topic.WrittenRate }),
			numberColumn("Reads", formatByteRate, func(r traffic.Row) float64 { return r.Topic.ReadRate }),
		}
	}
	return []column[traffic.Row]{
		numberColumn("In", formatByteRate, func(r traffic.Row) float64 { return r.Rate.BytesIn }),
		numberColumn("Out", formatByteRate, func(r traffic.Row) float64 { return r.Rate.BytesOut }),
		numberColumn("Requests/s", formatShort, func(r traffic.Row) float64 { return r.Rate.Requests }),
	}
}

func (q *clientQuery) totalColumns() []column[traffic.Row] {
	total := func(title string, bytes func(traffic.Row) int64) column[traffic.Row] {
		c := countColumn(title, bytes)
		c.text = func(r traffic.Row) string { return formatBytes(float64(bytes(r))) + toneIf(r.Topic.Incomplete, "+") }
		return c
	}
	if q.Topic != "" {
		return []column[traffic.Row]{
			total("Written", func(r traffic.Row) int64 { return r.Topic.Written }),
			total("Read", func(r traffic.Row) int64 { return r.Topic.Read }),
		}
	}
	return []column[traffic.Row]{
		total("Total in", func(r traffic.Row) int64 { return r.Total.BytesIn }),
		total("Total out", func(r traffic.Row) int64 { return r.Total.BytesOut }),
	}
}

func clientState(r traffic.Row) string {
	if r.Open > 0 {
		return "open"
	}
	return "ended " + r.LastEnded.UTC().Format(time.TimeOnly)
}

// formatLogin leaves out the date within a day.
func formatLogin(unixSeconds float64) string {
	at := time.Unix(int64(unixSeconds), 0).UTC()
	if time.Since(at) < 24*time.Hour {
		return at.Format(time.TimeOnly)
	}
	return at.Format(time.DateTime)
}
