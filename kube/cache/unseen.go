package cache

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"kaas/meta"
)

// A list may lack resources that exist: see Options.ListSeen. Their topics stay as they are, and
// no resource of another namespace gets their names or records.

// noteUnseen runs after each list. A resource that the watch deletes later was seen, so its topic goes.
// +checklocks:c.writeMu
func (c *Cache) noteUnseen(unseen map[string]error) {
	t := &c.topics
	t.unseen, t.unseenResources = unseen, map[string]bool{}
	for k, e := range c.file.entries {
		if k.Kind != meta.KindTopic || k.Gone {
			continue
		}
		if resource := e.object.Meta(); unseen[resource.Namespace] != nil && t.resources[resource.Name] == nil {
			t.unseenResources[resource.Name] = true
		}
	}
}

// whyUnseen returns nil unless a cached topic's resource may exist without being listed. claim is the
// resource that asks for its name, or nil.
func (t *topicState) whyUnseen(cached, claim *meta.KafkaTopic) error {
	namespace := cached.Metadata.Namespace
	if !t.unseenResources[cached.Metadata.Name] || claim != nil && claim.Metadata.Namespace == namespace {
		return nil
	}
	return t.unseen[namespace]
}

// whyReserved says why a resource must not get records of its name whose owner is not known, or returns "".
// +checklocks:c.writeMu
func (c *Cache) whyReserved(claim *meta.KafkaTopic) string {
	if meta.IsInternalTopicName(claim.ClaimedName()) {
		return ""
	}
	for _, namespace := range slices.Sorted(maps.Keys(c.topics.unseen)) {
		allowed, _ := c.options.Prefixes.Allows(namespace, claim)
		if allowed && errors.Is(c.topics.unseen[namespace], meta.ErrForbidden) {
			return fmt.Sprintf("the volume has records of this name, which may belong to namespace %s; "+
				"restore the RoleBindings there, or remove it from kubernetes.watch.namespaces", namespace)
		}
	}
	return ""
}
