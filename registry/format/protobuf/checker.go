package protobuf

import "kaas/registry/format"

// Checker returns what Parse has compiled, because the schema keeps neither descriptors nor references.
func (s *schema) Checker() (format.Checker, error) { return s.checker, nil }
