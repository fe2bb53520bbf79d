package kafkaimport

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"kaas/cmd/kaas/foreignconfig"
	"kaas/cmd/kaas/kafkaimport/kraft"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
	"kaas/meta/config"
)

// deletionDefaults returns the topic defaults that decide when records go, by broker key.
func deletionDefaults(t config.Topic) map[string]string {
	var policy []string
	if t.CleanupCompact {
		policy = append(policy, "compact")
	}
	if t.CleanupDelete {
		policy = append(policy, "delete")
	}
	return map[string]string{
		"log.cleanup.policy":                strings.Join(policy, ","),
		"log.retention.ms":                  fmt.Sprint(t.RetentionMs),
		"log.retention.bytes":               fmt.Sprint(t.RetentionBytes),
		"log.cleaner.delete.retention.ms":   fmt.Sprint(t.DeleteRetentionMs),
		"log.cleaner.min.compaction.lag.ms": fmt.Sprint(t.MinCompactionLagMs),
	}
}

// accepted is config.FilterForeign with the owner in its warnings and errors.
func (p *plan) accepted(owner string, values map[string]string, check func(key, value string) error) (map[string]string, error) {
	kept, leftOut, err := config.FilterForeign(values, check)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; change or delete that setting in Kafka first", owner, err)
	}
	for _, why := range leftOut {
		p.warn("%s: %s", owner, why)
	}
	return kept, nil
}

func (p *plan) addBrokerConfigs() error {
	cluster, err := p.dynamicValues("all brokers", "", config.ForCluster)
	if err != nil {
		return err
	}
	own, err := p.dynamicValues(fmt.Sprintf("broker %d", p.NodeID), strconv.Itoa(int(p.NodeID)), config.ForBroker)
	if err != nil {
		return err
	}
	p.keepRetention(cluster)
	if err := p.config.SetDynamic(cluster, own); err != nil {
		return fmt.Errorf("the dynamic broker configuration: %w", err)
	}
	for i, values := range []map[string]string{cluster, own} {
		if len(values) == 0 {
			continue
		}
		resource := meta.NewKafkaBrokerConfig([]*int32{nil, &p.NodeID}[i])
		resource.Spec.Config = foreignconfig.Spec(values)
		if err := p.add(resource, resource.Metadata.Name, describeValues(values)); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) dynamicValues(owner, name string, layer config.Layer) (map[string]string, error) {
	values := p.image.Configs[kraft.ConfigResource{Type: kraft.BrokerConfig, Name: name}]
	return p.accepted(owner, values, foreignconfig.BrokerCheck(p.config, layer))
}

// keepRetention adds to the values for all brokers what keeps a start with another
// server.properties, or with none, from deleting records that Kafka would have kept.
func (p *plan) keepRetention(cluster map[string]string) {
	if !p.hasConfig {
		if _, set := cluster["log.retention.ms"]; !set {
			cluster["log.retention.ms"] = "-1"
			p.warn("without --config, Kafka's default retention is unknown: KafkaBrokerConfig all-brokers gets log.retention.ms=-1, so topics without a retention.ms keep their records until you change it")
		}
		p.warn("start kaas with Kafka's server.properties: listeners, the authorizer, offsets.retention.minutes and the cleaner's defaults are not in the directory")
		return
	}
	defaults, static := deletionDefaults(config.DefaultBroker().TopicDefaults), deletionDefaults(p.config.TopicDefaults)
	for _, key := range slices.Sorted(maps.Keys(static)) {
		if _, set := cluster[key]; !set && static[key] != defaults[key] {
			cluster[key] = static[key]
			p.warn("%s=%s is copied to KafkaBrokerConfig all-brokers, which wins over server.properties; change it there", key, static[key])
		}
	}
}

func describeValues(values map[string]string) string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		parts = append(parts, fmt.Sprintf("%s=%q", key, values[key]))
	}
	return strings.Join(parts, " ")
}

func (p *plan) addTopics() error {
	compacted, err := p.compactedTopics()
	if err != nil {
		return err
	}
	ids := slices.SortedFunc(maps.Keys(p.image.Topics), func(a, b meta.UUID) int { return cmp.Compare(p.image.Topics[a].Name, p.image.Topics[b].Name) })
	for i, id := range ids {
		topic := p.image.Topics[id]
		if err := meta.ValidateTopicName(topic.Name); err != nil {
			return fmt.Errorf("the metadata is damaged: topic %s has the name %.300q", id, topic.Name)
		}
		count := int32(len(topic.Replicas))
		for partition := range max(count, 1) {
			if topic.Replicas[partition] == nil || i > 0 && p.image.Topics[ids[i-1]].Name == topic.Name {
				return fmt.Errorf("the metadata is damaged: topic %s exists twice or lacks a partition", topic.Name)
			}
		}
		values, err := p.topicValues(topic.Name, compacted[topic.Name])
		if err != nil {
			return err
		}
		resource := meta.NewKafkaTopic(topic.Name)
		if meta.IsInternalTopicName(topic.Name) {
			resource.Metadata.Labels = map[string]string{meta.InternalLabel: "true"}
		}
		resource.Spec.Partitions, resource.Spec.Config = &count, foreignconfig.Spec(values)
		resource.Status = meta.KafkaTopicStatus{TopicID: id, TopicName: topic.Name, PartitionCount: count, Config: values}
		if err := p.add(resource, topic.Name, fmt.Sprintf("id=%s partitions=%d %s", id, count, describeValues(values))); err != nil {
			return err
		}
	}
	return nil
}

// compactedTopics returns the topics that Kafka's cleaner has worked on. Only an import without
// server.properties needs them.
func (p *plan) compactedTopics() (map[string]bool, error) {
	topics := map[string]bool{}
	if p.hasConfig {
		return topics, nil
	}
	for _, dir := range p.node.logDirs {
		path := filepath.Join(dir.path, layout.CleanedToName)
		if info, err := os.Stat(path); err == nil && info.Size() == 0 { // until the first compaction
			continue
		}
		offsets, err := checkpoint.ReadOffsets(vfs.OS, path, 1)
		if err != nil {
			return nil, fmt.Errorf("%w; repeat with --config server.properties", err)
		}
		for key := range offsets {
			topics[key.Topic] = true
		}
	}
	return topics, nil
}

func (p *plan) topicValues(name string, wasCompacted bool) (map[string]string, error) {
	values := p.image.Configs[kraft.ConfigResource{Type: kraft.TopicConfig, Name: name}]
	if strings.EqualFold(strings.TrimSpace(values["remote.storage.enable"]), "true") {
		return nil, fmt.Errorf("topic %s uses tiered storage, so some of its records are not in the directory; mirror it from the running Kafka (docs/mirroring.md)", name)
	}
	values, err := p.accepted("topic "+name, values, p.config.CheckForeignTopicValue)
	if err != nil {
		return nil, err
	}
	effective, err := config.ParseTopic(p.config, values)
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w; change that in Kafka first", name, err)
	}
	if _, own := values["cleanup.policy"]; !p.hasConfig && !own && effective.CleanupDelete {
		if wasCompacted && !effective.CleanupCompact {
			return nil, fmt.Errorf("topic %s was compacted and has no cleanup.policy of its own, so Kafka's log.cleanup.policy matters; repeat with --config server.properties", name)
		}
		if effective.RetentionMs >= 0 || effective.RetentionBytes >= 0 {
			return nil, fmt.Errorf("topic %s has a retention and no cleanup.policy of its own, so Kafka's "+
				"log.cleanup.policy decides whether its records expire; repeat with --config server.properties", name)
		}
	}
	return values, nil
}

// addNamedConfigs adds the configurations of groups and of client metrics subscriptions.
func (p *plan) addNamedConfigs() error {
	owners := slices.SortedFunc(maps.Keys(p.image.Configs), func(a, b kraft.ConfigResource) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name))
	})
	for _, owner := range owners {
		kind, keys := meta.KindGroupConfig, config.GroupKeys
		switch owner.Type {
		case kraft.TopicConfig, kraft.BrokerConfig:
			continue
		case kraft.GroupConfig:
		case kraft.ClientMetricsConfig:
			kind, keys = meta.KindClientMetrics, config.ClientMetricsKeys
			p.warn("client metrics subscription %q is kept, but kaas does not ask clients for metrics", owner.Name)
		default:
			return fmt.Errorf("the metadata has a configuration of the unknown resource type %d", owner.Type)
		}
		values, leftOut := foreignconfig.FilterNamed(p.config, keys, p.image.Configs[owner])
		for _, why := range leftOut {
			p.warn("%s %q: %s", kind, owner.Name, why)
		}
		if len(values) == 0 {
			continue
		}
		resource := meta.NewKafkaConfig(kind, owner.Name)
		resource.Spec.Config = foreignconfig.Spec(values)
		if err := p.add(resource, owner.Name, describeValues(values)); err != nil {
			return err
		}
	}
	return nil
}
