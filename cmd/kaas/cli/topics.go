package cli

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/text"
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

// listedTopic has no size if that of a partition is not known.
type listedTopic struct {
	topicSummary
	SizeBytes *int64 `json:"sizeBytes"`
}

func summarize(t kadm.TopicDetail) topicSummary {
	return topicSummary{t.Topic, base64.RawURLEncoding.EncodeToString(t.ID[:]), isInternal(t), len(t.Partitions), t.Partitions.NumReplicas()}
}

// TopicNames returns the names of the topics that are not internal.
func (s *Session) TopicNames(ctx context.Context) ([]string, error) {
	topics, err := s.admin.ListTopicsWithInternal(ctx)
	return slices.DeleteFunc(topics.Names(), func(name string) bool { return isInternal(topics[name]) }), err
}

// ListTopics prints the topics by name.
func (s *Session) ListTopics(ctx context.Context, internal bool) error {
	topics, err := s.admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return err
	}
	sizes, err := s.leaderSizes(ctx, topics)
	if err != nil {
		s.notice("some sizes are not known: %v", s.explain(err))
	}
	list, rows := []listedTopic{}, table{heading: "TOPIC PARTITIONS REPLICAS SIZE"}
	for _, detail := range topics.Sorted() {
		t, size, known := listedTopic{topicSummary: summarize(detail)}, int64(0), true
		if t.Internal && !internal {
			continue
		}
		for partition := range detail.Partitions {
			bytes, listed := sizes[topicPartition{t.Name, partition}]
			size, known = size+bytes, known && listed
		}
		sizeText := ""
		if known {
			t.SizeBytes, sizeText = &size, text.Size(size)
		}
		list = append(list, t)
		rows.add(t.Name, t.PartitionCount, t.ReplicationFactor, sizeText)
	}
	return s.print(list, rows)
}

// leaderSizes returns the bytes on the leaders' disks. The list is worth more than its sizes, so a broker
// that is away gets little time.
func (s *Session) leaderSizes(ctx context.Context, topics kadm.TopicDetails) (map[topicPartition]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, clientDetailsTimeout)
	defer cancel()
	sizes := map[topicPartition]int64{}
	brokers, err := s.admin.DescribeAllLogDirs(ctx, nil)
	brokers.Each(func(dir kadm.DescribedLogDir) {
		dir.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if !p.IsFuture && topics[p.Topic].Partitions[p.Partition].Leader == p.Broker {
				sizes[topicPartition{p.Topic, p.Partition}] = p.Size
			}
		})
	})
	return sizes, err
}

// DescribeTopics prints partitions and configs. Without allConfigs, only the topic's own are shown.
func (s *Session) DescribeTopics(ctx context.Context, names []string, allConfigs bool) error {
	var failed failures
	list := []topicDescription{}
	topics, configs := table{heading: "TOPIC ID PARTITIONS REPLICAS"}, table{heading: "TOPIC CONFIG VALUE SOURCE"}
	partitions := table{heading: "TOPIC PARTITION LEADER REPLICAS ISR START END"}
	soon, cancel := s.prefetchContext(ctx)
	defer cancel()
	details := prefetch(soon, names, s.askTopics)
	existing := slices.Collect(maps.Keys(details))
	knownConfigs := prefetch(soon, existing, s.askTopicConfigs)
	knownStarts := prefetch(soon, existing, askPlaces(s.admin.ListStartOffsets))
	knownEnds := prefetch(soon, existing, askPlaces(s.admin.ListEndOffsets))
	for _, name := range names {
		detail, err := details.or(name, func() (kadm.TopicDetail, error) { return s.topic(ctx, name) })
		if failed.add(err) {
			continue
		}
		t := topicDescription{topicSummary: summarize(detail)}
		topics.add(name, t.ID, t.PartitionCount, t.ReplicationFactor)
		t.Configs, err = knownConfigs.or(name, func() ([]configEntry, error) {
			return s.configsOf(ctx, ConfigResource{TopicConfigs, name})
		})
		failed.add(err)
		t.Configs = slices.DeleteFunc(slices.Clone(t.Configs), func(c configEntry) bool {
			return !allConfigs && c.Source != kmsg.ConfigSourceDynamicTopicConfig.String()
		})
		for _, c := range t.Configs {
			configs.add(name, c.Name, c.Value, c.Source)
		}
		starts, ends := knownStarts[name].ofOneTopic(), knownEnds[name].ofOneTopic()
		if len(starts) == 0 || len(ends) == 0 {
			starts, ends, err = s.bounds(ctx, name, false)
			failed.add(err)
		}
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
			return "", creationFailure(name, err)
		}
		// Kafka answers before its brokers know the topic, and the next command would miss it.
		for {
			detail, err := s.topic(ctx, name)
			if !errors.Is(err, kerr.UnknownTopicOrPartition) || !pause(ctx) {
				s.warnOfNoCopies(detail, spec.Replicas)
				return "created", nil
			}
		}
	})
}

// creationFailure adds to a timeout that the broker may go on with the request.
func creationFailure(name string, err error) error {
	const outcome = "may still appear, so repeat the command with --if-not-exists"
	switch {
	case errors.Is(err, kerr.RequestTimedOut):
		return fmt.Errorf("%w; it %s", err, outcome)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return unknownOutcome("topic " + name + " " + outcome)
	}
	return err
}

// warnOfNoCopies goes by the replicas that the topic got, so it is silent on Apache Kafka.
func (s *Session) warnOfNoCopies(topic kadm.TopicDetail, wanted int16) {
	if wanted > 1 && topic.Partitions.NumReplicas() == 1 {
		s.notice("--replication-factor %d makes no copies: topic %s is stored once, on the broker's "+
			"volume; to survive the loss of that volume, see docs/backup.md", wanted, topic.Topic)
	}
}

// AlterTopics adds partitions and changes configs.
func (s *Session) AlterTopics(ctx context.Context, names []string, spec TopicSpec) error {
	configs, err := spec.configs()
	if err != nil {
		return err
	}
	changes, err := configChanges(nil, spec.DeleteConfigs)
	if err != nil {
		return err
	}
	for key, value := range configs {
		changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value})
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
			err = s.alterConfigs(ctx, ConfigResource{TopicConfigs, name}, changes)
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

// answered turns an item that a response lacks into an error.
func answered(found bool) error {
	if !found {
		return errors.New("the broker's response does not mention it")
	}
	return nil
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
