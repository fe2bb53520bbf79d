package meta

import (
	"errors"
	"strconv"
)

// This file describes the topic of the built-in schema registry, for the parts of a broker that
// create or protect it. While the registry is off it is an ordinary topic.

const (
	// SchemasTopic has the name that Confluent's registry uses, so that its topic can be mirrored.
	SchemasTopic = "_schemas"
	// SchemasBatchBytes holds the largest schema after JSON has escaped each of its bytes. It also fits
	// into a message between brokers.
	SchemasBatchBytes = 8 << 20
	// schemasSegmentBytes is small, because compaction leaves the newest segment alone.
	schemasSegmentBytes = 32 << 20
)

// ErrSchemasTopic begins the refusal of a request that would damage the topic.
var ErrSchemasTopic = errors.New("the topic " + SchemasTopic + " belongs to the built-in schema registry")

// SchemasTopicConfig returns the settings with which the topic is created. It has one partition.
func SchemasTopicConfig() map[string]string {
	return map[string]string{
		"cleanup.policy":    "compact",
		"max.message.bytes": strconv.Itoa(SchemasBatchBytes),
		"segment.bytes":     strconv.Itoa(schemasSegmentBytes),
	}
}
