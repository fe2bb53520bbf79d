package rest

import (
	"fmt"
	"iter"
	"slices"

	"kaas/registry/format"
	"kaas/registry/state"
)

func (c *call) versionByID() (*state.Version, error) {
	id, err := c.id()
	if err != nil {
		return nil, err
	}
	return c.Service.SchemaByID(c.r.Context(), c.caller, id, c.subjectParameter())
}

func (c *call) getByID() error {
	version, err := c.versionByID()
	if err != nil {
		return err
	}
	members := ""
	if c.flag("fetchMaxId") {
		members = fmt.Sprintf(`"maxId":%d,`, c.Service.HighestID(version.Schema.Context))
	}
	return c.sendVersion(version, members)
}

func (c *call) getTextByID() error {
	version, err := c.versionByID()
	if err != nil {
		return err
	}
	return c.sendText(version.Schema)
}

func (c *call) getByGUID() error {
	version, err := c.Service.SchemaByGUID(c.r.Context(), c.caller, c.variables[0])
	if err != nil {
		return err
	}
	return c.sendVersion(version, "")
}

func (c *call) usesOfID() (iter.Seq[*state.Version], error) {
	id, err := c.id()
	if err != nil {
		return nil, err
	}
	return c.Service.UsesOfID(c.r.Context(), c.caller, id, c.subjectParameter(), c.filter())
}

func (c *call) listSubjectsOfID() error {
	versions, err := c.usesOfID()
	if err != nil {
		return err
	}
	subjects := func(yield func(string) bool) {
		previous := ""
		for version := range versions {
			if version.Subject != previous && !yield(version.Subject) {
				return
			}
			previous = version.Subject
		}
	}
	return sendList(c, subjects, encodeString)
}

func (c *call) listVersionsOfID() error {
	versions, err := c.usesOfID()
	if err != nil {
		return err
	}
	return sendList(c, versions, func(buffer []byte, v *state.Version) (head, tail []byte) {
		return append(appendPlace(buffer, v), '}'), nil
	})
}

func (c *call) listIDsOfGUID() error {
	versions, err := c.Service.IDsOfGUID(c.r.Context(), c.caller, c.variables[0])
	if err != nil {
		return err
	}
	return sendList(c, versions, func(buffer []byte, v *state.Version) (head, tail []byte) {
		buffer = appendString(append(buffer, `{"context":`...), state.ContextName(v.Schema.Context))
		return append(appendNumber(append(buffer, `,"id":`...), v.Schema.ID), '}'), nil
	})
}

func (c *call) listTypes() error {
	return c.sendJSON([]format.Type{format.JSON, format.Protobuf, format.Avro})
}

func (c *call) listSchemas() (err error) {
	var versions iter.Seq[*state.Version]
	var aliases map[string][]string
	ctx, prefix, latestOnly := c.r.Context(), c.subjectPrefix(""), c.flag("latestOnly")
	if c.flag("aliases") {
		versions, aliases, err = c.response.SchemasWithAliases(ctx, c.caller, prefix, c.filter(), latestOnly)
	} else {
		versions, err = c.Service.Schemas(ctx, c.caller, prefix, c.filter(), latestOnly)
	}
	if err != nil {
		return err
	}
	ruleType := c.query.Get("ruleType")
	selected := func(yield func(*state.Version) bool) {
		for version := range versions {
			if (ruleType == "" || hasRule(version.Schema.RuleSet, ruleType)) && !yield(version) {
				return
			}
		}
	}
	return sendList(c, selected, func(buffer []byte, v *state.Version) (head, tail []byte) {
		head, tail = encodeVersion(buffer, v)
		if names := aliases[v.Subject]; names != nil {
			head = append(head, `"aliases":[`...)
			for _, name := range names {
				head = append(appendString(head, name), ',')
			}
			head = append(head[:len(head)-1], "],"...)
		}
		return head, tail
	})
}

func hasRule(s *state.RuleSet, ruleType string) bool {
	return s != nil && slices.ContainsFunc(slices.Concat(s.MigrationRules, s.DomainRules, s.EncodingRules),
		func(rule state.Rule) bool { return rule.Type == ruleType })
}
