package broker

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"kaas/meta"
)

// Topics inherit retention and compaction from KafkaBrokerConfig resources. When such a resource is lacking,
// the built-in defaults would take its place and could delete what it was meant to keep. Cleanup of all but the
// internal topics pauses until the resource is back.

// lacksCleanupKey reports whether values has a key that decides when records are deleted, and that is not in force.
func lacksCleanupKey[V any](values map[string]V, inForce map[string]string) bool {
	for key := range values {
		_, has := inForce[key]
		key = strings.ToLower(key)
		if !has && (strings.Contains(key, "retention") || strings.Contains(key, "compaction") || strings.Contains(key, "cleanup")) {
			return true
		}
	}
	return false
}

// updateCleanupPause decides whether cleanup pauses. The caller applies the decision to the topics.
func (o *observer) updateCleanupPause(ctx context.Context) {
	reason := o.whyDefaultsAreUnknown(ctx)
	switch {
	case reason == o.cleanupPause:
	case reason == "":
		o.log.Info("retention and compaction have resumed")
	default:
		o.log.Error("retention and compaction are paused, because the topic defaults are not known", "reason", reason)
	}
	o.cleanupPause = reason
}

func (o *observer) whyDefaultsAreUnknown(ctx context.Context) string {
	b := o.broker
	history, ok := b.Resources.(meta.RemovalHistory)
	if !ok {
		return ""
	}
	objects, _, err := b.Resources.List(ctx, meta.KindBrokerConfig)
	if err != nil {
		return fmt.Sprintf("the KafkaBrokerConfig resources cannot be listed: %v", err)
	}
	var neverInForce []*meta.KafkaBrokerConfig
	inForce := map[string]string{}
	for _, object := range objects {
		if c, ok := object.(*meta.KafkaBrokerConfig); ok && (c.For(nil) || c.For(&b.Config.NodeID)) {
			maps.Copy(inForce, c.Status.Config)
			if len(c.Status.Config) == 0 {
				neverInForce = append(neverInForce, c)
			}
		}
	}
	for _, c := range neverInForce {
		if ready := meta.FindCondition(c.Status.Conditions, meta.ConditionReady); ready != nil && ready.Status == "False" && lacksCleanupKey(c.Spec.Config, inForce) {
			return fmt.Sprintf("KafkaBrokerConfig %s is refused and has never been in effect: %s", c.Metadata.Name, ready.Message)
		}
	}
	for _, missing := range history.MissingBrokerConfigs() {
		if missing.Since.IsZero() {
			return fmt.Sprintf("%s cannot be read and may hold a KafkaBrokerConfig; fix or remove it", missing.Source)
		}
		if missing.Lost && lacksCleanupKey(missing.Config, inForce) {
			return fmt.Sprintf("%s has been missing since %s; put it back (with an empty spec.config for the defaults)",
				missing.Source, missing.Since.UTC().Format(time.RFC3339))
		}
		waitMs := b.Config.TopicTrashRetentionMs
		if lacksCleanupKey(missing.Config, inForce) && (waitMs < 0 || b.Clock().Sub(missing.Since).Milliseconds() < waitMs) {
			return fmt.Sprintf("%s was removed at %s; put it back (with an empty spec.config for the defaults), or wait for topic.trash.retention.ms",
				o.mode.describeSource(missing.Source), missing.Since.UTC().Format(time.RFC3339))
		}
	}
	return ""
}
