package validate

import (
	"context"
	"errors"
	"fmt"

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
	var result registry.Registered
	in := format.Input{Text: m.Schema, New: true}
	_, err := check.Parse(m.Type, in)
	if _, isName := errors.AsType[*format.NameError](err); isName {
		result.Warnings = []string{fmt.Sprintf("spec.schema: %v. A registry takes it only with "+
			"validateNewSchemas=false, or if the subject has such names already.", err)}
		in.AnyNames = true
		_, err = check.Parse(m.Type, in)
	}
	if err != nil {
		return registry.Registered{}, &registry.Error{Code: state.CodeInvalidSchema, Message: "spec.schema: " + err.Error()}
	}
	return result, nil
}

func (schemaParser) Revision(string) any { return nil }
