package limits

import "time"

// Decoding and searching messages.
const (
	// RegistryTimeout is how long the download of a schema may take, with all that it refers to.
	RegistryTimeout = 10 * time.Second
	// RegistrySchemaBytes is the largest schema, with all that it refers to.
	RegistrySchemaBytes = 1 << 20
	// RegistryReferences is the number of schemas that one schema may refer to, directly or not.
	RegistryReferences = 200
	// RegistryCacheBytes is the estimated memory of the schemas that are kept. Each counts RegistryEntryBytes more.
	RegistryCacheBytes = 64 << 20
	RegistryEntryBytes = 8 << 10
	// SchemaNameBytes is the longest full name in an Avro or Protobuf schema.
	SchemaNameBytes = 512
	// ProtobufNodes is the number of syntax nodes in a Protobuf schema and its imports. A field has about six nodes.
	ProtobufNodes = 100_000
	// ProtobufNesting is the depth of a Protobuf schema's declarations and options, with the parts of its package name.
	ProtobufNesting = 48
	// DecodedNesting is the depth of a decoded Avro or Protobuf value.
	DecodedNesting = 100
	// SearchExpressionBytes is the longest text, regular expression or CEL expression of a search.
	SearchExpressionBytes = 4 << 10
	// SearchFilterCost is the cost, in CEL's units, at which a search gives up on one record.
	SearchFilterCost = 1_000_000
)
