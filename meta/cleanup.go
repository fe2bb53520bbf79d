package meta

import "strings"

// IsCleanupKey reports whether a key of a KafkaBrokerConfig, dotted or in camelCase, decides when
// records are deleted.
func IsCleanupKey(key string) bool {
	key = strings.ToLower(key)
	return strings.Contains(key, "retention") || strings.Contains(key, "compaction") ||
		strings.Contains(key, "cleanup")
}
