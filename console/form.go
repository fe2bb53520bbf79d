package console

import (
	"crypto/rand"
	"net/url"
	"strconv"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// form is sent by GET, unless it changes something.
type form struct {
	Action, Button string
	Changes        bool
	Fields         []field
	// Previews says that the button only asks for a preview. The change is made by a second form with
	// Confirms, which is only a button: it sends the first one, with what its fields have at that time.
	Previews, Confirms bool
}

// previewField is sent by the button of a form with Previews. It is also the id of that form.
const previewField = "previewing"

type fieldKind int

const (
	lineField fieldKind = iota
	hiddenField
	linesField
)

// field is a choice if it has options.
type field struct {
	Name, Label, Hint, Value string
	Kind                     fieldKind
	Options                  []string
	Size                     int
	Wide                     bool
}

// newForm fills the fields with what was sent.
func newForm(action, button string, sent url.Values, fields ...field) *form {
	for i := range fields {
		if sent.Has(fields[i].Name) {
			fields[i].Value = sent.Get(fields[i].Name)
		}
	}
	return &form{Action: action, Button: button, Fields: fields}
}

func (f *form) changing() *form {
	f.Changes = true
	f.Fields = append(f.Fields, field{Name: tokenField, Kind: hiddenField, Value: rand.Text()})
	return f
}

func (f *form) view() g.Node {
	if f.Confirms {
		return h.Div(h.Class("card fields"), h.Button(h.Class("primary"), h.FormAttr(previewField), nameText(f.Button)))
	}
	return h.Form(h.Class("card fields"), h.Action(f.Action),
		g.If(f.Changes, h.Method("post")),
		g.If(f.Previews, h.ID(previewField)),
		g.Map(f.Fields, field.view),
		h.Button(g.If(f.Changes && !f.Previews, h.Class("primary")), g.If(f.Previews, h.Name(previewField)), nameText(f.Button)),
	)
}

func (f field) view() g.Node {
	var input g.Node
	switch {
	case f.Kind == hiddenField:
		return h.Input(h.Type("hidden"), h.Name(f.Name), h.Value(f.Value))
	case f.Kind == linesField: // the parser drops a line break at the beginning
		input = h.Textarea(h.Name(f.Name), h.Rows(strconv.Itoa(f.Size)), h.Placeholder(f.Hint), g.Attr("spellcheck", "false"), g.Text("\n"+f.Value))
	case f.Options != nil:
		input = h.Select(h.Name(f.Name), g.Map(f.Options, func(option string) g.Node {
			return h.Option(h.Value(option), g.If(option == f.Value, h.Selected()), g.Text(option))
		}))
	default:
		input = h.Input(h.Name(f.Name), h.Value(f.Value), h.Placeholder(f.Hint), g.If(f.Size > 0, g.Attr("size", strconv.Itoa(f.Size))),
			g.Attr("autocapitalize", "off"), g.Attr("spellcheck", "false"))
	}
	return h.Label(g.If(f.Kind == linesField, h.Class("full")), g.If(f.Wide, h.Class("wide")), g.Text(f.Label+" "), input)
}
