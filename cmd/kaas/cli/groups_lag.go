package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/offsetgap"
)

// listedGroup has no lag if a part of it is not known.
type listedGroup struct {
	groupSummary
	Lag *int64 `json:"lag"`
}

// lagAt is a partition's lag. A share group's is reported by the broker.
func lagAt(offset, end int64, gaps offsetgap.List, reported *int64) int64 {
	return *cmp.Or(reported, new(max(end-offset-gaps.Count(offset, end), 0)))
}

// addLags needs a few requests for all consumer groups together, and one for each share group.
func (s *Session) addLags(ctx context.Context, groups []listedGroup) error {
	var failed failures
	committed, reported := s.allPositions(ctx, groups, &failed)
	topics := map[string]bool{}
	for _, byTopic := range committed {
		for topic := range byTopic {
			topics[topic] = true
		}
	}
	ends, err := s.endsOf(ctx, slices.Collect(maps.Keys(topics)))
	failed.add(err)
	gaps, err := s.gapsOf(ctx, ends)
	failed.add(err)
	for i, g := range groups {
		byTopic, known := committed[g.Name]
		var sum int64
		for topic, partitions := range byTopic {
			for partition, offset := range partitions {
				at := topicPartition{topic, partition}
				end, listed := ends[at]
				sum += lagAt(offset, end, gaps[at], reported[g.Name][topic].at(partition))
				known = known && listed
			}
		}
		if known {
			groups[i].Lag = &sum
		}
	}
	return failed.err()
}

// allPositions is positions for many groups, by name. It leaves out those that fail.
func (s *Session) allPositions(ctx context.Context, groups []listedGroup, failed *failures) (at, lag map[string]map[string]offsets) {
	at, lag = map[string]map[string]offsets{}, map[string]map[string]offsets{}
	var names []string
	for _, g := range groups {
		if g.Type != shareType {
			names = append(names, g.Name)
		} else if starts, left, err := s.positions(ctx, g.groupSummary); !failed.add(err) {
			at[g.Name], lag[g.Name] = starts, left
		}
	}
	for name, r := range s.admin.FetchManyOffsets(ctx, names...) {
		if byTopic, err := committedIn(name, r.Fetched, r.Err); !failed.add(err) {
			at[name] = byTopic
		}
	}
	return at, lag
}

// endsOf does not wait for a partition without a leader.
func (s *Session) endsOf(ctx context.Context, topics []string) (places, error) {
	ends, failed, err := listPlacesOnce(ctx, s.admin.ListEndOffsets, topics)
	for _, o := range failed {
		if err == nil && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			err = partitionFailure(o.Topic, o.Partition, o.Err)
		}
	}
	return ends, err
}
