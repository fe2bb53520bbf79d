package config

import (
	"fmt"

	"kaas/meta"
)

// checkSchemaTopic keeps a request or a manifest from giving the registry's topic a retention.
func checkSchemaTopic(b *Broker, name string, next *Topic) error {
	if b == nil || !meta.IsSchemasTopic(b, name) || next.CleanupCompact && !next.CleanupDelete {
		return nil
	}
	return fmt.Errorf("%w, and must have cleanup.policy=compact", meta.ErrSchemasTopic)
}
