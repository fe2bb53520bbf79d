package rest

import (
	"encoding/json"
	"maps"
	"slices"

	"kaas/registry"
	"kaas/registry/state"
)

func (c *call) getConfig() error {
	config, err := c.Service.Config(c.r.Context(), c.caller, c.subject(), c.flag("defaultToGlobal"))
	if err != nil {
		return err
	}
	return c.sendJSON(config)
}

// configRequest has the members that a client can set. An absent one differs from a null.
type configRequest struct {
	Alias              json.RawMessage `json:"alias,omitempty"`
	Normalize          json.RawMessage `json:"normalize,omitempty"`
	ValidateFields     json.RawMessage `json:"validateFields,omitempty"`
	ValidateNames      json.RawMessage `json:"validateNames,omitempty"`
	ValidateNewSchemas json.RawMessage `json:"validateNewSchemas,omitempty"`
	ValidateRules      json.RawMessage `json:"validateRules,omitempty"`
	Level              json.RawMessage `json:"compatibility,omitempty"`
	Policy             json.RawMessage `json:"compatibilityPolicy,omitempty"`
	Group              json.RawMessage `json:"compatibilityGroup,omitempty"`
	DefaultMetadata    json.RawMessage `json:"defaultMetadata,omitempty"`
	OverrideMetadata   json.RawMessage `json:"overrideMetadata,omitempty"`
	DefaultRuleSet     json.RawMessage `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet    json.RawMessage `json:"overrideRuleSet,omitempty"`
	// LevelAsRead is for clients that send back what they have read.
	LevelAsRead json.RawMessage `json:"compatibilityLevel,omitempty"`
}

// setConfig answers with the request, as clients expect.
func (c *call) setConfig() error {
	var body struct {
		configRequest
		AliasForDeks        json.RawMessage `json:"aliasForDeks"`
		ProvenanceAlgorithm json.RawMessage `json:"provenanceAlgorithm"`
	}
	if err := c.decodeBody(&body); err != nil {
		return err
	}
	if !isAbsent(body.AliasForDeks) || !isAbsent(body.ProvenanceAlgorithm) {
		return failure(state.CodeInvalidRequest,
			"This registry does not support the settings aliasForDeks and provenanceAlgorithm.")
	}
	request := body.configRequest
	for _, flag := range []*json.RawMessage{
		&request.Normalize, &request.ValidateFields, &request.ValidateNames, &request.ValidateNewSchemas,
		&request.ValidateRules,
	} {
		*flag = unquoted(*flag)
	}
	echo, err := json.Marshal(request)
	if err != nil {
		return err
	}
	var patch state.Patch
	if err := decode("", echo, &patch); err != nil {
		return err
	}
	if err := checkContractSize(slices.Collect(maps.Values(patch))...); err != nil {
		return err
	}
	if level, found := patch["compatibility"]; found {
		patch[registry.LevelField] = level
		delete(patch, "compatibility")
	}
	if err := decode("compatibility", request.Level, new(string)); err != nil {
		return err
	}
	if err := decode("", echo, new(state.Config)); err != nil {
		return err
	}
	if err := c.Service.SetConfig(c.r.Context(), c.caller, c.subject(), patch); err != nil {
		return err
	}
	return c.send(echo)
}

func (c *call) deleteConfig() error {
	config, err := c.Service.DeleteConfig(c.r.Context(), c.caller, c.subject())
	if err != nil {
		return err
	}
	return c.sendJSON(config)
}

type modeBody struct {
	Mode state.Mode `json:"mode"`
}

func (c *call) getMode() error {
	mode, err := c.Service.Mode(c.r.Context(), c.caller, c.subject(), c.flag("defaultToGlobal"))
	if err != nil {
		return err
	}
	return c.sendJSON(modeBody{mode})
}

func (c *call) setMode() error {
	var body modeBody
	if err := c.decodeBody(&body); err != nil {
		return err
	}
	if err := c.Service.SetMode(c.r.Context(), c.caller, c.subject(), string(body.Mode), c.flag("force")); err != nil {
		return err
	}
	return c.sendJSON(body)
}

func (c *call) deleteMode() error {
	remove := c.Service.DeleteMode
	if c.flag("recursive") {
		remove = c.Service.DeleteModes
	}
	mode, err := remove(c.r.Context(), c.caller, c.subject())
	if err != nil {
		return err
	}
	return c.sendJSON(modeBody{mode})
}
