package resourcecache

import (
	"kaas/meta"
)

// The recovery of Kubernetes must not shorten a retention. A manifest from git lacks what Kafka's admin
// tools have set, and a snapshot of etcd lacks later edits. So the broker writes the settings that were
// in force back into the resource, as it does for the partition count.

// cleanupKeys decide which records a topic deletes.
var cleanupKeys = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "min.compaction.lag.ms", "delete.retention.ms",
}

// absentCleanup returns the cleanup settings that were in force and that a resource does not name.
func absentCleanup(claim *meta.KafkaTopic, inForce map[string]string) map[string]any {
	overrides, err := claim.ConfigOverrides()
	if err != nil {
		return nil // the operator refuses the spec
	}
	absent := map[string]any{}
	for _, key := range cleanupKeys {
		if _, named := overrides[key]; !named && inForce[key] != "" {
			absent[key] = inForce[key]
		}
	}
	return absent
}

// rolledBackCleanup returns the write that gives an older generation of a cached topic's resource the
// cleanup settings that are in force, or nil if it has them.
func rolledBackCleanup(cached, claim *meta.KafkaTopic) *request {
	if claim.Metadata.UID != cached.Metadata.UID || claim.Metadata.Generation >= cached.Metadata.Generation {
		return nil
	}
	overrides, err := claim.ConfigOverrides()
	if err != nil {
		return nil // the operator refuses the spec
	}
	changes := map[string]any{} // null removes a key
	for _, key := range cleanupKeys {
		value, isSet := cached.Status.Config[key]
		if value == overrides[key] {
			continue
		}
		for written := range claim.Spec.Config { // it may be in camelCase
			if meta.DottedConfigKey(written) == key {
				changes[written] = nil
			}
		}
		if isSet {
			changes[key] = value
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return &request{resource: claim, patch: map[string]any{
		"metadata": map[string]any{"resourceVersion": claim.Metadata.ResourceVersion},
		"spec":     map[string]any{"config": changes},
	}}
}
