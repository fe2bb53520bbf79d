package change

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// This file writes the configuration values of a request as they stand in a manifest.

// SpecConfig points to spec.config, or is nil for a kind without one.
func SpecConfig(object meta.Object) *map[string]any {
	switch o := object.(type) {
	case *meta.KafkaTopic:
		return &o.Spec.Config
	case *meta.KafkaBrokerConfig:
		return &o.Spec.Config
	case *meta.KafkaConfig:
		return &o.Spec.Config
	}
	return nil
}

// WithValues returns a copy of a resource whose spec.config has these values, or the resource itself
// if it has them. A key keeps its dotted or camelCase spelling, and an equal value its form.
func WithValues(object meta.Object, values map[string]string, keyOf func(string) *config.Key) meta.Object {
	have := rules.ValuesOf(object)
	if have != nil && maps.Equal(have, values) {
		return object
	}
	next := object.Clone()
	written, spec := *SpecConfig(next), make(map[string]any, len(values))
	spelling := make(map[string]string, len(written))
	for _, key := range slices.Sorted(maps.Keys(written)) {
		if written[key] != nil {
			spelling[meta.DottedConfigKey(key)] = key
		}
	}
	for dotted, value := range values {
		key, has := spelling[dotted]
		if !has {
			key = dotted
		}
		if had, was := have[dotted]; was && had == value {
			spec[key] = written[key]
		} else {
			spec[key] = typedValue(keyOf(dotted), value)
		}
	}
	*SpecConfig(next) = spec
	return next
}

// typedValue writes numbers and booleans as such if that loses nothing, and all else as text.
func typedValue(known *config.Key, text string) any {
	switch {
	case known == nil:
	case slices.Contains([]config.Type{config.Int, config.Long, config.Short}, known.Type):
		if number, err := strconv.ParseInt(text, 10, 64); err == nil && strconv.FormatInt(number, 10) == text {
			return json.Number(text)
		}
	case known.Type == config.Boolean && (text == "true" || text == "false"):
		return text == "true"
	}
	return text
}

// NewTopic returns the resource of a topic that a request creates.
func (w *Writer) NewTopic(name string, partitions int32, overrides map[string]string) *meta.KafkaTopic {
	topic := WithValues(meta.NewKafkaTopic(name), overrides, config.TopicKey).(*meta.KafkaTopic)
	topic.Spec.Partitions = &partitions
	if name == "" { // an empty spec.topicName would stand for the resource's name
		topic.Metadata.Name = ""
	}
	if meta.IsInternalTopicName(name) {
		topic.Metadata.Labels = map[string]string{meta.InternalLabel: "true"}
	}
	w.Backend.markTopic(w.Config, topic)
	return topic
}
