package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/cmd/kaas/foreignconfig"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// needsNoManifest is true for the topics that a broker or its registry creates for itself.
func needsNoManifest(topic string) bool {
	return meta.IsInternalTopicName(topic) || topic == meta.SchemasTopic
}

// ExportTopics prints the manifests of some topics, or without names of all that are not internal.
func (s *Session) ExportTopics(ctx context.Context, names []string) error {
	if i := slices.IndexFunc(names, needsNoManifest); i >= 0 {
		return fmt.Errorf("topic %s is internal, and needs no manifest", names[i])
	}
	details, err := s.topics(ctx, distinct(names)...)
	if len(names) == 0 {
		details, err = s.admin.ListTopicsWithInternal(ctx)
	}
	if err != nil {
		return err
	}
	objects, err := s.storedResources(ctx, meta.KindTopic)
	if err != nil {
		return err
	}
	selected, stored := selectionOf(names), kafkaNamesOf(objects)
	objects = slices.DeleteFunc(selected.of(objects), func(object meta.Object) bool {
		return needsNoManifest(meta.ClaimedName(object))
	})
	if err := s.addInheritedRetention(ctx, objects, details); err != nil {
		return err
	}
	maps.DeleteFunc(details, func(name string, detail kadm.TopicDetail) bool {
		return !selected.has(name) || stored[name] || detail.IsInternal || needsNoManifest(name)
	})
	converted, err := s.convertTopics(ctx, details)
	if err != nil {
		return err
	}
	return s.printManifests(append(objects, converted...))
}

func (s *Session) convertTopics(ctx context.Context, details kadm.TopicDetails) ([]meta.Object, error) {
	soon, cancel := s.prefetchContext(ctx)
	defer cancel()
	known := prefetch(soon, details.Names(), s.askTopicConfigs)
	var objects []meta.Object
	var replicated int64
	for _, detail := range details.Sorted() {
		resource := ConfigResource{TopicConfigs, detail.Topic}
		count := len(detail.Partitions)
		if detail.Err != nil || count < 1 || count > math.MaxInt32 {
			return nil, failure("topic", detail.Topic, errors.Join(detail.Err, errors.New("its partitions are not known")), "")
		}
		entries, err := known.or(detail.Topic, func() ([]configEntry, error) { return s.configsOf(ctx, resource) })
		if err != nil {
			return nil, err
		}
		values, err := s.acceptedOverrides(resource, s.overrides(resource, entries), checkTopicValue)
		if err != nil {
			return nil, err
		}
		topic := meta.NewKafkaTopic(detail.Topic)
		topic.Spec.Partitions, topic.Spec.Config = new(int32(count)), foreignconfig.Spec(values)
		objects = append(objects, topic)
		if detail.Partitions.NumReplicas() > 1 {
			replicated++
		}
		inheritRetention(topic, entries)
	}
	if replicated > 0 {
		s.notice("the replication factor of %s is left out: kaas stores a partition once, on its volume",
			counted(replicated, "topic", "topics"))
	}
	return objects, nil
}

// addInheritedRetention is inheritRetention for the stored resources of topics that are served.
func (s *Session) addInheritedRetention(ctx context.Context, objects []meta.Object, served kadm.TopicDetails) error {
	topics := slices.DeleteFunc(slices.Clone(objects), func(o meta.Object) bool { return !served.Has(meta.ClaimedName(o)) })
	soon, cancel := s.prefetchContext(ctx)
	defer cancel()
	known := prefetch(soon, slices.Collect(maps.Keys(kafkaNamesOf(topics))), s.askTopicConfigs)
	for _, topic := range topics {
		name := meta.ClaimedName(topic)
		entries, err := known.or(name, func() ([]configEntry, error) { return s.configsOf(ctx, ConfigResource{TopicConfigs, name}) })
		if err != nil {
			return err
		}
		inheritRetention(topic.(*meta.KafkaTopic), entries)
	}
	return nil
}

// inheritRetention gives a manifest the retention that its topic has from the brokers' server.properties,
// which no other manifest holds.
func inheritRetention(topic *meta.KafkaTopic, entries []configEntry) {
	inherited, own := map[string]string{}, rules.ValuesOf(topic)
	for _, entry := range entries {
		if _, isSet := own[entry.Name]; !isSet && isRetentionFromFile(entry) {
			inherited[entry.Name] = *entry.Value
		}
	}
	if len(inherited) > 0 {
		spec := foreignconfig.Spec(inherited)
		maps.Copy(spec, topic.Spec.Config)
		topic.Spec.Config = spec
	}
}

// isRetentionFromFile is true if a topic with the same manifest would keep other records on a new kaas.
// Kafka calls a value a default if it comes from log.retention.hours, so only the value tells.
func isRetentionFromFile(entry configEntry) bool {
	key := config.TopicKey(entry.Name)
	return !strings.HasPrefix(entry.Source, "DYNAMIC") && config.GovernsDeletion(entry.Name) &&
		key != nil && entry.Value != nil && *entry.Value != key.Default
}

// checkTopicValue does not know the broker that will get the manifest. It keeps schema validation,
// so that a broker without a registry refuses the topic instead of taking any record.
func checkTopicValue(key, value string) error {
	if strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention.") {
		return errors.New("tiered storage depends on the cluster's own bucket; see docs/object-storage.md")
	}
	known := config.TopicKey(key)
	if known == nil {
		return errors.New("kaas has no such topic configuration")
	}
	return known.Validate(value)
}
