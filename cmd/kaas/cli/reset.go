package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/offsetgap"
)

// Reset says which offsets of a group move, and where. One of Offset, Time and Shift is set.
type Reset struct {
	Topics  []string // TOPIC or TOPIC:0,1; none means every partition with a committed offset
	Offset  *int64
	Time    *time.Time
	Shift   *int64
	Execute bool
	Share   bool // a new group becomes a share group
}

type resetResult struct {
	Group      string           `json:"group"`
	Executed   bool             `json:"executed"`
	Partitions []resetPartition `json:"partitions"`
}

type resetPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    *int64 `json:"offset"`
	NewOffset int64  `json:"newOffset"`
}

// ResetGroup prints the new offsets, and commits them if r.Execute is set. As in Kafka, an offset
// outside a partition becomes its start or its end, and the group need not exist.
func (s *Session) ResetGroup(ctx context.Context, group string, r Reset) error {
	g, err := s.group(ctx, group)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound) && len(r.Topics) > 0:
		if g.Name = group; r.Share {
			g.Type = shareType
		}
		s.notice("group %s does not exist; a reset creates it as a %s group", group, cmp.Or(g.Type, "classic"))
	case err != nil:
		return err
	case len(g.Members) > 0:
		return errActive(g)
	case r.Share && g.Type != shareType:
		return fmt.Errorf("group %s is a %s group; leave out --share", group, g.Type)
	}
	if r.Shift != nil && g.Type == shareType {
		return fmt.Errorf("--shift-by would repeat finished records, because the offset of share group %s trails them; "+
			"use --to-offset, or skip records with kaas consume --share-group --count", group)
	}
	committed, _, err := s.positions(ctx, g.groupSummary)
	if err != nil {
		return err
	}
	scope, err := s.resetScope(ctx, r.Topics, committed)
	if err != nil {
		return err
	} else if len(scope) == 0 {
		return fmt.Errorf("group %s has no committed offsets; name a topic with --topic", group)
	}
	result, commits := resetResult{Group: group, Executed: r.Execute}, kadm.Offsets{}
	rows := table{heading: "GROUP TOPIC PARTITION OFFSET NEW-OFFSET"}
	for _, topic := range slices.Sorted(maps.Keys(scope)) {
		planned, err := s.planReset(ctx, r, topic, scope[topic], committed[topic])
		if err != nil {
			return err
		}
		for _, p := range planned {
			commits.AddOffset(topic, p.Partition, p.NewOffset, -1)
			rows.add(group, topic, p.Partition, p.Offset, p.NewOffset)
		}
		result.Partitions = append(result.Partitions, planned...)
	}
	if !r.Execute {
		if r.Time != nil {
			s.notice("the time is %s", r.Time.UTC().Format(time.RFC3339Nano))
		}
		defer s.notice("nothing was changed; add --execute to commit these offsets")
		return s.print(result, rows)
	}
	if err := s.setPositions(ctx, g.groupSummary, commits); err != nil {
		return fmt.Errorf("not every offset was reset: %w", err)
	}
	return s.print(result, rows)
}

// resetScope returns the partitions to reset, by topic.
func (s *Session) resetScope(ctx context.Context, topics []string, committed map[string]offsets) (map[string][]int32, error) {
	scope := map[string][]int32{}
	if len(topics) == 0 {
		for topic, partitions := range committed {
			scope[topic] = slices.Collect(maps.Keys(partitions))
		}
	}
	for _, text := range topics {
		topic, numbers, some := strings.Cut(text, ":")
		detail, err := s.topic(ctx, topic)
		if err != nil {
			return nil, err
		}
		if !some {
			scope[topic] = append(scope[topic], detail.Partitions.Numbers()...)
			continue
		}
		for number := range strings.SplitSeq(numbers, ",") {
			partition, err := strconv.ParseInt(number, 10, 32)
			if err != nil {
				return nil, fmt.Errorf("--topic takes TOPIC or TOPIC:0,1,2, got %q", text)
			}
			scope[topic] = append(scope[topic], int32(partition))
		}
	}
	return scope, nil
}

func (s *Session) planReset(ctx context.Context, r Reset, topic string, partitions []int32, committed offsets) ([]resetPartition, error) {
	starts, ends, err := s.bounds(ctx, topic, false)
	if err == nil {
		err = checkPartitions(topic, partitions, len(ends))
	}
	var atTime offsets
	if err == nil && r.Time != nil {
		atTime, err = s.offsetsAt(ctx, topic, *r.Time)
	}
	var gaps map[topicPartition]offsetgap.List
	if err == nil && r.Shift != nil {
		gaps, err = s.gapsOfTopic(ctx, topic, ends)
	}
	if err != nil {
		return nil, err
	}
	var planned []resetPartition
	slices.Sort(partitions)
	for _, partition := range slices.Compact(partitions) {
		p := resetPartition{Topic: topic, Partition: partition, Offset: committed.at(partition)}
		switch {
		case r.Offset != nil:
			p.NewOffset = *r.Offset
		case r.Time != nil:
			p.NewOffset = atTime[partition]
		case p.Offset == nil:
			return nil, fmt.Errorf("partition %s-%d has no committed offset to shift; use --to-offset, or leave it out with --topic %s:PARTITIONS", topic, partition, topic)
		default:
			shift := min(*r.Shift, ends[partition]-*p.Offset) // the sum cannot overflow
			p.NewOffset = gaps[topicPartition{topic, partition}].Shift(*p.Offset, shift)
		}
		p.NewOffset = min(max(p.NewOffset, starts[partition]), ends[partition])
		planned = append(planned, p)
	}
	return planned, nil
}
