package registry

import (
	"regexp"

	"kaas/registry/state"
)

// Rules select fields by their tags, for example to encrypt them. kaas never edits the tags in a
// schema's text, so it refuses a registration that asks for that. Otherwise those fields would be
// written unprotected.

// TagChanges are what a registration asks the registry to do to the tags in the text.
type TagChanges struct {
	// Edits is true if it lists tags to add or to remove.
	Edits bool
	// Propagates asks for the tags of the latest version.
	Propagates bool
}

// inlineTags finds the tags of Avro and JSON Schema, and both forms of Protobuf's option.
var inlineTags = regexp.MustCompile(`"confluent:tags"|\btags\s*:|_meta\s*\)\s*\.\s*tags\b`)

const tagAdvice = `Write the tags into the schema, as "confluent:tags" or in Protobuf's option ` +
	`confluent.field_meta, or into the member "tags" of its metadata.`

// checkTags takes the version that has the schema already, or nil.
func (c *candidate) checkTags(known *state.Version) error {
	if c.Tags.Edits {
		return refuse(state.CodeInvalidSchema, "Invalid schema: this registry does not support "+
			"schemaTagsToAdd and schemaTagsToRemove. %s", tagAdvice)
	}
	latest := c.image.Subject(c.Subject).Latest()
	if !c.Tags.Propagates || latest == nil || latest == known || c.isImport() {
		return nil
	}
	if err := c.step(parsingBytes(latest.Schema.Type, int64(latest.Schema.Quoted().TextBytes))); err != nil {
		return err
	}
	if inlineTags.MatchString(latest.Schema.Text()) {
		return refuse(state.CodeInvalidSchema, "Invalid schema: version %d has tags, and this registry does "+
			"not support propagateSchemaTags. %s", latest.Number, tagAdvice)
	}
	return nil
}
