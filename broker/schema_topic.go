package broker

import (
	"kaas/broker/served"
	"kaas/logstore"
	"kaas/meta"
)

// SchemaOwner writes the topic of the schema registry. Like a coordinator, it is told on the
// observer's goroutine when the first partition comes and goes.
type SchemaOwner interface {
	SchemasAdded(*logstore.Partition)
	// SchemasRemoved returns when nothing more is appended.
	SchemasRemoved()
}

// schemaOwnerOf returns nil for any other partition.
func (b *Broker) schemaOwnerOf(p *served.Partition) SchemaOwner {
	if p.TopicName != meta.SchemasTopic || p.Index != 0 {
		return nil
	}
	return b.schemaOwner
}
