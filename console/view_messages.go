package console

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"kaas/registry/state"
)

// consoleLineBytes is how much of a key or value the row of a message has.
const consoleLineBytes = 200

// consoleWriters is the number of possible writers that a message names.
const consoleWriters = 5

// view is kept current by messages.js, which replaces #status, adds to #rows and fills #state.
func (b *browser) view() g.Node {
	return h.Section(h.Class("card"), h.ID("messages"),
		h.Div(h.Class("bar"),
			h.H2(g.Text(b.Title)),
			h.Span(h.ID("state"), h.Role("status")),
			h.Button(h.ID("stop"), h.Type("button"), g.Attr("hidden"), g.Text("Stop")),
			h.Button(h.ID("tail"), h.Type("button"), h.Aria("pressed", "false"), g.Attr("hidden"), g.Text("Live tail")),
		),
		h.Div(h.ID("status"), h.Data("follow", b.Follow), h.Data("tail", b.Tail), h.Data("empty", b.Empty),
			h.Data("state", b.TailState), g.If(b.Behind, h.Data("behind", "true")),
			h.Div(h.Class("bar"),
				h.Span(h.Class("muted"), g.Text(b.Status), g.If(b.Method != "", g.Text(" · "+b.Method))),
				g.Iff(b.Progress != nil, func() g.Node {
					return h.Progress(h.Aria("label", "Searched"), h.Value(strconv.FormatFloat(*b.Progress, 'f', 3, 64)))
				}),
				g.If(b.Continue != "", h.A(h.Class("button"), h.Rel("next"), h.Href(b.Continue), g.Text("Continue"))),
				g.Map(b.Links, fact.buttonView),
			),
			g.Map(b.Notices, noticeView),
		),
		h.Div(h.ID("rows"), g.Map(b.Messages, b.messageView)),
		h.P(h.Class("empty"), g.Text(b.Empty)),
		h.P(h.Class("empty"), h.ID("trimmed")),
	)
}

func (b *browser) messageView(m message) g.Node {
	if m.Problem != "" {
		return noticeView(m.Problem)
	}
	entry := func(title string, content ...g.Node) g.Node { return g.Group{h.Dt(g.Text(title)), h.Dd(content...)} }
	return h.Details(
		h.Summary(
			h.Span(h.Class("muted"), g.Text(formatTime(time.UnixMilli(m.TimestampMs)))),
			h.Span(h.Class("muted position"), h.Title("partition:offset"), g.Textf("%d:%d", m.Partition, m.Offset)),
			h.Span(h.Class("key"), g.If(m.Key.Size >= 0, m.Key.lineView(b.Format))),
			h.Span(h.Class("line"), m.markView(), m.Value.lineView(b.Format)),
		),
		h.Dl(
			entry("Record", g.Textf("Offset %d of partition %d", m.Offset, m.Partition)),
			g.Iff(m.Producer != nil, func() g.Node { return entry("Writer", m.producerView()) }),
			g.If(m.Key.Size >= 0, entry("Key", h.Pre(g.Text(m.Key.As(b.Format))), m.Key.notesView())),
			g.Map(m.Headers, func(header [2]excerpt) g.Node {
				return entry("Header", h.Pre(g.Text(header[0].As("text")+": "+header[1].As(b.Format))), header[1].notesView())
			}),
			g.If(m.MoreHeaders != 0, entry("Header", h.Class("muted"), g.Textf("and %d more", m.MoreHeaders))),
			entry("Value", h.Pre(h.Class("value"), g.Text(m.Value.As(b.Format))), m.Value.notesView()),
			g.If(m.Key.Invalid != "", entry("Invalid", h.Class("bad"), g.Text(visible(m.Key.Invalid)))),
			g.If(m.Value.Invalid != "", entry("Invalid", h.Class("bad"), g.Text(visible(m.Value.Invalid)))),
		),
	)
}

// producerView names who wrote the record, if that is known.
func (m message) producerView() g.Node {
	view := g.Group{g.Textf("Producer id %d, epoch %d", m.Producer.ID, m.Producer.Epoch)}
	if len(m.writers) > 1 {
		view = append(view, g.Textf(". One of %d clients that have used this id wrote the record:", len(m.writers)))
	}
	for _, w := range m.writers[:min(len(m.writers), consoleWriters)] {
		view = append(view, h.Div(h.Class("writer"),
			g.If(len(m.writers) == 1, g.Text("Written by ")),
			h.A(h.Href(link("clients", "user", w.Principal, "client-id", w.ClientID, "host", w.Host)), nameText(w.Principal)),
			g.Text(" with the client id "), h.Code(nameText(w.ClientID)), g.Text(" from "), nameText(w.Host),
		))
	}
	return view
}

// markView is the badge of a record that does not fit the subjects of its topic.
func (m message) markView() g.Node {
	reason := cmp.Or(m.Value.Invalid, m.Key.Invalid)
	return g.If(reason != "", h.Span(h.Class("badge bad"), h.Title(visible(reason)), g.Text("invalid")))
}

// lineView is the beginning of the bytes on one line.
func (e excerpt) lineView(format string) g.Node {
	if e.Size <= 0 {
		return e.notesView()
	}
	data := e.Data[:min(len(e.Data), consoleLineBytes)]
	text := visible(string(data))
	if e.showsHex(format) {
		text = hex.EncodeToString(data[:min(len(data), consoleLineBytes/2)])
	}
	return g.Group{g.If(e.Problem != "" && e.Invalid == "", h.Span(h.Class("badge warn"), g.Text("not decoded"))), g.Text(text)}
}

// notesView is empty if the text says it all.
func (e excerpt) notesView() g.Node {
	note := func(show bool, format string, args ...any) g.Node {
		return g.If(show, h.I(h.Class("muted"), g.Textf(format, args...)))
	}
	return g.Group{
		note(e.Size < 0, "null"), note(e.Size == 0, "empty"), note(e.Cut(), "the first %d of %d bytes", len(e.Data), e.Size),
		note(e.Decoded != "", "%s", e.Decoded), e.Schema.view(),
		note(e.Problem != "", "not decoded: %s", visible(e.Problem)),
		note(e.Unchecked != "", "not checked: %s", visible(e.Unchecked)),
	}
}

// view is empty unless the built-in registry has told the version.
func (u *schemaUse) view() g.Node {
	if u == nil || u.version == nil {
		return nil
	}
	context, name := state.Split(u.version.Subject)
	text := fmt.Sprintf("version %d of %s, in the %s context", u.version.Number, name, contextLabel(context))
	return h.A(h.Href(versionLink(u.version)), nameText(text+toneIf(u.version.Deleted, " (soft-deleted)")))
}
