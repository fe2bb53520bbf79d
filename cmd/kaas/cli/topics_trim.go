package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/meta"
)

// Trim says which records go. One of Offset and Time is set.
type Trim struct {
	Partitions []int32 // none: all
	Offset     *int64
	Time       *time.Time
	Execute    bool
}

type trimResult struct {
	Topic      string          `json:"topic"`
	Executed   bool            `json:"executed"`
	Partitions []trimPartition `json:"partitions"`
}

type trimPartition struct {
	Partition      int32  `json:"partition"`
	StartOffset    int64  `json:"startOffset"`
	NewStartOffset int64  `json:"newStartOffset"`
	EndOffset      int64  `json:"endOffset"`
	Error          string `json:"error,omitempty"`
}

// TrimTopic prints where the partitions would start, and deletes the records before that if t.Execute is set.
func (s *Session) TrimTopic(ctx context.Context, topic string, t Trim) error {
	planned, err := s.planTrim(ctx, topic, t)
	if err != nil {
		return err
	}
	ends := offsets{}
	for _, p := range planned {
		ends[p.Partition] = p.EndOffset
	}
	gaps, err := s.gapsOfTopic(ctx, topic, ends)
	if err != nil {
		return err
	}
	var failed failures
	if t.Execute {
		failed = s.deleteRecords(ctx, topic, t, planned)
	} else {
		if t.Time != nil {
			s.notice("the time is %s", t.Time.UTC().Format(time.RFC3339Nano))
		}
		defer s.notice("nothing was deleted; add --execute to delete the records before the new start, for good")
	}
	rows := table{heading: "TOPIC PARTITION START NEW-START END REMOVED-OFFSETS"}
	for _, p := range planned {
		unused := gaps[topicPartition{topic, p.Partition}].Count(p.StartOffset, p.NewStartOffset)
		rows.add(topic, p.Partition, p.StartOffset, p.NewStartOffset, p.EndOffset, p.NewStartOffset-p.StartOffset-unused)
	}
	failed.add(s.print(trimResult{topic, t.Execute, planned}, rows))
	return failed.err()
}

func (s *Session) planTrim(ctx context.Context, topic string, t Trim) (planned []trimPartition, _ error) {
	detail, err := s.topic(ctx, topic)
	switch {
	case err != nil:
		return nil, err
	case isInternal(detail):
		return nil, fmt.Errorf("%s holds the state of the brokers, and cannot be trimmed", topic)
	case t.Time != nil && t.Time.After(time.Now()):
		return nil, fmt.Errorf("--before-time is in the future (%s); use 0s for all records so far", t.Time.UTC().Format(time.RFC3339))
	}
	if err := s.checkDeletes(ctx, topic); err != nil {
		return nil, err
	}
	starts, ends, err := s.bounds(ctx, topic, false)
	var atTime offsets
	if err = cmp.Or(err, checkPartitions(topic, t.Partitions, len(detail.Partitions))); err == nil && t.Time != nil {
		atTime, err = s.offsetsAt(ctx, topic, *t.Time)
	}
	if err != nil {
		return nil, err
	}
	for _, partition := range slices.Sorted(maps.Keys(ends)) {
		if len(t.Partitions) > 0 && !slices.Contains(t.Partitions, partition) {
			continue
		}
		// Where no record is that young, the end is listed afterwards, and may have newer ones before it.
		before := min(atTime[partition], ends[partition])
		if t.Offset != nil {
			if before = *t.Offset; before > ends[partition] {
				return nil, fmt.Errorf("partition %d of %s ends at offset %d, before %d; choose partitions with --partition", partition, topic, ends[partition], before)
			}
		}
		planned = append(planned, trimPartition{partition, starts[partition], max(before, starts[partition]), ends[partition], ""})
	}
	return planned, nil
}

// checkDeletes refuses a topic for which DeleteRecords would answer a bare POLICY_VIOLATION.
func (s *Session) checkDeletes(ctx context.Context, topic string) error {
	configs, err := s.configsOf(ctx, ConfigResource{Type: TopicConfigs, Name: topic})
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // trimming needs no DescribeConfigs
		return nil
	}
	for _, c := range configs {
		if c.Name == "cleanup.policy" && c.Value != nil && strings.Contains(*c.Value, "compact") && !strings.Contains(*c.Value, "delete") {
			if topic == meta.SchemasTopic {
				return fmt.Errorf("%s has the schemas of a registry, and cannot be trimmed; see kaas schemas delete", topic)
			}
			return fmt.Errorf("%s has cleanup.policy=compact, and cannot be trimmed; add delete to its policy first", topic)
		}
	}
	return err
}

// deleteRecords corrects the plan by what has happened.
func (s *Session) deleteRecords(ctx context.Context, topic string, t Trim, planned []trimPartition) (failed failures) {
	wanted := kadm.Offsets{}
	for _, p := range planned {
		if p.NewStartOffset > p.StartOffset {
			wanted.AddOffset(topic, p.Partition, p.NewStartOffset, -1)
		} else if t.Offset != nil && *t.Offset > 0 {
			// A mirror keeps the records that this cluster has lost until they are deleted here.
			wanted.AddOffset(topic, p.Partition, *t.Offset, -1)
		}
	}
	responses, requestErr := s.admin.DeleteRecords(ctx, wanted)
	for i, p := range planned {
		if _, asked := wanted.Lookup(topic, p.Partition); !asked {
			continue
		}
		r, found := responses.Lookup(topic, p.Partition)
		if !found {
			r.Err = cmp.Or(requestErr, answered(false))
		}
		if err := partitionFailure(topic, p.Partition, r.Err); failed.add(err) {
			planned[i].NewStartOffset, planned[i].Error = p.StartOffset, err.Error()
		}
	}
	return failed
}
