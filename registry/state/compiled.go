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

// Bytes estimates the heap that it keeps.
func (c *Compiled) Bytes() int64 {
	const ownBytes = 256
	if c.Err != nil {
		return ownBytes
	}
	return ownBytes + c.Checker.Bytes()
}

// UsableCompiled returns nil if the schema has yet to be compiled.
func (s *Schema) UsableCompiled() *Compiled {
	compiled := s.Compiled.Load()
	if compiled != nil && compiled.Err != nil && time.Now().After(compiled.RetryAt) {
		return nil
	}
	return compiled
}
