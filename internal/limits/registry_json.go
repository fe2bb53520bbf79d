package limits

// JSON Schemas in the schema registry. The sizes count a schema together with its references.
const (
	// JSONSchemaNesting is the depth of a schema's objects and arrays.
	JSONSchemaNesting = 256
	// JSONSchemaValues is the number of JSON values in a schema, such as the items of its enums.
	JSONSchemaValues = 100_000
	// JSONSchemaSubschemas is the number of objects and booleans in a schema. The time to compile
	// it grows with the square of this number.
	JSONSchemaSubschemas = 12_000
	// JSONSchemaLinkWork is the number of subschemas multiplied by the number of ids, anchors, different
	// $ref targets, objects in enums, and arrays in arrays. The compiler may visit all subschemas for each.
	JSONSchemaLinkWork = 6_000_000
	// JSONSchemaPathBytes is the length of the JSON pointers of all subschemas together. The compiler
	// keeps and compares them. Other values count an eighth of their pointer.
	JSONSchemaPathBytes = 4 << 20
	// JSONSchemaNumberDigits is the most digits, and the largest exponent, of a number. Every double fits.
	JSONSchemaNumberDigits = 400
	// JSONSchemaCheckSteps is the work of comparing two schemas. A pair of subschemas takes about 10.
	JSONSchemaCheckSteps = 2_000_000
	// JSONSchemaCheckDepth is the depth to which a comparison follows subschemas and $ref.
	JSONSchemaCheckDepth = 2_000
)
