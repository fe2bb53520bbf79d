package strimzi

import (
	"maps"
	"slices"
	"strings"

	"kaas/meta"
	"kaas/meta/config"
)

// strimziTopics are the topics in which Strimzi's Topic Operator and Cruise Control keep their state.
var strimziTopics = []string{
	"__strimzi_store_topic", "__strimzi-topic-operator-kstreams-topic-store-changelog",
	"strimzi.cruisecontrol.metrics", "strimzi.cruisecontrol.modeltrainingsamples", "strimzi.cruisecontrol.partitionmetricsamples",
}

// timestampDifferenceKey is the key of Kafka 3 that two others replace in Kafka 4.
const timestampDifferenceKey = "message.timestamp.difference.max.ms"

func (r *resource) convertTopic(topic *meta.KafkaTopic) {
	name := topic.KafkaName()
	switch {
	case meta.IsInternalTopicName(name) || name == "__cluster_metadata":
		r.object = nil
		r.reportf(Warning, "", "left out with its settings: %s is internal to the broker, and manifests move no committed offsets or transactions", name)
		return
	case slices.Contains(strimziTopics, name):
		r.object = nil
		r.reportf(Note, "", "left out: %s is internal to Strimzi", name)
		return
	}
	if err := meta.ValidateTopicName(name); err != nil {
		r.reportf(Error, "spec.topicName", "%v", err)
	}
	if created := at[string](r.Tree, "status", "topicName"); created != "" && created != name {
		r.reportf(Error, "spec.topicName", "the spec names the topic %s, but Strimzi created it as %s; correct the spec", name, created)
	}
	if n := topic.Spec.Partitions; n != nil && *n < 1 {
		r.reportf(Error, "spec.partitions", "it is %d; a topic has at least 1", *n)
	}
	if n := topic.Spec.Replicas; n != nil && *n > 1 {
		r.reportf(Note, "spec.replicas", "no effect: kaas keeps one copy, on its volume")
	}
	r.convertTopicConfig(topic)
}

// convertTopicConfig drops the keys that are valid in Kafka and would make kaas refuse the whole
// spec. Any other key or value that kaas refuses is an error: it may be a misspelt retention.
func (r *resource) convertTopicConfig(topic *meta.KafkaTopic) {
	values, err := topic.ConfigOverrides()
	if err != nil {
		r.reportf(Error, "spec.config", "%v", err)
		return
	}
	written := topic.Spec.Config
	for _, spelling := range slices.Sorted(maps.Keys(written)) {
		name, field := meta.DottedConfigKey(spelling), "spec.config."+spelling
		switch key := config.TopicKey(name); {
		case written[spelling] == nil:
		case name == "message.format.version" || name == "message.downconversion.enable":
			r.reportf(Note, field, "dropped: kaas has only the record format of Kafka 4")
		case name == timestampDifferenceKey:
			for _, successor := range []string{"message.timestamp.after.max.ms", "message.timestamp.before.max.ms"} {
				if _, set := values[successor]; !set {
					written[successor] = written[spelling]
				}
			}
			r.reportf(Note, field, "replaced by message.timestamp.before.max.ms and message.timestamp.after.max.ms")
		case key == nil:
			r.reportf(Error, field, "not a topic setting of Kafka%s; correct or remove it", suggestion(name, config.TopicKeys()))
		case name == "remote.storage.enable" && strings.EqualFold(values[name], "true"):
			r.reportf(Warning, field, "set objectStorage.url and objectStorage.tiering in the Helm values, or the topic is refused; kaas cannot read the segments that Kafka has tiered")
			continue
		case key.Standing == config.NoEffect:
			r.reportf(Note, field, "no effect: %s", key.Why)
			continue
		default:
			continue
		}
		delete(written, spelling)
	}
	if values, err = topic.ConfigOverrides(); err == nil {
		err = config.CheckTopic(nil, topic.KafkaName(), nil, values)
	}
	if err != nil {
		r.reportf(Error, "spec.config", "%v", err)
	}
}

func suggestion(name string, keys []*config.Key) string {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = key.Name
	}
	if near := meta.Nearest(name, names...); near != "" {
		return " (did you mean " + near + "?)"
	}
	return ""
}

// usesDefaultRetention reports whether the broker's default decides when records are deleted.
func usesDefaultRetention(topic *meta.KafkaTopic) bool {
	values, err := topic.ConfigOverrides()
	return err == nil && values["retention.ms"] == "" && values["cleanup.policy"] != "compact"
}
