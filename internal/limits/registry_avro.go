package limits

// Avro schemas.
const (
	// AvroValues is the number of JSON values in an Avro schema and its references. A field has
	// three to eight, so the limit of bytes comes first for all but artificial schemas.
	AvroValues = 250_000
	// AvroNesting is the depth of the JSON of a schema in the registry. Java's parser reads no more.
	AvroNesting = 1000
	// AvroSteps is the work of checking a schema's defaults, or of comparing two schemas. A step
	// is about one field, symbol or branch.
	AvroSteps = 5_000_000
)
