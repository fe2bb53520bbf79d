package config

import (
	"fmt"

	"kaas/meta"
)

// IsSchemasTopic reports whether the broker keeps its schemas in the topic.
func (b *Broker) IsSchemasTopic(topic string) bool {
	return topic == meta.SchemasTopic && len(b.RegistryListeners()) > 0
}

// checkSchemaTopic keeps a request or a manifest from giving the registry's topic a retention.
func checkSchemaTopic(b *Broker, name string, next *Topic) error {
	if b == nil || !b.IsSchemasTopic(name) || next.CleanupCompact && !next.CleanupDelete {
		return nil
	}
	return fmt.Errorf("%w, and must have cleanup.policy=compact", meta.ErrSchemasTopic)
}
