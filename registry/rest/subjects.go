package rest

import (
	"encoding/json"
	"errors"

	"kaas/registry"
	"kaas/registry/state"
)

func (c *call) listSubjects() error {
	subjects, err := c.Service.Subjects(c.r.Context(), c.caller, c.subjectPrefix(registry.AnyContext), c.filter())
	if err != nil {
		return err
	}
	return sendList(c, subjects, encodeString)
}

func (c *call) listVersions() error {
	versions, err := c.Service.Versions(c.r.Context(), c.caller, c.subject(), c.filter())
	if err != nil {
		return err
	}
	deletedAsNegative := c.flag("deletedAsNegative")
	return sendList(c, versions, func(buffer []byte, v *state.Version) (head, tail []byte) {
		if v.Deleted && deletedAsNegative {
			return appendNumber(buffer, -v.Number), nil
		}
		return appendNumber(buffer, v.Number), nil
	})
}

func (c *call) versionInPath() (*state.Version, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	return c.Service.Version(c.r.Context(), c.caller, c.subject(), number, c.flag("deleted"))
}

func (c *call) getVersion() error {
	version, err := c.versionInPath()
	if err != nil {
		return err
	}
	return c.sendVersion(version, "")
}

func (c *call) getVersionText() error {
	version, err := c.versionInPath()
	if err != nil {
		return err
	}
	return c.sendText(version.Schema)
}

func (c *call) getByMetadata() error {
	properties := map[string]string{}
	keys, values := c.query["key"], c.query["value"]
	for i := range min(len(keys), len(values)) {
		properties[keys[i]] = values[i]
	}
	version, err := c.Service.LatestWithMetadata(c.r.Context(), c.caller, c.subject(), properties, c.flag("deleted"))
	if err != nil {
		return err
	}
	return c.sendVersion(version, "")
}

func (c *call) listReferrers() error {
	number, err := c.version()
	if err != nil {
		return err
	}
	schemas, err := c.Service.ReferencedBy(c.r.Context(), c.caller, c.subject(), number)
	if err != nil {
		return err
	}
	return sendList(c, schemas, func(buffer []byte, s *state.Schema) (head, tail []byte) {
		return appendNumber(buffer, s.ID), nil
	})
}

func (c *call) register() error {
	request, err := c.schemaRequest()
	if err != nil {
		return err
	}
	registration, err := c.Service.Register(c.r.Context(), c.caller, request)
	if err != nil {
		return err
	}
	members := ""
	if len(registration.Warnings) > 0 {
		warnings, err := json.Marshal(registration.Warnings)
		if err != nil {
			return err
		}
		members = `"warnings":` + string(warnings) + ","
	}
	return c.sendVersion(registration.Version, members)
}

func (c *call) lookUp() error {
	request, err := c.schemaRequest()
	if err != nil {
		return err
	}
	version, err := c.Service.Lookup(c.r.Context(), c.caller, request, c.flag("deleted"))
	if err != nil {
		return err
	}
	return c.sendVersion(version, "")
}

// checkCompatibility with verbose=true reports an invalid schema as one that is not compatible.
func (c *call) checkCompatibility() (err error) {
	against := int32(registry.AllVersions)
	if c.variables[1] != "" {
		if against, err = c.version(); err != nil {
			return err
		}
	}
	request, err := c.schemaRequest()
	if err != nil {
		return err
	}
	result, err := c.Service.Check(c.r.Context(), c.caller, request, against)
	refusal, isRefusal := errors.AsType[*registry.Error](err)
	if isRefusal && refusal.Code == state.CodeInvalidSchema && c.flag("verbose") {
		result.Problems = []string{refusal.Message}
	} else if err != nil {
		return err
	}
	answer := struct {
		Compatible bool     `json:"is_compatible"`
		Messages   []string `json:"messages,omitzero"`
		Warnings   []string `json:"warnings,omitempty"`
	}{Compatible: len(result.Problems) == 0}
	if c.flag("verbose") {
		answer.Messages, answer.Warnings = append([]string{}, result.Problems...), result.Warnings
	}
	return c.sendJSON(answer)
}

func (c *call) deleteVersion() error {
	number, err := c.version()
	if err != nil {
		return err
	}
	number, err = c.Service.DeleteVersion(c.r.Context(), c.caller, c.subject(), number, c.flag("permanent"))
	if err != nil {
		return err
	}
	return c.sendJSON(number)
}

func (c *call) deleteSubject() error {
	versions, err := c.Service.DeleteSubject(c.r.Context(), c.caller, c.subject(), c.flag("permanent"))
	if err != nil {
		return err
	}
	return c.sendJSON(versions)
}
