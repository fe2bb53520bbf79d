package policy

import (
	"maps"
	"slices"
)

// These functions return the variables that describe a change. The caller adds principal, host,
// validateOnly, labels and annotations, which all kinds have.

// Creation returns the variables of CreateTopic.
func Creation(topic string, partitions, replicationFactor int32, configs map[string]string) map[string]any {
	return map[string]any{
		"topic": topic, "partitions": int64(partitions), "replicationFactor": int64(replicationFactor), "configs": configs,
	}
}

// Deletion returns the variables of DeleteTopic.
func Deletion(topic string, partitions int, internal bool, configs map[string]string) map[string]any {
	return map[string]any{"topic": topic, "partitions": int64(partitions), "internal": internal, "configs": configs}
}

// Alteration returns the variables of AlterConfig. change holds nil for the keys that are removed,
// and effective is what is set after it.
func Alteration(resourceType, name string, change map[string]*string, effective map[string]string) map[string]any {
	configs, removed := map[string]string{}, []string{}
	for _, key := range slices.Sorted(maps.Keys(change)) {
		if value := change[key]; value != nil {
			configs[key] = *value
		} else {
			removed = append(removed, key)
		}
	}
	variables := map[string]any{
		"resourceType": resourceType, "name": name, "topic": "", "broker": "",
		"configs": configs, "removed": removed, "effective": effective,
	}
	if resourceType == "topic" || resourceType == "broker" {
		variables[resourceType] = name
	}
	return variables
}

// ValueChange is what turns one set of values into another.
func ValueChange(have, want map[string]string) map[string]*string {
	change := map[string]*string{}
	for key := range have {
		if _, stays := want[key]; !stays {
			change[key] = nil
		}
	}
	for key, value := range want {
		if before, was := have[key]; !was || before != value {
			change[key] = &value
		}
	}
	return change
}
