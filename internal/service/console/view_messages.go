package console

import (
	"fmt"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

func (b *browser) formView() g.Node {
	return h.Form(h.Class("card fields"), h.Action("messages"),
		h.Input(h.Type("hidden"), h.Name("name"), h.Value(b.Topic)),
		h.Label(g.Text("Partition "),
			h.Input(h.Type("number"), h.Name("partition"), h.Min("0"), h.Max(fmt.Sprint(b.LastPartition)), h.Value(fmt.Sprint(b.Partition)))),
		h.Label(g.Text("From offset or time "),
			h.Input(h.Name("from"), h.Value(b.From), g.Attr("size", "28"), h.Placeholder("1200 or 2026-01-31 12:00"))),
		h.Label(g.Text("Show as "), h.Select(h.Name("format"), g.Map([]string{"auto", "text", "json", "hex"}, func(format string) g.Node {
			return h.Option(g.If(format == b.Format, h.Selected()), g.Text(format))
		}))),
		h.Button(g.Text("Show")),
	)
}

func (b *browser) messagesView() g.Node {
	return h.Section(h.Class("card"), h.ID("messages"),
		h.Div(h.Class("bar"),
			h.H2(g.Textf("Partition %d", b.Partition)),
			h.Span(h.Class("muted"), g.Textf("starts at %d, committed up to %d", b.Page.Start, b.Page.End)),
			g.Map(b.Links, fact.buttonView),
		),
		g.Map(b.Page.Messages, b.messageView),
		g.If(len(b.Page.Messages) == 0, h.P(h.Class("empty"), g.Textf("No committed messages from offset %d to %d.", b.Page.From, b.Page.Next))),
	)
}

func (b *browser) messageView(m message) g.Node {
	if m.Problem != "" {
		return h.P(h.Class("notice"), g.Text(m.Problem))
	}
	entry := func(title string, content ...g.Node) g.Node { return g.Group{h.Dt(g.Text(title)), h.Dd(content...)} }
	return h.Article(
		h.H3(g.Textf("Offset %d ", m.Offset), h.Span(h.Class("muted"), g.Text(formatTime(time.UnixMilli(m.TimestampMs))))),
		h.Dl(
			g.If(m.Key.Size >= 0, entry("Key", h.Pre(g.Text(m.Key.As(b.Format))), m.Key.sizeView())),
			g.Map(m.Headers, func(header [2]excerpt) g.Node {
				return entry("Header", h.Pre(g.Text(header[0].As("text")+": "+header[1].As(b.Format))), header[1].sizeView())
			}),
			g.If(m.MoreHeaders != 0, entry("Header", h.Class("muted"), g.Textf("and %d more", m.MoreHeaders))),
			entry("Value", h.Pre(h.Class("value"), g.Text(m.Value.As(b.Format))), m.Value.sizeView()),
		),
	)
}

// sizeView is nil if the text says it all.
func (e excerpt) sizeView() g.Node {
	switch {
	case e.Size < 0:
		return h.I(h.Class("muted"), g.Text("null"))
	case e.Size == 0:
		return h.I(h.Class("muted"), g.Text("empty"))
	case e.Cut():
		return h.I(h.Class("muted"), g.Textf("the first %d of %d bytes", len(e.Data), e.Size))
	}
	return nil
}
