package limits

// Limits on the YAML of one resource file, in addition to ResourceFileBytes. Together they
// keep the time and the memory of reading a file proportional to its size.
const (
	// ResourceFileDocuments is the maximum number of YAML documents in one file.
	ResourceFileDocuments = 25_000
	// YAMLDepth is the maximum nesting depth of mappings, lists and aliases.
	YAMLDepth = 64
	// YAMLFileValues is the maximum number of keys and values in one file.
	//
	// A KafkaUser with 100,000 ACLs fits. The parser needs about 200 bytes for each.
	YAMLFileValues = 1_600_000
	// YAMLDocumentValues is the maximum number of keys and values in one document other than a
	// KafkaUser.
	YAMLDocumentValues = 250_000
	// YAMLAliasBytes is the size that all aliases and merge keys of a file may expand to.
	//
	// Each key and value counts with its length plus YAMLAliasValueBytes.
	YAMLAliasBytes      = 4 << 20
	YAMLAliasValueBytes = 16
)
