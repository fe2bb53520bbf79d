// Package foreignconfig decides which dynamic settings of a Kafka cluster go into manifests, for
// kaas import kafka and for -o yaml.
package foreignconfig

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"kaas/meta"
	"kaas/meta/config"
)

// Spec returns values as spec.config.
func Spec(values map[string]string) map[string]any {
	spec := make(map[string]any, len(values))
	for key, value := range values {
		spec[key] = value
	}
	return spec
}

// BrokerCheck returns the check for config.FilterForeign of one layer of broker settings.
func BrokerCheck(b *config.Broker, layer config.Layer) func(key, value string) error {
	return func(key, value string) error {
		// These only work together, and their passwords must not reach a manifest or a message.
		if config.IsListenerKey(key) || meta.IsCredentialKey(key) {
			return errors.New("set it in server.properties before you start kaas")
		}
		if key == "log.cleaner.min.compaction.lag.ms" || key == "log.cleaner.max.compaction.lag.ms" {
			return config.BrokerKey(key).Validate(value) // SetDynamic checks them as a pair
		}
		return b.CheckDynamic(layer, map[string]string{key: value})
	}
}

// FilterNamed is config.FilterForeign for a group or a subscription to client metrics.
func FilterNamed(b *config.Broker, keys *config.NamedKeys, values map[string]string) (kept map[string]string, leftOut []string) {
	if keys.Check(b, values) == nil {
		return values, nil
	}
	kept = map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		kept[key] = values[key]
		if err := keys.Check(b, kept); err != nil {
			delete(kept, key)
			leftOut = append(leftOut, fmt.Sprintf("%q is left out: %v", key, err))
		}
	}
	return kept, leftOut
}
