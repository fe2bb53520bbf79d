package cli

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type topicSummary struct {
	Name              string `json:"name"`
	ID                string `json:"id"`
	Internal          bool   `json:"internal"`
	PartitionCount    int    `json:"partitionCount"`
	ReplicationFactor int    `json:"replicationFactor"`
}

type topicDescription struct {
	topicSummary
	Partitions []partitionDescription `json:"partitions"`
	Configs    []configEntry          `json:"configs"`
}

type partitionDescription struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	StartOffset *int64  `json:"startOffset"`
	EndOffset   *int64  `json:"endOffset"`
}

type configEntry struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`
	Source string  `json:"source"`
}

func summarize(t kadm.TopicDetail) topicSummary {
	return topicSummary{t.Topic, base64.RawURLEncoding.EncodeToString(t.ID[:]), t.IsInternal, len(t.Partitions), t.Partitions.NumReplicas()}
}

// TopicNames returns the names of the topics that are not internal.
func (s *Session) TopicNames(ctx context.Context) ([]string, error) {
	topics, err := s.admin.ListTopics(ctx)
	return topics.Names(), err
}

// ListTopics prints the topics by name.
func (s *Session) ListTopics(ctx context.Context, internal bool) error {
	topics, err := s.admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return err
	}
	list, rows := []topicSummary{}, table{heading: "TOPIC PARTITIONS REPLICAS"}
	for _, detail := range topics.Sorted() {
		if t := summarize(detail); internal || !t.Internal {
			list = append(list, t)
			rows.add(t.Name, t.PartitionCount, t.ReplicationFactor)
		}
	}
	return s.print(list, rows)
}

// DescribeTopics prints partitions and configs. Without allConfigs, only the topic's own are shown.
func (s *Session) DescribeTopics(ctx context.Context, names []string, allConfigs bool) error {
	var failed failures
	list := []topicDescription{}
	topics, configs := table{heading: "TOPIC ID PARTITIONS REPLICAS"}, table{heading: "TOPIC CONFIG VALUE SOURCE"}
	partitions := table{heading: "TOPIC PARTITION LEADER REPLICAS ISR START END"}
	for _, name := range names {
		detail, err := s.topic(ctx, name)
		if failed.add(err) {
			continue
		}
		t := topicDescription{topicSummary: summarize(detail)}
		topics.add(name, t.ID, t.PartitionCount, t.ReplicationFactor)
		t.Configs, err = s.topicConfigs(ctx, name)
		failed.add(err)
		t.Configs = slices.DeleteFunc(t.Configs, func(c configEntry) bool {
			return !allConfigs && c.Source != kmsg.ConfigSourceDynamicTopicConfig.String()
		})
		for _, c := range t.Configs {
			configs.add(name, c.Name, c.Value, c.Source)
		}
		starts, ends, err := s.bounds(ctx, name, false)
		failed.add(err)
		for _, p := range detail.Partitions.Sorted() {
			d := partitionDescription{p.Partition, p.Leader, orEmpty(p.Replicas), orEmpty(p.ISR), starts.at(p.Partition), ends.at(p.Partition)}
			t.Partitions = append(t.Partitions, d)
			partitions.add(name, d.Partition, d.Leader, d.Replicas, d.ISR, d.StartOffset, d.EndOffset)
		}
		list = append(list, t)
	}
	if len(list) > 0 || s.JSON {
		failed.add(s.print(list, topics, partitions, configs))
	}
	return failed.err()
}

func (s *Session) topicConfigs(ctx context.Context, name string) ([]configEntry, error) {
	described, err := s.admin.DescribeTopicConfigs(ctx, name)
	entries, message := []configEntry{}, ""
	for _, resource := range described {
		err, message = cmp.Or(err, resource.Err), resource.ErrMessage
		for _, c := range resource.Configs {
			entries = append(entries, configEntry{c.Key, c.Value, c.Source.String()})
		}
	}
	slices.SortFunc(entries, func(a, b configEntry) int { return strings.Compare(a.Name, b.Name) })
	return entries, failure("configs of topic", name, err, message)
}

// TopicSpec is what create and alter set. -1 leaves a number to the broker, or as it is.
type TopicSpec struct {
	Partitions    int32
	Replicas      int16
	Configs       []string // key=value
	DeleteConfigs []string
	IfNotExists   bool
}

func (spec TopicSpec) configs() (map[string]*string, error) {
	configs := map[string]*string{}
	for _, setting := range spec.Configs {
		key, value, ok := strings.Cut(setting, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("--config takes key=value, got %q", setting)
		}
		configs[key] = &value
	}
	return configs, nil
}

// CreateTopics creates topics.
func (s *Session) CreateTopics(ctx context.Context, names []string, spec TopicSpec) error {
	configs, err := spec.configs()
	if err != nil {
		return err
	}
	responses, err := s.admin.CreateTopics(ctx, spec.Partitions, spec.Replicas, configs, distinct(names)...)
	return s.changeEach("topic", names, func(name string) (string, error) {
		r, found := responses[name]
		if spec.IfNotExists && errors.Is(r.Err, kerr.TopicAlreadyExists) {
			return "unchanged", nil
		}
		if err := failure("topic", name, cmp.Or(r.Err, err, answered(found)), r.ErrMessage); err != nil {
			return "", err
		}
		// Kafka answers before its brokers know the topic, and the next command would miss it.
		for {
			if _, err := s.topic(ctx, name); !errors.Is(err, kerr.UnknownTopicOrPartition) || !pause(ctx) {
				return "created", nil
			}
		}
	})
}

// AlterTopics adds partitions and changes configs.
func (s *Session) AlterTopics(ctx context.Context, names []string, spec TopicSpec) error {
	configs, err := spec.configs()
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for key, value := range configs {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: value})
	}
	for _, key := range spec.DeleteConfigs {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	return s.changeEach("topic", names, func(name string) (string, error) {
		detail, err := s.topic(ctx, name)
		if err != nil {
			return "", err
		}
		grow := spec.Partitions != -1 && int(spec.Partitions) != len(detail.Partitions)
		if !grow && len(changes) == 0 {
			return "unchanged", nil
		}
		// The partitions are checked first and added last, so that a refusal of either changes nothing.
		if grow {
			err = setPartitions(ctx, s.admin.ValidateUpdatePartitions, name, spec.Partitions)
		}
		if err == nil && len(changes) > 0 {
			err = s.alterConfigs(ctx, name, changes)
		}
		if err == nil && grow {
			err = setPartitions(ctx, s.admin.UpdatePartitions, name, spec.Partitions)
		}
		return "altered", err
	})
}

func setPartitions(ctx context.Context, update func(context.Context, int, ...string) (kadm.CreatePartitionsResponses, error), name string, count int32) error {
	responses, err := update(ctx, int(count), name)
	r, found := responses[name]
	return failure("topic", name, cmp.Or(err, r.Err, answered(found)), r.ErrMessage)
}

func (s *Session) alterConfigs(ctx context.Context, name string, changes []kadm.AlterConfig) error {
	responses, err := s.admin.AlterTopicConfigs(ctx, changes, name)
	if err != nil || len(responses) == 0 {
		return failure("topic", name, cmp.Or(err, answered(false)), "")
	}
	return failure("topic", name, responses[0].Err, responses[0].ErrMessage)
}

// answered turns an item that a response lacks into an error.
func answered(found bool) error {
	if !found {
		return errors.New("the broker's response does not mention it")
	}
	return nil
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
