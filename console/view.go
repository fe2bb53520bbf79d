package console

import (
	"slices"
	"strconv"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// The markup is built with gomponents, which escapes every text and attribute value. html/template
// calls methods by name, so with it the linker keeps all exported methods of the program.
//
// Links are not checked here: each is a constant or comes from withQuery, which encodes its values.

// sections are the links of the navigation bar.
var sections = []fact{
	{Title: "Overview", Link: "./"}, {Title: "Topics", Link: "topics"}, {Title: "Groups", Link: "groups"},
	{Title: "Clients", Link: "clients"},
	{Title: "Transactions", Link: "transactions"}, {Title: "Brokers", Link: "brokers"}, {Title: "Configuration", Link: "configuration"},
	{Title: "Users", Link: "users"}, {Title: "ACLs", Link: "acls"}, {Title: "Quotas", Link: "quotas"}, {Title: "Denials", Link: "denials"},
	{Title: "Resources", Link: "resources"}, {Title: "Trash", Link: "trash"},
}

func (p *page) view() g.Node {
	return h.Doctype(h.HTML(h.Lang("en"),
		h.Head(
			h.Meta(h.Charset("utf-8")),
			h.Meta(h.Name("viewport"), h.Content("width=device-width, initial-scale=1")),
			h.TitleEl(nameText(p.Title), g.Text(" · kaas")),
			h.Link(h.Rel("icon"), h.Href("assets/icon.svg")),
			h.Link(h.Rel("stylesheet"), h.Href("assets/console.css")),
			h.Script(h.Type("module"), h.Src("assets/console.js"), g.Attr("blocking", "render")),
			g.If(p.Browser != nil, h.Script(h.Type("module"), h.Src("assets/messages.js"))),
		),
		h.Body(
			h.A(h.Class("skip"), h.Href("#main"), g.Text("Skip to the content")),
			p.headerView(),
			h.Main(h.ID("main"), h.TabIndex("-1"),
				p.headingView(),
				h.P(h.ID("offline"), h.Class("notice"), h.Role("status"), g.Attr("hidden")),
				g.Iff(p.Form != nil, p.Form.view),
				p.liveView(),
			),
			h.Footer(g.Text(p.Footer+" · times in UTC")),
		),
	))
}

func (p *page) headerView() g.Node {
	links := sections
	if p.hasSchemas {
		const afterTopics = 2
		links = slices.Insert(slices.Clone(links), afterTopics, schemasSection)
	}
	if p.mirrors {
		links = append(slices.Clip(links), mirrorSection)
	}
	return h.Header(
		h.A(h.Class("brand"), h.Href("./"), h.Img(h.Src("assets/icon.svg"), h.Alt(""), h.Width("22"), h.Height("22")), g.Text("kaas")),
		h.Nav(h.Aria("label", "Pages"), g.Map(links, func(s fact) g.Node {
			return h.A(h.Href(s.Link), g.If(s.Title == p.Section, h.Aria("current", "page")), g.Text(s.Title))
		})),
		h.Div(h.Class("tools"),
			g.If(p.User != "", h.Span(h.ID("user"), h.Class("muted"), nameText(p.User))),
			g.If(p.OffersLogin, fact{Title: "Log in", Link: "login"}.buttonView()),
			g.If(!p.Static, h.Button(h.ID("pause"), h.Type("button"), h.Aria("pressed", "false"), g.Attr("hidden"), g.Text("Pause"))),
			h.Button(h.ID("theme"), h.Type("button"), g.Attr("hidden"), g.Text("Theme")),
		),
	)
}

func (p *page) headingView() g.Node {
	return h.Div(h.Class("heading"),
		h.H1(nameText(p.Title)),
		g.Map(p.Actions, fact.buttonView),
		g.If(p.Filter != "", h.Form(h.ID("filter"), h.Role("search"), h.Action(p.Filter),
			h.Input(h.Type("search"), h.Name("q"), h.Value(p.Query.Get("q")), h.Placeholder("Filter "+p.Filter+" ( / )"),
				h.Aria("label", "Filter "+p.Filter), h.AutoComplete("off")),
		)),
	)
}

// liveView is the part that console.js replaces.
func (p *page) liveView() g.Node {
	return h.Div(h.ID("live"),
		g.Map(p.Notices, noticeView),
		g.If(len(p.Facts) > 0, h.Dl(h.Class("facts"), g.Map(p.Facts, fact.view))),
		g.If(len(p.Plots) > 0, h.Div(h.Class("plots"), g.Map(p.Plots, plot.view))),
		g.If(len(p.Pair) > 0, h.Div(h.Class("pair"), g.Map(p.Pair, (*table).view))),
		g.Map(p.Tables, (*table).view),
		g.Iff(p.Confirm != nil, p.Confirm.view),
		g.Iff(p.Listing != nil, p.Listing.view),
		g.Iff(p.Browser != nil, p.Browser.view),
	)
}

func noticeView(text string) g.Node { return h.P(h.Class("notice"), nameText(text)) }

func nameText(name string) g.Node { return g.Text(formatName(name)) }

func (f fact) buttonView() g.Node { return h.A(h.Class("button"), h.Href(f.Link), g.Text(f.Title)) }

func (f fact) view() g.Node {
	value := nameText(f.Value)
	if f.Link != "" {
		value = h.A(h.Href(f.Link), value)
	}
	return h.Div(h.Dt(g.Text(f.Title)), h.Dd(h.Class(f.Tone), value))
}

func (p plot) view() g.Node {
	caption := g.Group{h.H2(g.Text(p.Title))}
	for i, entry := range p.Legend {
		caption = append(caption, h.Span(h.Class("legend line"+strconv.Itoa(i)), g.Text(entry.Name+" "), h.B(g.Text(entry.Latest))))
	}
	drawing := h.P(h.Class("plot waiting"), g.Text("Collecting samples…"))
	if p.SVG != nil {
		drawing = h.Div(h.Class("plot"), h.Aria("hidden", "true"), p.SVG)
	}
	return h.Figure(h.Class("card"), h.FigCaption(caption), drawing)
}

func (t *table) view() g.Node {
	body := h.P(h.Class("empty"), g.Text(t.Empty))
	if len(t.Rows) > 0 {
		body = h.Div(h.Class("scroll"), h.Table(h.Aria("label", t.ID),
			h.THead(h.Tr(g.Map(t.Heads, func(c cell) g.Node { return h.Th(h.Scope("col"), c.view()) }))),
			h.TBody(g.Map(t.Rows, func(row []cell) g.Node {
				return h.Tr(g.Map(row, func(c cell) g.Node { return h.Td(c.view()) }))
			})),
		))
	}
	return h.Section(h.Class("card"), h.ID(t.ID), g.Iff(t.Title != "" || t.Range != "", t.barView), body)
}

func (t *table) barView() g.Node {
	extent := h.Span(h.Class("muted"), g.Text(t.Range))
	if t.All != "" {
		extent = h.A(h.Href(t.All), g.Text(t.Range))
	}
	return h.Div(h.Class("bar"),
		g.If(t.Title != "", h.H2(g.Text(t.Title))),
		extent,
		g.If(t.Previous != "", h.A(h.Class("button"), h.Rel("prev"), h.Href(t.Previous), g.Text("Previous"))),
		g.If(t.Next != "", h.A(h.Class("button"), h.Rel("next"), h.Href(t.Next), g.Text("Next"))),
	)
}

// view returns the attributes and the content of a th or td.
func (c cell) view() g.Node {
	content := g.Text(c.Text)
	if c.Link != "" {
		content = h.A(h.Href(c.Link), content)
	} else if c.Tone != "" {
		content = h.Span(h.Class("badge "+c.Tone), content)
	}
	return g.Group{g.If(c.Numeric, h.Class("number")), g.If(c.Sorted != "", h.Aria("sort", c.Sorted)), content}
}
