package validate

import (
	"context"

	"kaas/registry"
	"kaas/registry/check"
	"kaas/registry/format"
	"kaas/registry/state"
)

// schemaParser is a manifests.Registry that stores nothing, and takes every schema that it can parse.
// References and compatibility depend on other schemas, and are left to kaas schemas check.
type schemaParser struct{}

func (schemaParser) ApplyManifest(_ context.Context, m registry.Manifest) (registry.Registered, error) {
	if len(m.References) > 0 {
		return registry.Registered{}, nil
	}
	if _, err := check.Parse(m.Type, format.Input{Text: m.Schema, New: true}); err != nil {
		return registry.Registered{}, &registry.Error{Code: state.CodeInvalidSchema, Message: "spec.schema: " + err.Error()}
	}
	return registry.Registered{}, nil
}

func (schemaParser) Revision(string) any { return nil }
