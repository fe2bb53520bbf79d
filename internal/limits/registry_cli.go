package limits

import "time"

// Schemas in the client commands.
const (
	// ClientRegistryResponseBytes is the largest response that kaas schemas reads. It fits a list of a
	// million subjects.
	ClientRegistryResponseBytes = 128 << 20
	// ClientRegistrySearchTimeout is how long a command waits for brokers to say where their registry is.
	ClientRegistrySearchTimeout = 5 * time.Second
	// ClientSubjectTimeout is how long produce and consume wait to learn whether a topic has a subject.
	// Most topics have none, so a registry that hangs must not hold them up for long.
	ClientSubjectTimeout = 3 * time.Second
	// ClientSchemaFileBytes is the largest file that kaas schemas register reads. The registry has a
	// limit of its own.
	ClientSchemaFileBytes = 16 << 20
)

// Schemas in the console.
const (
	// ConsoleSchemaBytes is how much a page shows of a schema, or of the difference between two.
	ConsoleSchemaBytes = 256 << 10
	// ConsoleDifferenceLines is the number of lines that a page shows of a difference.
	ConsoleDifferenceLines = 3000
	// ConsoleComparedLines is the longest schema that is compared with another, after indentation.
	ConsoleComparedLines = 200_000
)
