package cache

import (
	"maps"
	"slices"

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
	return writeBack(claim, claim.Spec.Config, overrides, cached.Status.Config, cleanupKeys)
}

// keepsDefaults reports whether an object is an older state of a KafkaBrokerConfig with other cleanup
// settings than those in force. It then asks for the write that corrects it, and the cached one stays.
// +checklocks:c.writeMu
func (c *Cache) keepsDefaults(object meta.Object) bool {
	now, ok := object.(*meta.KafkaBrokerConfig)
	if !ok {
		return false
	}
	var wanted *request
	values, err := now.ConfigValues() // after an error, the operator refuses the spec
	if inForce, wentBack := c.defaultsBefore(now.Meta()); wentBack && err == nil {
		keys := slices.AppendSeq(slices.Collect(maps.Keys(values)), maps.Keys(inForce))
		keys = slices.DeleteFunc(keys, func(key string) bool { return !meta.IsCleanupKey(key) })
		wanted = writeBack(now, now.Spec.Config, values, inForce, keys)
	}
	if wanted != nil {
		c.logger.Warn("Kubernetes has gone back to an older KafkaBrokerConfig; "+
			"it gets the retention that was in force", "name", now.Metadata.Name)
	}
	c.requests.set(string(meta.KindBrokerConfig)+"/"+now.Metadata.Name, wanted)
	return wanted != nil
}

// defaultsBefore returns what is in force of a KafkaBrokerConfig, and whether that is newer than now.
// +checklocks:c.writeMu
func (c *Cache) defaultsBefore(now *meta.ObjectMeta) (inForce map[string]string, wentBack bool) {
	k := key{Kind: meta.KindBrokerConfig, Name: now.Name}
	if cached, ok := c.file.entries[k].object.(*meta.KafkaBrokerConfig); ok {
		return cached.Status.Config, isOlder(now, cached.Meta())
	}
	k.Gone = true // only a restore brings back the UID of a deleted resource
	gone := c.file.entries[k]
	return nil, gone.cause == causeRemoved && now.UID != "" && gone.object.Meta().UID == now.UID
}

// isOlder compares two resources of one name.
func isOlder(a, b *meta.ObjectMeta) bool {
	if a.UID == b.UID {
		return a.Generation < b.Generation
	}
	return a.CreationTimestamp.Before(b.CreationTimestamp)
}

// writeBack returns the write that gives these keys their values in force, or nil if they have them.
// values is the resource's spec.config with dotted keys.
func writeBack(resource meta.Object, config map[string]any, values, inForce map[string]string, keys []string) *request {
	changes := map[string]any{} // null removes a key
	for _, key := range keys {
		value, isSet := inForce[key]
		if value == values[key] {
			continue
		}
		for written := range config { // it may be in camelCase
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
	return &request{resource: resource, patch: map[string]any{
		"metadata": map[string]any{"resourceVersion": resource.Meta().ResourceVersion},
		"spec":     map[string]any{"config": changes},
	}}
}
