package kuberestore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"kaas/internal/clock"
	"kaas/meta"
	"kaas/meta/config"
)

// A restore to an earlier time often undoes a mistaken retention. This file keeps settings from
// after the cut from deleting the restored records again.

// statusPollInterval is the time between two looks at the store's cached resources.
const statusPollInterval = 100 * time.Millisecond

// isTopicDefault reports whether a broker key stands in for a topic key.
func isTopicDefault(name string) bool {
	name = meta.DottedConfigKey(name)
	return slices.ContainsFunc(config.TopicKeys(), func(k *config.Key) bool {
		return slices.ContainsFunc(k.Synonyms, func(s config.Synonym) bool { return s.Name == name })
	})
}

// deletingKeys returns the topic keys that decide which records are deleted, and their broker keys.
func deletingKeys() (names []string) {
	for _, name := range []string{
		"retention.ms", "retention.bytes", "cleanup.policy", "delete.retention.ms",
		"min.compaction.lag.ms", "max.compaction.lag.ms", "remote.log.delete.on.disable",
	} {
		names = append(names, name)
		for _, s := range config.TopicKey(name).Synonyms {
			names = append(names, s.Name)
		}
	}
	return names
}

// asInForce returns a saved resource with the settings that the brokers had. Its spec may have been refused.
func asInForce(saved *meta.KafkaBrokerConfig) *meta.KafkaBrokerConfig {
	if ready := meta.FindCondition(saved.Status.Conditions, meta.ConditionReady); ready == nil || ready.Status == "True" {
		return saved
	}
	c := saved.Copy()
	c.Spec.Config, c.Spec.Unresolved = map[string]any{}, nil
	for key, value := range saved.Status.Config {
		c.Spec.Config[key] = value
	}
	return c
}

// adjustBrokerConfig takes the defaults of topics back. The other settings stay, because they
// name key stores and passwords that the backup does not have.
func (t *Target) adjustBrokerConfig(ctx context.Context, store meta.ResourceStore, saved map[string]any, present *meta.KafkaBrokerConfig) error {
	id := identityOf(present)
	if !t.GoBack {
		if differences := describeDifferences(saved, present.Spec.Config); differences != "" {
			fmt.Fprintf(t.Out, "warning: %v keeps its settings; check its retention before the brokers start: %s\n", id, differences)
		}
		return nil
	}
	wanted := map[string]any{}
	maps.Copy(wanted, present.Spec.Config)
	maps.DeleteFunc(wanted, func(key string, _ any) bool { return isTopicDefault(key) })
	for key, value := range saved {
		if isTopicDefault(key) {
			wanted[key] = value
		}
	}
	if differences := describeDifferences(saved, wanted); differences != "" {
		fmt.Fprintf(t.Out, "warning: %v keeps its settings that are no defaults of topics: %s\n", id, differences)
	}
	t.expected[id] = wanted
	differences := describeDifferences(wanted, present.Spec.Config)
	if differences == "" {
		return nil
	}
	fmt.Fprintf(t.Out, "%v gets the backup's defaults of topics: %s\n", id, differences)
	changed := present.Copy()
	changed.Spec.Config = wanted
	changed.Metadata.ResourceVersion = "" // the operator may have written a status since the list
	if _, err := store.Update(ctx, changed); err != nil {
		return fmt.Errorf("cannot change %v: %w", id, err)
	}
	return nil
}

// awaitInForce waits for the operator. Brokers go by the status of a resource, which keeps the newer
// settings while the operator is away or refuses the earlier ones.
func (t *Target) awaitInForce(ctx context.Context, store meta.ResourceStore) error {
	for until := time.Now().Add(restoreKubernetesWait); len(t.expected) > 0; {
		present, err := list(ctx, store, meta.KindBrokerConfig, meta.KindTopic)
		if err != nil {
			return err
		}
		for _, id := range sortedIdentities(t.expected) {
			if err = checkInForce(id, present[id], t.expected[id]); err != nil {
				break
			}
			delete(t.expected, id)
		}
		if err != nil && (time.Now().After(until) || !clock.Sleep(ctx, statusPollInterval)) {
			return err
		}
	}
	return nil
}

// checkInForce is given nil for a resource that the store does not show yet.
func checkInForce(id identity, object meta.Object, wanted map[string]any) error {
	var status meta.ConfigStatus
	switch o := object.(type) {
	case *meta.KafkaTopic:
		status = meta.ConfigStatus{Config: o.Status.Config, Conditions: o.Status.Conditions}
	case *meta.KafkaBrokerConfig:
		status = o.Status
	}
	values := configValues(wanted)
	keys := slices.DeleteFunc(deletingKeys(), func(key string) bool {
		want, isWanted := values[key]
		is, isSet := status.Config[key]
		return isWanted == isSet && strings.TrimSpace(want) == strings.TrimSpace(is)
	})
	if len(keys) == 0 {
		return nil
	}
	cause := "the operator must be running to put them into force"
	if ready := meta.FindCondition(status.Conditions, meta.ConditionReady); ready != nil && ready.Status != "True" {
		cause = fmt.Sprintf("the operator says %q", ready.Message)
	}
	return fmt.Errorf("the status of %v lacks the backup's values of %q, so brokers could delete restored records; %s", id, keys, cause)
}

// reportStatic names the settings that no backup has, and of which a restore cannot know the age.
func (t *Target) reportStatic() {
	keys := slices.DeleteFunc(deletingKeys(), func(key string) bool { return !t.Config.IsSet(key) })
	if len(keys) > 0 {
		fmt.Fprintf(t.Out, "warning: the brokers' static configuration sets %q; if you have changed that since the cut, change it back before they start\n", keys)
	}
}
