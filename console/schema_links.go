package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"kaas/registry"
	"kaas/registry/framing"
	"kaas/registry/state"
)

// This file leads to a schema from a topic, from a record and from an id.

// schemaLinkWait is how long a page that is not about schemas waits for the registry.
const schemaLinkWait = time.Second

// schemaUse is the schema that a key or a value names.
type schemaUse struct {
	ID int32
	// GUID is set if the record has it. The id is then that of any context with the schema.
	GUID string `json:",omitempty"`
	// The broker that serves the page finds the version.
	version *state.Version
}

func contextLabel(context string) string { return cmp.Or(context, "default") }

// versionLink leads to the id if the version is soft-deleted, because its subject does not show it.
func versionLink(v *state.Version) string {
	if v.Deleted {
		return link("schema", "id", fmt.Sprintf(":%s:%d", state.ContextName(v.Schema.Context), v.Schema.ID))
	}
	return subjectLink(v.Subject, v.Number)
}

// findVersions links keys and values to their schemas. They stay without a link if that fails.
func (c *Console) findVersions(p *page, topic string, messages []message) {
	if c.Schemas == nil || c.Registry != nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, schemaLinkWait)
	defer cancel()
	type question struct {
		schemaUse
		role framing.Role
	}
	found := map[question]*state.Version{}
	find := func(use *schemaUse, role framing.Role) {
		if use == nil {
			return
		}
		q := question{*use, role}
		if _, asked := found[q]; !asked {
			found[q] = c.findVersion(ctx, p.registryCaller(), *use, topic+"-"+string(role))
		}
		use.version = found[q]
	}
	for i := range messages {
		find(messages[i].Key.Schema, framing.Key)
		find(messages[i].Value.Schema, framing.Value)
	}
}

// findVersion prefers the topic's subject, as the decoder does. It may return nil.
func (c *Console) findVersion(ctx context.Context, caller registry.Caller, use schemaUse, subject string) *state.Version {
	version, err := c.Schemas.SchemaByID(ctx, caller, use.ID, subject)
	if use.GUID != "" && (err != nil || version.Schema.GUID.String() != use.GUID) {
		version, err = c.Schemas.SchemaByGUID(ctx, caller, use.GUID)
	}
	if err != nil {
		return nil
	}
	return version
}

// subjectsOfTopic returns nil if the topic has no subject in the built-in registry.
func (c *Console) subjectsOfTopic(p *page, topic string) *table {
	if c.Schemas == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, schemaLinkWait)
	defer cancel()
	latest, err := c.Schemas.Schemas(ctx, p.registryCaller(), registry.AnyContext+topic+"-", registry.Live, true)
	if err != nil {
		why := fmt.Sprintf("The schema registry is not available: %v", p.cause(err))
		return &table{ID: "subjects", Title: "Schemas", Empty: why}
	}
	var rows []*state.Version
	for v := range latest {
		// The rest is key, value or a record's name. With a hyphen, it belongs to a longer topic name.
		if _, name := state.Split(v.Subject); !strings.Contains(name[len(topic)+1:], "-") {
			rows = append(rows, v)
		}
	}
	for _, role := range []framing.Role{framing.Key, framing.Value} { // these may be aliases, which are not listed
		v, err := c.Schemas.Version(ctx, p.registryCaller(), topic+"-"+string(role), state.Latest, false)
		if err == nil && !slices.ContainsFunc(rows, func(row *state.Version) bool { return row.Subject == v.Subject }) {
			rows = append(rows, v)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return pagedTable("subjects", "Schemas", p.Query, rows, subjectColumns()...)
}

func lookupForm(query url.Values) *form {
	return newForm("schema", "Look up", query, field{Name: "id", Label: "Schema id or GUID", Hint: "7", Size: 36})
}

// parseSchemaID reads a GUID, an id in any context, or :.CONTEXT:ID. It returns nil for other texts.
func parseSchemaID(text string) func(*state.Schema) bool {
	if guid, err := uuid.Parse(text); err == nil {
		return func(s *state.Schema) bool { return s.HasGUID(guid) }
	}
	context, number := state.Split(text)
	id, err := strconv.ParseInt(number, 10, 32)
	if err != nil {
		return nil
	}
	return func(s *state.Schema) bool { return s.ID == int32(id) && (number == text || s.Context == context) }
}

// schemaByID includes soft-deleted versions, because records still have their ids.
func (c *Console) schemaByID(ctx context.Context, p *page) error {
	text := strings.TrimSpace(p.Query.Get("id"))
	p.Static, p.Form = true, lookupForm(p.Query)
	wanted := parseSchemaID(text)
	if wanted == nil {
		return p.refuse(http.StatusBadRequest, "%.100q is neither an id, such as 7 or :.team:7, nor a GUID.", text)
	}
	p.Title = "Schema " + text
	all, err := c.Schemas.Schemas(ctx, p.registryCaller(), registry.AnyContext, registry.WithDeleted, false)
	if err != nil {
		return err
	}
	var uses []*state.Version
	for v := range all {
		if wanted(v.Schema) {
			uses = append(uses, v)
		}
	}
	if len(uses) == 0 {
		return p.refuse(http.StatusNotFound, "No subject%s has this schema.", toneIf(!p.SeesAll, " that you may describe"))
	}
	p.Tables = []*table{pagedTable("versions", "Versions with this schema", p.Query, uses,
		textColumn("Subject", subjectOf).linked(versionLink),
		numberOf("Version", func(v *state.Version) int32 { return v.Number }),
		textColumn("Context", func(v *state.Version) string { return contextLabel(v.Schema.Context) }),
		schemaIDColumn(),
		schemaTypeColumn(),
		textColumn("State", func(v *state.Version) string { return cmp.Or(toneIf(v.Deleted, "soft-deleted"), "live") }))}
	if slices.ContainsFunc(uses, func(v *state.Version) bool { return v.Schema.Sum() != uses[0].Schema.Sum() }) {
		p.notice("Each context counts its own ids, and this one stands for several schemas. Choose a subject.")
		return nil
	}
	texts, err := c.readableTexts(ctx, p, uses[0])
	if err != nil {
		return err
	}
	p.Listing = textListing("schema", "Schema", texts[0])
	return nil
}
