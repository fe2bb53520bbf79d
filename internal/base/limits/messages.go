package limits

import "time"

// Decoding and searching messages.
const (
	// RegistryTimeout is how long the download of a schema may take, with all that it refers to.
	RegistryTimeout = 10 * time.Second
	// RegistryRetry is how long a failure of the schema registry is remembered, so that not every record waits for it.
	RegistryRetry = 10 * time.Second
	// RegistrySchemaBytes is the largest schema, with all that it refers to.
	RegistrySchemaBytes = 4 << 20
	// RegistryReferences is the number of schemas that one schema may refer to, directly or not.
	RegistryReferences = 200
	// RegistryCacheBytes is how much text of schemas is kept. An unknown id counts as RegistryEntryBytes.
	RegistryCacheBytes = 16 << 20
	RegistryEntryBytes = 1 << 10
	// DecodedValuesPerByte bounds the values that one byte of Avro or Protobuf may stand for. Nulls and
	// default values take no bytes, so a small record could otherwise fill the memory.
	DecodedValuesPerByte = 8
	// DecodedFreeValues are allowed besides, for a short record of a wide schema.
	DecodedFreeValues = 10_000
	// SearchExpressionBytes is the longest text, regular expression or CEL expression of a search.
	SearchExpressionBytes = 4 << 10
	// SearchFilterCost is the cost, in CEL's units, at which a search gives up on one record.
	SearchFilterCost = 1_000_000
)
