package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kaas/meta"
)

// The topic keys that turn schema validation on. They have Confluent's names.
const (
	KeyValidationKey   = "confluent.key.schema.validation"
	ValueValidationKey = "confluent.value.schema.validation"
)

const (
	strategyPackage = "io.confluent.kafka.serializers.subject."
	defaultStrategy = strategyPackage + "TopicNameStrategy"
)

// strategies takes a class with or without its package.
var strategies = check{
	func(parsed any) bool {
		return slices.Contains([]string{"TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"},
			strings.TrimPrefix(parsed.(string), strategyPackage))
	},
	"TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy, with or without " + strategyPackage,
}

// ValidatesSchemas reports whether keys or values are checked against their schemas.
func (t *Topic) ValidatesSchemas() bool { return t.KeySchemaValidation || t.ValueSchemaValidation }

// ChecksOnlySchemaIDs reports whether that check leaves out the bytes after the id.
func (t *Topic) ChecksOnlySchemaIDs() bool { return t.SchemaValidationDepth == "id" }

// AcceptsInvalidRecords reports whether records that fail it are only logged and counted.
func (t *Topic) AcceptsInvalidRecords() bool { return t.SchemaValidationAction == "report" }

// AsksForSchemaValidation is Topic.ValidatesSchemas for a topic's overrides.
func AsksForSchemaValidation(overrides map[string]string) bool {
	return says(overrides, KeyValidationKey, "true") || says(overrides, ValueValidationKey, "true")
}

var errNoRegistry = errors.New("schema validation needs the built-in schema registry, which is off; " +
	"set " + RegistryListenersKey + ", or start the broker with --schema-registry")

// checkSchemaValidation refuses a validation that the broker could not keep up. b may be nil.
func checkSchemaValidation(b *Broker, name string, next *Topic) error {
	switch {
	case !next.ValidatesSchemas():
		return nil
	case b != nil && len(b.RegistryListeners()) == 0:
		return errNoRegistry
	case meta.IsInternalTopicName(name) || name == meta.SchemasTopic:
		return fmt.Errorf("the broker's own topic %s cannot have schema validation", name)
	case next.DeadLetterQueueEnable:
		return errors.New("a topic with errors.deadletterqueue.group.enable=true cannot have schema " +
			"validation, because it must take the records that no consumer could read")
	}
	return nil
}

// CheckForeignTopicValue checks one setting of another cluster's topic by itself.
func (b *Broker) CheckForeignTopicValue(key, value string) error {
	known := TopicKey(key)
	if known == nil {
		return fmt.Errorf("kaas has no topic configuration %q", key)
	}
	var missing error
	if len(b.RegistryListeners()) == 0 && AsksForSchemaValidation(map[string]string{key: value}) {
		missing = errNoRegistry
	}
	return cmp.Or(known.Validate(value), missing)
}
