package state

import (
	"time"

	"kaas/registry/format"
)

// Compiled is the checker for a schema's records, or why it has none. It is immutable.
type Compiled struct {
	Checker format.Checker
	Err     error
	// RetryAt is when Err expires.
	RetryAt time.Time
}

// UsableCompiled returns nil if the schema has yet to be compiled.
func (s *Schema) UsableCompiled() *Compiled {
	compiled := s.Compiled.Load()
	if compiled != nil && compiled.Err != nil && time.Now().After(compiled.RetryAt) {
		return nil
	}
	return compiled
}
