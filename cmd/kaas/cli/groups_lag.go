package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/lag/lagrule"
	"kaas/codec/offsetgap"
)

// listedGroup has no lag if a part of it is not known.
type listedGroup struct {
	groupSummary
	Lag *int64 `json:"lag"`
}

// lagAt is a partition's lag. A share group's is reported by the broker.
func lagAt(offset, start, end int64, gaps offsetgap.List, reported *int64) int64 {
	return *cmp.Or(reported, new(lagrule.Offsets(offset, end, lagrule.Skipped(offset, start, end, gaps))))
}

// topicsRead takes assignments for subscriptions, which not every type of group describes.
func topicsRead(committed map[string]offsets, members []groupMember) lagrule.Topics {
	topics := lagrule.Topics{}
	for topic, partitions := range committed {
		topics.AddConsumed(topic)
		for partition := range partitions {
			topics.AddOffset(topic, partition)
		}
	}
	for _, m := range members {
		for topic := range m.Assignment {
			topics.AddConsumed(topic)
		}
	}
	return topics
}

// partitions is the size of a topic with these offsets.
func (o offsets) partitions() (count int) {
	for partition := range o {
		count = max(count, int(partition)+1)
	}
	return count
}

// addLags needs a few requests for all consumer groups together, and some for each share and streams group.
func (s *Session) addLags(ctx context.Context, groups []listedGroup) error {
	var failed failures
	positions, reported := s.allPositions(ctx, groups, &failed)
	failed.add(s.addUncommitted(ctx, groups, positions))
	topics, uncommitted := map[string]bool{}, map[string]bool{}
	for _, byTopic := range positions {
		for topic, partitions := range byTopic {
			topics[topic] = true
			for _, offset := range partitions {
				if offset == lagrule.NoOffset {
					uncommitted[topic] = true
				}
			}
		}
	}
	starts, err := placesNow(ctx, s.admin.ListStartOffsets, slices.Collect(maps.Keys(uncommitted)))
	failed.add(err)
	ends, err := placesNow(ctx, s.admin.ListEndOffsets, slices.Collect(maps.Keys(topics)))
	failed.add(err)
	gaps, err := s.gapsOf(ctx, ends)
	failed.add(err)
	for i, g := range groups {
		byTopic, known := positions[g.Name]
		var sum int64
		for topic, partitions := range byTopic {
			for partition, offset := range partitions {
				at := topicPartition{topic, partition}
				start, hasStart := starts[at]
				end, hasEnd := ends[at]
				sum += lagAt(offset, start, end, gaps[at], reported[g.Name][topic].at(partition))
				known = known && hasEnd && (hasStart || offset != lagrule.NoOffset)
			}
		}
		if known {
			groups[i].Lag = &sum
		}
	}
	return failed.err()
}

// addUncommitted adds lagrule.NoOffset for the other partitions of the topics that each group reads.
// It removes the groups for which that fails.
func (s *Session) addUncommitted(ctx context.Context, groups []listedGroup, positions map[string]map[string]offsets) error {
	if len(positions) == 0 {
		return nil
	}
	// An assignment may name a topic that the user may not describe. The list of all leaves that out.
	topics, err := s.admin.ListTopicsWithInternal(ctx)
	if err != nil {
		clear(positions)
		return err
	}
	var active []string
	for _, g := range groups {
		if positions[g.Name] != nil && g.Type != shareType && g.State != "Empty" {
			active = append(active, g.Name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, clientDetailsTimeout/2) // the ends still need time
	defer cancel()
	var failed failures
	known, members := prefetch(ctx, active, s.askGroups), map[string][]groupMember{}
	for _, name := range active {
		g, err := known.or(name, func() (groupDescription, error) { return s.group(ctx, name) })
		hidden := errors.Is(err, kerr.GroupIDNotFound) || errors.Is(err, kerr.TopicAuthorizationFailed)
		if !hidden && failed.add(err) {
			delete(positions, name)
		}
		members[name] = g.Members
	}
	size := func(topic string) int { return len(topics[topic].Partitions) }
	for _, g := range groups {
		byTopic := positions[g.Name]
		if byTopic == nil {
			continue
		}
		for topic, partition := range topicsRead(byTopic, members[g.Name]).Uncommitted(g.Type, size) {
			if byTopic[topic] == nil {
				byTopic[topic] = offsets{}
			}
			byTopic[topic][partition] = lagrule.NoOffset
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

// placesNow does not wait for a partition without a leader.
func placesNow(ctx context.Context, list offsetLister, topics []string) (places, error) {
	found, failed, err := listPlacesOnce(ctx, list, topics)
	for _, o := range failed {
		if err == nil && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			err = partitionFailure(o.Topic, o.Partition, o.Err)
		}
	}
	return found, err
}
