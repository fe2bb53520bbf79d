package limits

import "time"

// The REST API of the schema registry.
const (
	// RegistryRequestBytes is the largest request body. JSON escapes the quotes and line ends of a
	// schema, and base64 lengthens a descriptor, so it is well above RegistrySchemaBytes.
	RegistryRequestBytes = 4 << 20
	// RegistryContractBytes is the size of the references, metadata and rules of one schema, and of
	// one subject's configuration. Each version inherits them, so they must stay small.
	RegistryContractBytes = 128 << 10
	// RegistrySubjectBytes is the longest subject, with its context. It leaves room for a topic's
	// name followed by the full name of a record.
	RegistrySubjectBytes = 1024
	// RegistryRequestTime is how long a request may wait for its turn, its checks and its commit.
	RegistryRequestTime = 30 * time.Second
	// RegistrySkippedIDs is the gap that is left in the ids after records were lost. Clients may
	// have cached the lost ids, so they must not be given to other schemas.
	RegistrySkippedIDs = 10_000
)
