package avro

import (
	"kaas/registry/format"
	"kaas/registry/format/avrocheck"
)

// Checker compiles the schema for checks of records.
func (s *schema) Checker() (format.Checker, error) { return avrocheck.Compile(s.root), nil }
