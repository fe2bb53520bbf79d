package validation

import (
	"iter"

	"kaas/registry/framing"
	"kaas/registry/state"
)

const (
	// keptBindings bounds the bindings of one pooled check.
	keptBindings = 1_024
	// bindingSteps is the cost of finding a kept binding, and lookupSteps that of a lookup in the image.
	bindingSteps = 10
	lookupSteps  = 100
	// nameBytesPerStep is for hashing a record name. A JSON Schema's title can have any length.
	nameBytesPerStep = 16
)

// binding is what a schema id means in a topic.
type binding struct {
	// schema is nil if the registry does not have the id.
	schema *state.Schema
	// belongs says that the schema is a version of the subject. It may be soft-deleted, because
	// consumers can still read it, and running producers have cached its id.
	belongs bool
}

type bindingKey struct {
	topic, recordName string
	id                framing.SchemaID
	isKey             bool
	strategy          framing.Strategy
}

func (c *check) useImage(image *state.Image) {
	if image != c.image {
		c.image = image
		clear(c.bindings)
	}
}

// bind does not allocate for an id that the topic has had recently.
func (c *check) bind(p *part, id framing.SchemaID, recordName string) binding {
	c.steps -= bindingSteps + len(recordName)/nameBytesPerStep
	key := bindingKey{c.topic, recordName, id, p.isKey, p.strategy}
	found, kept := c.bindings[key]
	if kept {
		return found
	}
	found = c.lookUp(p.strategy, id, p.strategy.Subject(c.topic, p.role, recordName))
	if len(c.bindings) >= keptBindings {
		clear(c.bindings)
	}
	c.bindings[key] = found
	return found
}

// lookUp finds the schema that a deserializer would get. That sends the topic's subject with the id, so
// the id may be that of another context which has the subject. With a strategy by record name it cannot
// know the subject yet, and gets the first schema that has the id.
func (c *check) lookUp(strategy framing.Strategy, id framing.SchemaID, subject string) (first binding) {
	c.steps -= len(subject)
	subject = c.image.Resolve(state.Canonical(subject))
	for schema := range c.schemasWith(id) {
		c.steps -= lookupSteps + len(subject)
		version := c.image.Use(state.Qualify(schema.Context, subject), schema.ID)
		found := binding{schema, version != nil && version.Schema.Sum() == schema.Sum()}
		if found.belongs || strategy != framing.TopicName && id.ID > 0 {
			return found
		}
		if first.schema == nil {
			first = found
		}
	}
	return first
}

// schemasWith begins with the default context.
func (c *check) schemasWith(id framing.SchemaID) iter.Seq[*state.Schema] {
	return func(yield func(*state.Schema) bool) {
		if id.ID == 0 {
			c.steps -= lookupSteps
			c.image.SchemasWithGUID(id.GUID)(yield)
			return
		}
		for context := range c.image.Contexts() {
			c.steps -= lookupSteps
			if schema := c.image.Schema(context, id.ID); schema != nil && !yield(schema) {
				return
			}
		}
	}
}
