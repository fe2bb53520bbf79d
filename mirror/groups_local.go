package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/offsetmark"
	"kaas/internal/contain"
	"kaas/internal/parallel"
)

// listOwnGroups returns this cluster's groups with their offsets. With an error there may be more.
func (s *syncer) listOwnGroups(ctx context.Context) (groups []*group, failure error) {
	for _, broker := range s.o.Images.Load().Brokers {
		coordinator := s.o.Cluster.broker(broker.ID)
		response, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, coordinator)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil {
			failure = fmt.Errorf("cannot list the groups here: %w", err)
			continue
		}
		first := len(groups)
		for i := range response.Groups {
			if listed := &response.Groups[i]; !strings.EqualFold(listed.GroupType, "share") {
				groups = append(groups, &group{name: listed.Group, coordinator: broker.ID, here: listed})
			}
		}
		fetchOwnOffsets(ctx, coordinator, groups[first:])
	}
	slices.SortFunc(groups, func(a, b *group) int { return cmp.Compare(a.name, b.name) })
	return groups, failure
}

// findOwnGroups gives groups that were not listed here their coordinators and offsets, or an error.
func (s *syncer) findOwnGroups(ctx context.Context, groups []*group) error {
	coordinated, err := s.findCoordinators(ctx, groups)
	if err != nil {
		return fmt.Errorf("cannot find the coordinators of groups: %w", err)
	}
	for node, some := range coordinated {
		fetchOwnOffsets(ctx, s.o.Cluster.broker(node), some)
	}
	return nil
}

func (s *syncer) findCoordinators(ctx context.Context, groups []*group) (map[int32][]*group, error) {
	coordinated := map[int32][]*group{}
	for some := range slices.Chunk(groups, groupsPerRequest) {
		request := kmsg.NewPtrFindCoordinatorRequest()
		byName := map[string]*group{}
		for _, g := range some {
			request.CoordinatorKeys = append(request.CoordinatorKeys, g.name)
			byName[g.name] = g
		}
		response, err := request.RequestWith(ctx, s.o.Cluster.self())
		if err != nil {
			return nil, err
		}
		for _, found := range response.Coordinators {
			g := byName[found.Key]
			if found.ErrorCode != 0 {
				g.err = fmt.Errorf("it has no coordinator here yet: %s", describeCode(found.ErrorCode, found.ErrorMessage))
				continue
			}
			g.coordinator = found.NodeID
			coordinated[found.NodeID] = append(coordinated[found.NodeID], g)
		}
	}
	return coordinated, nil
}

func fetchOwnOffsets(ctx context.Context, coordinator ownBroker, groups []*group) {
	for some := range slices.Chunk(groups, groupsPerRequest) {
		request := offsetFetch(some)
		for i := range request.Groups {
			offsetmark.Field{}.AddTo(&request.Groups[i].UnknownTags)
		}
		found := map[string]*kmsg.OffsetFetchResponseGroup{}
		response, err := request.RequestWith(ctx, coordinator)
		if err == nil {
			indexGroups(found, response)
			err = errors.New("its coordinator here does not tell its offsets")
		}
		for _, g := range some {
			failure := err
			if fetched := found[g.name]; fetched != nil {
				failure = g.readOwnOffsets(fetched)
			}
			g.err = cmp.Or(failure, g.err)
		}
	}
}

func (g *group) readOwnOffsets(fetched *kmsg.OffsetFetchResponseGroup) error {
	ours := map[topicPartition]stored{}
	err := eachOffset(fetched, func(key topicPartition, c committed, tags *kmsg.Tags) {
		field, _ := offsetmark.Read(tags)
		ours[key] = stored{c, field}
	})
	if err != nil {
		return err
	}
	field, marks := offsetmark.Read(&fetched.UnknownTags)
	g.ours, g.marks, g.hadMembers = ours, marks, field.HadMembers
	return nil
}

// commitChanges notes failures in the groups.
func (s *syncer) commitChanges(ctx context.Context, groups []*group) {
	committing := parallel.NewGroup(workers)
	for _, g := range groups {
		committing.Go(func() {
			err := contain.Mirroring.Run(s.o.Logger, func() error {
				return g.commit(ctx, s.o.Cluster.broker(g.coordinator))
			}, "group", g.name)
			g.err = cmp.Or(err, g.err)
		})
	}
	committing.Wait()
}

func (g *group) commit(ctx context.Context, coordinator ownBroker) error {
	changes := g.changes
	g.changes = nil
	err := commit(ctx, coordinator, g.name, changes)
	if errors.Is(err, kerr.UnknownMemberID) { // a member has joined meanwhile
		g.moved = true
		g.noteRefused(changes)
		return nil
	}
	if err != nil || g.ours == nil || len(g.theirs) == 0 || g.hasMembers() {
		return err
	}
	// This comes second, because the group has a member for a while if it is interrupted.
	if isConsumerType(g.kind) && (g.here == nil || !isConsumerType(g.here.GroupType)) {
		return createConsumerGroup(ctx, coordinator, g.name)
	}
	return nil
}

func isConsumerType(kind string) bool { return strings.EqualFold(kind, "consumer") }

// createConsumerGroup makes an empty group of the consumer protocol, by joining and leaving it, so
// that it is listed with the source's type. A commit alone makes a classic group.
func createConsumerGroup(ctx context.Context, coordinator ownBroker, name string) error {
	const joinEpoch, leaveEpoch = 0, -1
	for _, epoch := range []int32{joinEpoch, leaveEpoch} {
		request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		request.Group, request.MemberID, request.MemberEpoch = name, "kaas-mirror", epoch
		if epoch == joinEpoch {
			request.RebalanceTimeoutMillis = int32(requestTimeout.Milliseconds())
			request.SubscribedTopicNames = []string{}
			request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		response, err := request.RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		if response.ErrorCode != 0 {
			return fmt.Errorf("it cannot be created with the consumer protocol: %s",
				describeCode(response.ErrorCode, response.ErrorMessage))
		}
	}
	return nil
}

// commit sends changes to the coordinator, which moves no offset of a group with members.
func commit(ctx context.Context, coordinator ownBroker, name string, offsets map[topicPartition]stored) error {
	if len(offsets) == 0 {
		return nil
	}
	byTopic := map[string][]kmsg.OffsetCommitRequestTopicPartition{}
	for key, c := range offsets {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = key.index, c.offset, c.epoch, &c.metadata
		c.AddTo(&p.UnknownTags)
		byTopic[key.topic] = append(byTopic[key.topic], p)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = name
	for topic, partitions := range byTopic {
		request.Topics = append(request.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic, Partitions: partitions})
	}
	response, err := request.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("its offset in %s-%d cannot be committed here: %w", t.Topic, p.Partition, err)
			}
		}
	}
	return nil
}
