package jsonschema

import (
	"kaas/registry/format"
	"kaas/registry/format/jsoncheck"
)

// Checker compiles the schema again, because the graph has only what a comparison needs.
func (s *schema) Checker() (format.Checker, error) {
	return jsoncheck.Compile(s.text, s.references)
}
