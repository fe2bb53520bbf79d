package limits

import "time"

// Decoding and searching messages.
const (
	// RegistryTimeout is how long the download of a schema may take, with all that it refers to.
	RegistryTimeout = 10 * time.Second
	// RegistryRetry is how long a failure of the schema registry is remembered, so that not every record waits for it.
	RegistryRetry = 10 * time.Second
	// RegistrySchemaBytes is the largest schema, with all that it refers to.
	RegistrySchemaBytes = 1 << 20
	// RegistryReferences is the number of schemas that one schema may refer to, directly or not.
	RegistryReferences = 200
	// RegistryCacheBytes is the estimated memory of the schemas that are kept. Each counts RegistryEntryBytes more.
	RegistryCacheBytes = 64 << 20
	RegistryEntryBytes = 8 << 10
	// RegistryFailures is the number of unknown ids and unusable schemas that are remembered.
	RegistryFailures = 4096
	// RegistryDownloads is the number of schemas that are downloaded at once.
	RegistryDownloads = 4
	// RegistryFailurePause is how long a failed download still counts as running. So unknown ids cause
	// at most 200 requests per second.
	RegistryFailurePause = 20 * time.Millisecond
	// SchemaNameBytes is the longest full name in an Avro or Protobuf schema.
	SchemaNameBytes = 512
	// ProtobufNodes is the number of syntax nodes in a Protobuf schema and its imports. A field has about six nodes.
	ProtobufNodes = 100_000
	// ProtobufExtensionRanges is the number of extension ranges in them. Linking compares each with every extension.
	ProtobufExtensionRanges = 500
	// ProtobufNesting is the depth of a Protobuf schema's declarations and options, with the parts of its package name.
	ProtobufNesting = 48
	// ProtobufImportPaths is the number of imports of one file, with each path through public imports.
	ProtobufImportPaths = 1000
	// ProtobufLookups bounds an estimate of the lookups that link the names of a schema.
	ProtobufLookups = 5_000_000
	// DecodedFreeBytes and DecodedBytesPerByte bound the estimated memory of a decoded Avro or Protobuf value by
	// its encoded size. Nulls, default values and names take no bytes, so a small record could otherwise fill the memory.
	DecodedFreeBytes    = 512 << 10
	DecodedBytesPerByte = 1024
	// DecodedLargeBytes and DecodedLargeBytesPerByte are a second such bound, which is the lower one above 32 KB.
	DecodedLargeBytes        = 32 << 20
	DecodedLargeBytesPerByte = 8
	// DecodedNesting is the depth of a decoded Avro or Protobuf value.
	DecodedNesting = 100
	// SearchExpressionBytes is the longest text, regular expression or CEL expression of a search.
	SearchExpressionBytes = 4 << 10
	// SearchFilterCost is the cost, in CEL's units, at which a search gives up on one record.
	SearchFilterCost = 1_000_000
)
