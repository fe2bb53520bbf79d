package console

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"kaas/internal/budget"
)

// page is what view.go shows. Parts that are not set are left out.
type page struct {
	Title, Section, Footer string
	Query                  url.Values
	// Posted is nil unless the request is a change.
	Posted url.Values
	// Filter is the page that the filter field leads to.
	Filter  string
	Actions []fact
	// Form stands above the content, and Confirm below the tables.
	Form, Confirm *form
	// Static pages are not updated.
	Static  bool
	Notices []string
	Facts   []fact
	Plots   []plot
	// Pair stands side by side, and Tables have the full width.
	Pair, Tables []*table
	Browser      *browser
	Listing      *listing
	// User is the principal of a login. OffersLogin shows a link that asks for one.
	User        string
	OffersLogin bool

	viewer
	status        int
	redirect      string
	offersChanges bool
	mirrors       bool
	hasSchemas    bool
	// mayHaveChanged says that a change was made, or that its result is not known.
	mayHaveChanged bool
	// held is the memory of the page.
	held *budget.Holding
}

type fact struct{ Title, Value, Link, Tone string }

func (c *Console) route(path string) func(*page) error {
	return map[string]func(*page) error{
		"/": c.overview, "/topics": c.topics, "/topic": c.topic, "/messages": c.messages, "/groups": c.groupList, "/group": c.group,
		"/brokers": c.brokers, "/resources": c.resources, "/denials": c.denials, "/transactions": c.transactions, "/configuration": c.configuration,
		"/users": c.users, "/acls": c.acls, "/quotas": c.quotas, "/trash": c.trash, "/produce": c.produce, "/reset": c.resetGroup, "/restore": c.restore,
		"/mirror": c.mirror, "/schemas": c.schemaPage(c.subjects), "/subject": c.schemaPage(c.subject), "/difference": c.schemaPage(c.difference),
		"/schema": c.schemaPage(c.schemaByID), "/clients": c.clients,
	}[path]
}

func (c *Console) newPage(r *http.Request, caller Caller) *page {
	p := &page{
		viewer: viewer{caller, c.Authorizer}, status: http.StatusOK, Query: r.URL.Query(),
		Footer: fmt.Sprintf("kaas %s · cluster %s · served by broker %d", c.Version, c.Store.ClusterID(), c.Config.NodeID),
	}
	p.OffersLogin = c.Config.EnforcesACLs() && !caller.LoggedIn
	p.offersChanges = c.Config.HTTPConsoleChangesEnable
	p.mirrors, p.hasSchemas = c.mirrors(p.viewer), c.Schemas != nil
	if caller.LoggedIn {
		p.User = caller.Principal
	}
	if !p.offersChanges {
		p.Footer += " · read-only"
	}
	if r.Method == http.MethodPost {
		p.Posted = r.PostForm
	}
	return p
}

func (p *page) section(title, filter string) { p.Title, p.Section, p.Filter = title, title, filter }

func (p *page) notice(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Notices, text) {
		p.Notices = append(p.Notices, text)
	}
}

// refuse makes the page say why it has no content.
func (p *page) refuse(status int, format string, args ...any) error {
	p.status = status
	p.notice(format, args...)
	return nil
}

// noticeFailures says which brokers' parts the page lacks.
func (p *page) noticeFailures(replies []reply) []reply {
	for _, r := range replies {
		if r.err != nil {
			p.notice("Broker %d does not answer, so its part of this page is missing: %v.", r.node, p.cause(r.err))
		} else if r.Incomplete != "" {
			p.notice("Broker %d: %s.", r.node, r.Incomplete)
		}
	}
	return replies
}

func (p *page) plot(title string, history []*point, step float64, format func(float64) string, lines ...series) {
	p.Plots = append(p.Plots, drawPlot(title, history, step, format, lines...))
}

func (p *page) plotThroughput(history []*point, of func(*point) rates) {
	p.plot("Throughput", history, 1024, formatByteRate,
		series{"in", func(at *point) float64 { return of(at).bytesIn }}, series{"out", func(at *point) float64 { return of(at).bytesOut }})
}

// toneIf returns the tone if the condition holds, and otherwise none.
func toneIf(condition bool, tone string) string {
	if condition {
		return tone
	}
	return ""
}
