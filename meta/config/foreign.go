package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// FilterForeign returns those settings of another cluster that pass check. The others are left
// out, each with a reason, unless that could cost records: then it returns the error.
func FilterForeign(values map[string]string, check func(key, value string) error) (kept map[string]string, leftOut []string, err error) {
	kept = map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch err := check(key, values[key]); {
		case err == nil:
			kept[key] = values[key]
		case GovernsDeletion(key):
			return nil, nil, err
		default:
			leftOut = append(leftOut, fmt.Sprintf("%q is left out: %v", key, err))
		}
	}
	return kept, leftOut, nil
}

// GovernsDeletion reports whether records may go earlier without this topic or broker key.
func GovernsDeletion(key string) bool {
	if strings.Contains(key, "local.") || strings.Contains(key, "remote.") { // tiered storage
		return false
	}
	return strings.Contains(key, "retention") || strings.Contains(key, "cleanup.policy") ||
		strings.Contains(key, "compaction.lag")
}
