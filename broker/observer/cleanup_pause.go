package observer

import (
	"context"
	"fmt"
	"maps"
	"time"

	"kaas/meta"
)

// Topics inherit retention and compaction from KafkaBrokerConfig resources. If such a resource is
// missing, the built-in defaults take its place, and could delete what it was meant to keep. So the
// cleanup of all but the internal topics pauses until the resource is back.

// updateCleanupPause decides whether cleanup pauses. The caller applies the decision to the topics.
func (o *Observer) updateCleanupPause(ctx context.Context) {
	reason := o.whyDefaultsAreUnknown(ctx)
	switch reason {
	case o.cleanupPause:
	case "":
		o.Logger.Info("retention and compaction have resumed")
	default:
		o.Logger.Error("retention and compaction are paused, because the topic defaults are not known",
			"reason", reason)
	}
	o.cleanupPause = reason
}

// whyDefaultsAreUnknown returns "" if the defaults are known.
func (o *Observer) whyDefaultsAreUnknown(ctx context.Context) string {
	if o.Resources == nil {
		return ""
	}
	objects, _, err := o.Resources.List(ctx, meta.KindBrokerConfig)
	if err != nil {
		return fmt.Sprintf("the KafkaBrokerConfig resources cannot be listed: %v", err)
	}
	var neverInForce []*meta.KafkaBrokerConfig
	inForce := map[string]string{}
	for _, object := range objects {
		if c, ok := object.(*meta.KafkaBrokerConfig); ok && (c.For(nil) || c.For(&o.Config.NodeID)) {
			maps.Copy(inForce, c.Status.Config)
			if len(c.Status.Config) == 0 {
				neverInForce = append(neverInForce, c)
			}
		}
	}
	for _, c := range neverInForce {
		ready := meta.FindCondition(c.Status.Conditions, meta.ConditionReady)
		if ready != nil && ready.Status == "False" && lacksCleanupKey(c.Spec.Config, inForce) {
			return fmt.Sprintf("KafkaBrokerConfig %s is refused and has never been in effect: %s",
				c.Metadata.Name, ready.Message)
		}
	}
	const remedy = "put it back (with an empty spec.config for the defaults)"
	for _, missing := range o.Resources.MissingBrokerConfigs() {
		if missing.Since.IsZero() {
			return fmt.Sprintf("%s cannot be read and may hold a KafkaBrokerConfig; fix or remove it",
				missing.Source)
		}
		if !lacksCleanupKey(missing.Config, inForce) {
			continue
		}
		since := missing.Since.UTC().Format(time.RFC3339)
		if missing.Lost {
			return fmt.Sprintf("%s has been missing since %s; %s", missing.Source, since, remedy)
		}
		waitMs := o.Config.TopicTrashRetentionMs
		if waitMs < 0 || o.Clock().Sub(missing.Since).Milliseconds() < waitMs {
			return fmt.Sprintf("%s was removed at %s; %s, or wait for topic.trash.retention.ms",
				o.mode.describeSource(missing.Source), since, remedy)
		}
	}
	return ""
}

// lacksCleanupKey reports whether values has a key that decides when records are deleted, and that is
// not in force.
func lacksCleanupKey[V any](values map[string]V, inForce map[string]string) bool {
	for key := range values {
		if _, has := inForce[key]; !has && meta.IsCleanupKey(key) {
			return true
		}
	}
	return false
}
