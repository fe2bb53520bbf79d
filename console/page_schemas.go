package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/linediff"
	"kaas/registry"
	"kaas/registry/format"
	"kaas/registry/serde"
	"kaas/registry/state"
)

// Every broker has the whole registry, so these pages ask only their own. They read as the caller,
// so the registry applies the ACLs.

const (
	// listingHeapPerByte covers a schema's text as it is stored, indented, split into lines and escaped.
	// The limits on lines and on what is shown keep a page below listingHeapBytes.
	listingHeapPerByte = 64
	listingHeapBytes   = 32 << 20
)

// schemasSection is in the navigation bar only while the built-in registry is on.
var schemasSection = fact{Title: "Schemas", Link: "schemas"}

// registryCaller is for reading only: a caller that sees all may not change everything.
func (c Caller) registryCaller() registry.Caller {
	return registry.Caller{Principal: c.Principal, Host: c.Host, Trusted: c.SeesAll}
}

// schemaPage turns the registry's refusals into those of a page.
func (c *Console) schemaPage(build func(context.Context, *page) error) func(*page) error {
	return func(p *page) error {
		p.Title, p.Section = schemasSection.Title, schemasSection.Title
		if c.Schemas == nil {
			return p.refuse(http.StatusNotFound, "The schema registry is off. Start the broker with --schema-registry.")
		}
		ctx, cancel := context.WithTimeout(c.ctx, consoleAnswerTimeout)
		defer cancel()
		err := build(ctx, p)
		refusal, refused := errors.AsType[*registry.Error](err)
		if !refused {
			return err
		}
		// A code begins with its status.
		switch status := refusal.Code / 100; status {
		case http.StatusForbidden, http.StatusNotFound:
			return p.refuse(status, "%s", refusal.Message)
		}
		return p.refuse(http.StatusServiceUnavailable, "The schema registry is not available: %v", p.cause(refusal.Message))
	}
}

func subjectLink(subject string, version int32) string {
	return link("subject", "name", subject, "version", fmt.Sprint(version))
}

// numberOf shows an id or a version as clients write it, without groups of digits.
func numberOf[R any](title string, number func(R) int32) column[R] {
	c := countColumn(title, func(r R) int64 { return int64(number(r)) })
	c.text = func(r R) string { return fmt.Sprint(number(r)) }
	return c
}

func schemaTypeColumn() column[*state.Version] {
	return textColumn("Type", func(v *state.Version) string { return string(v.Schema.Type) })
}

func schemaIDColumn() column[*state.Version] {
	return numberOf("Id", func(v *state.Version) int32 { return v.Schema.ID })
}

func (c *Console) subjects(ctx context.Context, p *page) error {
	p.Filter = "schemas"
	latest, err := c.Schemas.Schemas(ctx, p.registryCaller(), registry.AnyContext, registry.Live, true)
	if err != nil {
		return err
	}
	p.Form = lookupForm(nil)
	rows := matching(slices.Collect(latest), p.Query, subjectOf)
	p.Tables = []*table{pagedTable("schemas", "", p.Query, rows, subjectColumns()...).
		ifEmpty(p.noMatchOr(p.noneOr("No schemas yet. Register one with kaas schemas register.")))}
	return nil
}

func subjectOf(v *state.Version) string { return v.Subject }

// subjectColumns are for the latest version of each subject.
func subjectColumns() []column[*state.Version] {
	return []column[*state.Version]{
		textColumn("Subject", subjectOf).linked(func(v *state.Version) string { return link("subject", "name", v.Subject) }),
		schemaTypeColumn(),
		numberOf("Latest version", func(v *state.Version) int32 { return v.Number }),
		schemaIDColumn(),
	}
}

// versionsOf returns the versions of the page's subject, the latest first. There is at least one.
func (c *Console) versionsOf(ctx context.Context, p *page) ([]*state.Version, error) {
	p.Title, p.Static = p.Query.Get("name"), true
	found, err := c.Schemas.Versions(ctx, p.registryCaller(), p.Title, registry.Live)
	if err != nil {
		return nil, err
	}
	versions := slices.Collect(found)
	slices.Reverse(versions)
	return versions, nil
}

// chooseVersion returns the index of the version that a parameter names, or usual without one. It
// refuses the page and returns -1 if there is no such version.
func (p *page) chooseVersion(versions []*state.Version, parameter string, usual int) int {
	text := strings.TrimSpace(p.Query.Get(parameter))
	if text == "" {
		return usual
	}
	at := slices.IndexFunc(versions, func(v *state.Version) bool { return strconv.Itoa(int(v.Number)) == text })
	if at < 0 {
		p.status = http.StatusNotFound
		p.notice("The subject has no version %.20s. The latest is %d.", text, versions[0].Number)
	}
	return at
}

// previous returns the index of the version before another, or that one itself if it is the first.
func previous(versions []*state.Version, at int) int { return min(at+1, len(versions)-1) }

func compareForm(subject, from, to string) *form {
	return newForm("difference", "Compare", nil, field{Name: "name", Value: subject, Kind: hiddenField},
		field{Name: "from", Label: "From version", Value: from, Size: 6},
		field{Name: "to", Label: "To version", Value: to, Size: 6})
}

func (c *Console) subject(ctx context.Context, p *page) error {
	versions, err := c.versionsOf(ctx, p)
	if err != nil {
		return err
	}
	at := p.chooseVersion(versions, "version", 0)
	if at < 0 {
		return nil
	}
	shown := versions[at]
	config, err := c.Schemas.Config(ctx, p.registryCaller(), shown.Subject, true)
	if err != nil {
		return err
	}
	texts, err := c.readableTexts(ctx, p, shown)
	if err != nil {
		return err
	}
	p.Facts = []fact{
		{Title: "Version", Value: fmt.Sprint(shown.Number) + toneIf(at == 0, " (latest)")},
		{Title: "Id", Value: fmt.Sprint(shown.Schema.ID)},
		{Title: "Context", Value: contextLabel(shown.Schema.Context)},
		{Title: "Type", Value: string(shown.Schema.Type)},
		{Title: "Compatibility", Value: config.Level},
	}
	p.Listing = textListing("schema", "Schema", texts[0])
	if at < len(versions)-1 {
		p.Actions = []fact{{Title: "What changed", Link: link("difference", "name", shown.Subject, "to", fmt.Sprint(shown.Number))}}
	}
	if len(versions) > 1 {
		p.Confirm = compareForm(shown.Subject, fmt.Sprint(versions[previous(versions, at)].Number), fmt.Sprint(shown.Number))
	}
	if references := shown.Schema.References; len(references) > 0 {
		target := func(r state.Reference) string { return state.Qualify(shown.Schema.Context, r.Subject) }
		p.Tables = append(p.Tables, pagedTable("references", "References", p.Query, slices.Clone(references),
			textColumn("Name", func(r state.Reference) string { return r.Name }),
			textColumn("Subject", target).linked(func(r state.Reference) string { return subjectLink(target(r), r.Version) }),
			numberOf("Version", func(r state.Reference) int32 { return r.Version })))
	}
	number := numberOf("Version", func(v *state.Version) int32 { return v.Number })
	p.Tables = append(p.Tables, pagedTable("versions", "Versions", p.Query, versions,
		number.linked(func(v *state.Version) string { return subjectLink(v.Subject, v.Number) }),
		schemaIDColumn(), schemaTypeColumn()))
	return nil
}

// readableTexts waits for the memory that showing some schemas takes, and indents them.
func (c *Console) readableTexts(ctx context.Context, p *page, versions ...*state.Version) ([]string, error) {
	var sizeBytes int64
	for _, v := range versions {
		sizeBytes += listingHeapPerByte * int64(len(v.Schema.Fields()))
	}
	if err := c.memory.await(ctx, p.held, pageHeapBytes+min(sizeBytes, listingHeapBytes)); err != nil {
		return nil, err
	}
	texts := make([]string, len(versions))
	for i, v := range versions {
		texts[i] = v.Schema.Text()
		if v.Schema.Type != format.Protobuf {
			texts[i] = serde.Indented(texts[i])
		}
	}
	return texts, nil
}

func (c *Console) difference(ctx context.Context, p *page) error {
	versions, err := c.versionsOf(ctx, p)
	if err != nil {
		return err
	}
	p.Actions = []fact{{Title: "Back to the subject", Link: link("subject", "name", p.Title)}}
	p.Form = compareForm(p.Title, p.Query.Get("from"), p.Query.Get("to"))
	to := p.chooseVersion(versions, "to", 0)
	from := p.chooseVersion(versions, "from", previous(versions, to))
	if from < 0 || to < 0 {
		return nil
	}
	before, after := versions[from], versions[to]
	p.Form = compareForm(p.Title, fmt.Sprint(before.Number), fmt.Sprint(after.Number))
	texts, err := c.readableTexts(ctx, p, before, after)
	if err != nil {
		return err
	}
	if changes := otherChanges(before.Schema, after.Schema); len(changes) > 0 {
		p.Tables = []*table{pagedTable("changes", "Changes beside the text", p.Query, changes,
			textColumn("Part", func(c schemaChange) string { return c.kind }),
			textColumn("Name", func(c schemaChange) string { return c.name }),
			textColumn(fmt.Sprint("Version ", before.Number), func(c schemaChange) string { return c.before }),
			textColumn(fmt.Sprint("Version ", after.Number), func(c schemaChange) string { return c.after }))}
	}
	if max(strings.Count(texts[0], "\n"), strings.Count(texts[1], "\n")) > limits.ConsoleComparedLines {
		p.notice("A schema has more than %s lines. Compare the output of kaas schemas show instead.",
			formatCount(limits.ConsoleComparedLines))
		return nil
	}
	title := fmt.Sprintf("From version %d to version %d", before.Number, after.Number)
	p.Listing = diffListing(title, linediff.Split(texts[0]), linediff.Split(texts[1]))
	return nil
}
