package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/console/records"
	"kaas/coord/group/assignor"
)

// Each type of group has its own describe request, which answers GROUP_ID_NOT_FOUND for the other types.
//
// Requests go through records.RetryCoordinator, because franz-go gives up on most of them when FindCoordinator fails,
// as it does during a failover and while a new cluster creates its offsets topic.

const shareType = "share"

// group describes a group of any type.
func (s *Session) group(ctx context.Context, name string) (groupDescription, error) {
	return records.RetryCoordinator(ctx, s.Timeout, func() (groupDescription, error) { return s.groupOnce(ctx, name) })
}

func (s *Session) groupOnce(ctx context.Context, name string) (groupDescription, error) {
	g, err := s.classicGroup(ctx, name)
	if !errors.Is(err, kerr.GroupIDNotFound) {
		return g, err
	}
	serves, err := s.servedKeys(ctx)
	if err != nil {
		return g, failure("group", name, err, "")
	}
	for _, kind := range []struct {
		key      kmsg.Key
		describe func(context.Context, string) (groupDescription, error)
	}{{kmsg.ConsumerGroupDescribe, s.consumerGroup}, {kmsg.ShareGroupDescribe, s.shareGroup}, {kmsg.StreamsGroupDescribe, s.streamsGroup}} {
		if !serves[kind.key] {
			continue
		}
		if g, err := kind.describe(ctx, name); !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, kerr.UnsupportedVersion) {
			return g, failure("group", name, err, "")
		}
	}
	return groupDescription{}, failure("group", name, kerr.GroupIDNotFound, "there is no such group")
}

func (s *Session) servedKeys(ctx context.Context) (map[kmsg.Key]bool, error) {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, s.client)
	if err != nil {
		return nil, err
	}
	serves := map[kmsg.Key]bool{}
	for _, k := range versions.ApiKeys {
		serves[kmsg.Key(k.ApiKey)] = true
	}
	return serves, nil
}

func (s *Session) classicGroup(ctx context.Context, name string) (groupDescription, error) {
	described, err := s.admin.DescribeGroups(ctx, name)
	return classicGroupIn(described, name, err)
}

func classicGroupIn(described kadm.DescribedGroups, name string, err error) (groupDescription, error) {
	classic, found := described[name]
	if err = cmp.Or(classic.Err, err, answered(found)); err == nil && classic.State == "Dead" {
		err = kerr.GroupIDNotFound
	}
	g := groupDescription{groupSummary: groupSummary{name, "classic", classic.State, classic.Coordinator.NodeID}}
	for _, m := range classic.Members {
		assignment := map[string][]int32{}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				assignment[t.Topic] = orEmpty(t.Partitions)
			}
		}
		g.Members = append(g.Members, groupMember{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assignment})
	}
	return g, failure("group", name, err, classic.ErrMessage)
}

func (s *Session) consumerGroup(ctx context.Context, name string) (groupDescription, error) {
	described, err := s.admin.DescribeConsumerGroups(ctx, name)
	return consumerGroupIn(described, name, err)
}

func consumerGroupIn(described kadm.DescribedConsumerGroups, name string, err error) (groupDescription, error) {
	consumer, found := described[name]
	g := groupDescription{groupSummary: groupSummary{name, "consumer", consumer.State, consumer.Coordinator.NodeID}}
	for _, m := range consumer.Members {
		g.Members = append(g.Members, groupMember{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, sortedPartitions(m.Assignment)})
	}
	return g, cmp.Or(consumer.Err, err, answered(found))
}

func (s *Session) shareGroup(ctx context.Context, name string) (groupDescription, error) {
	described, err := s.admin.DescribeShareGroups(ctx, name)
	share, found := described[name]
	g := groupDescription{groupSummary: groupSummary{name, shareType, share.GroupState, share.Coordinator.NodeID}}
	for _, m := range share.Members {
		g.Members = append(g.Members, groupMember{m.MemberID, nil, m.ClientID, m.ClientHost, sortedPartitions(m.Assignment)})
	}
	return g, cmp.Or(share.Err, err, answered(found))
}

// streamsGroup finds the coordinator itself, because franz-go does not route this request.
func (s *Session) streamsGroup(ctx context.Context, name string) (groupDescription, error) {
	coordinator, found := s.admin.FindGroupCoordinators(ctx, name)[name]
	if err := cmp.Or(coordinator.Err, answered(found)); err != nil {
		return groupDescription{}, err
	}
	request := kmsg.NewPtrStreamsGroupDescribeRequest()
	request.Groups = []string{name}
	response, err := request.RequestWith(ctx, s.client.Broker(int(coordinator.NodeID)))
	if err != nil {
		return groupDescription{}, err
	} else if len(response.Groups) != 1 {
		return groupDescription{}, answered(false)
	}
	streams := response.Groups[0]
	g := groupDescription{groupSummary: groupSummary{name, "streams", streams.State, coordinator.NodeID}}
	for _, m := range streams.Members {
		g.Members = append(g.Members, groupMember{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assignor.TaskPartitions(streams.Topology, m.Assignment.ActiveTasks)})
	}
	return g, kerr.ErrorForCode(streams.ErrorCode)
}

func sortedPartitions(set kadm.TopicsSet) map[string][]int32 {
	sorted := map[string][]int32{}
	for topic, partitions := range set {
		sorted[topic] = orEmpty(slices.Sorted(maps.Keys(partitions)))
	}
	return sorted
}

// positions returns a group's offsets by topic. Those of a share group are its start offsets, and
// come with the lag, which leaves out the later records that are finished already.
func (s *Session) positions(ctx context.Context, g groupSummary) (at, lag map[string]offsets, err error) {
	if g.Type != shareType {
		at, err = s.committed(ctx, g.Name)
		return at, nil, err
	}
	described, err := records.RetryCoordinator(ctx, s.Timeout, func() (kadm.DescribedShareGroupsOffsets, error) {
		return s.admin.DescribeShareGroupOffsets(ctx, g.Name)
	})
	share, found := described[g.Name]
	if err = cmp.Or(share.Err, err, answered(found)); errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	at, lag = map[string]offsets{}, map[string]offsets{}
	for _, o := range share.Offsets.Sorted() {
		if err = cmp.Or(err, o.Err); o.Err != nil || o.StartOffset < 0 {
			continue
		}
		if at[o.Topic] == nil {
			at[o.Topic], lag[o.Topic] = offsets{}, offsets{}
		}
		if at[o.Topic][o.Partition] = o.StartOffset; o.Lag >= 0 {
			lag[o.Topic][o.Partition] = o.Lag
		}
	}
	return at, lag, failure("offsets of group", g.Name, err, "")
}

// setPositions is the counterpart of positions.
func (s *Session) setPositions(ctx context.Context, g groupSummary, to kadm.Offsets) error {
	_, err := records.RetryCoordinator(ctx, s.Timeout, func() (struct{}, error) {
		err := s.setPositionsOnce(ctx, g, to)
		if g.Type == shareType && records.IsCoordinatorError(err) {
			// franz-go keeps the old coordinator after AlterShareGroupOffsets, and forgets it after this request.
			_, _ = s.shareGroup(ctx, g.Name)
		}
		return struct{}{}, err
	})
	return err
}

func (s *Session) setPositionsOnce(ctx context.Context, g groupSummary, to kadm.Offsets) error {
	var failed failures
	if g.Type != shareType {
		responses, err := s.admin.CommitOffsets(ctx, g.Name, to)
		failed.add(failure("group", g.Name, err, ""))
		for _, o := range responses.Sorted() {
			failed.add(partitionFailure(o.Topic, o.Partition, o.Err))
		}
		return failed.err()
	}
	responses, err := s.admin.AlterShareGroupOffsets(ctx, g.Name, to)
	failed.add(failure("group", g.Name, err, ""))
	for _, o := range to.Sorted() {
		failed.add(partitionFailure(o.Topic, o.Partition, responses[o.Topic][o.Partition]))
	}
	return failed.err()
}
