package copier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// findOwnGroups gives the groups their coordinators and offsets in this cluster, or an error. It
// returns the groups that those coordinators have.
func (s *syncer) findOwnGroups(ctx context.Context, groups []*group) (map[string]*kmsg.ListGroupsResponseGroup, error) {
	coordinated, err := s.findCoordinators(ctx, groups)
	if err != nil {
		return nil, fmt.Errorf("cannot find the coordinators of groups: %w", err)
	}
	listed := map[string]*kmsg.ListGroupsResponseGroup{}
	for node, all := range coordinated {
		coordinator := s.o.Cluster.broker(node)
		listErr := listGroups(ctx, coordinator, listed)
		for some := range slices.Chunk(all, groupsPerRequest) {
			err := listErr
			if err == nil {
				err = fetchOwnOffsets(ctx, coordinator, some)
			}
			if err != nil {
				for _, g := range some {
					g.err = err
				}
			}
		}
	}
	return listed, nil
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

func listGroups(ctx context.Context, coordinator ownBroker, into map[string]*kmsg.ListGroupsResponseGroup) error {
	response, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for i := range response.Groups {
		into[response.Groups[i].Group] = &response.Groups[i]
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

func fetchOwnOffsets(ctx context.Context, coordinator ownBroker, groups []*group) error {
	response, err := offsetFetch(groups).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	found := map[string]*kmsg.OffsetFetchResponseGroup{}
	indexGroups(found, response)
	for _, g := range groups {
		err := errors.New("its coordinator here does not tell its offsets")
		if fetched := found[g.name]; fetched != nil {
			g.ours, err = offsetsOf(fetched)
		}
		if err != nil {
			g.err = err
		}
	}
	return nil
}

// createConsumerGroup makes an empty group of the consumer protocol, by joining and leaving it. A
// running member that comes over from the source then rejoins. In a group of the classic protocol,
// which a commit alone would make, it gets GROUP_ID_NOT_FOUND and stops.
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

// commit commits as an admin client does, which a group with members refuses.
func commit(ctx context.Context, coordinator ownBroker, name string, offsets map[topicPartition]committed) error {
	if len(offsets) == 0 {
		return nil
	}
	byTopic := map[string][]kmsg.OffsetCommitRequestTopicPartition{}
	for key, c := range offsets {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = key.index, c.offset, c.epoch, &c.metadata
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
