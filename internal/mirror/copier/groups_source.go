package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupsPerRequest bounds the groups of one OffsetFetch or FindCoordinator.
const groupsPerRequest = 200

// listSourceGroups returns the groups that match mirror.groups, by name. With an error there may
// be more.
func (s *syncer) listSourceGroups(ctx context.Context) ([]*group, error) {
	var groups []*group
	var failure error
	listed, others, responder := 0, 0, int32(-1)
	for _, shard := range s.source.client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			reason := s.source.explainBroker(shard.Meta.NodeID, shard.Err).reason
			failure = fmt.Errorf("cannot list groups: %s", reason)
			continue
		}
		response := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			failure = fmt.Errorf("broker %d of the source cannot list its groups: %w", shard.Meta.NodeID, err)
		}
		listed, responder = listed+len(response.Groups), shard.Meta.NodeID
		for _, g := range response.Groups {
			switch {
			case strings.EqualFold(g.GroupType, "share"):
			case s.groups.MatchString(g.Group):
				groups = append(groups, &group{name: g.Group, kind: g.GroupType})
			default:
				others++
			}
		}
	}
	switch {
	case failure != nil:
	case listed == 0:
		failure = s.checkGroupAccess(ctx, responder)
	case len(groups) == 0 && others > 0:
		failure = fmt.Errorf("mirror.groups matches none of the source's %d groups; correct that "+
			"regular expression, or set it to nothing", others)
	}
	slices.SortFunc(groups, func(a, b *group) int { return cmp.Compare(a.name, b.name) })
	return slices.CompactFunc(groups, func(a, b *group) bool { return a.name == b.name }), failure
}

// checkGroupAccess tells a source without groups from one that hides them, as it does without an
// error. The request goes straight to a broker, since FindCoordinator can create a topic.
func (s *syncer) checkGroupAccess(ctx context.Context, node int32) error {
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{"kaas-mirror"}
	response, err := request.RequestWith(ctx, s.source.client.Broker(int(node)))
	if err != nil {
		return errors.New(s.source.explainBroker(node, err).reason)
	}
	for _, g := range response.Groups {
		if g.ErrorCode == kerr.GroupAuthorizationFailed.Code {
			return fmt.Errorf("no group is visible: %s; or set mirror.groups to nothing",
				missingACL(kerr.GroupAuthorizationFailed, "Describe", "groups"))
		}
	}
	return nil
}

func (s *syncer) fetchSourceOffsets(ctx context.Context, groups []*group) {
	for some := range slices.Chunk(groups, groupsPerRequest) {
		found := map[string]*kmsg.OffsetFetchResponseGroup{}
		failure := errors.New("the source does not tell its offsets")
		for _, shard := range s.source.client.RequestSharded(ctx, offsetFetch(some)) {
			if shard.Err != nil {
				failure = explainGroupError(shard.Err)
				continue
			}
			indexGroups(found, shard.Resp.(*kmsg.OffsetFetchResponse))
		}
		for _, g := range some {
			g.err = failure
			if fetched := found[g.name]; fetched != nil {
				g.theirs, g.err = offsetsOf(fetched)
				g.err = explainGroupError(g.err)
			}
		}
	}
}

func explainGroupError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return errors.New(missingACL(kerr.GroupAuthorizationFailed, "Describe", "group"))
	}
	return fmt.Errorf("the source does not tell its offsets: %w", err)
}

// offsetFetch asks for all offsets of the groups.
func offsetFetch(groups []*group) *kmsg.OffsetFetchRequest {
	request := kmsg.NewPtrOffsetFetchRequest()
	for _, g := range groups {
		asked := kmsg.NewOffsetFetchRequestGroup()
		asked.Group = g.name
		request.Groups = append(request.Groups, asked)
	}
	return request
}

func indexGroups(into map[string]*kmsg.OffsetFetchResponseGroup, response *kmsg.OffsetFetchResponse) {
	for i := range response.Groups {
		into[response.Groups[i].Group] = &response.Groups[i]
	}
}

// offsetsOf returns nil only with an error.
func offsetsOf(g *kmsg.OffsetFetchResponseGroup) (map[topicPartition]committed, error) {
	if err := kerr.ErrorForCode(g.ErrorCode); err != nil && err != kerr.GroupIDNotFound {
		return nil, err
	}
	offsets := map[topicPartition]committed{}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, err)
			}
			if p.Offset < 0 {
				continue
			}
			c := committed{offset: p.Offset, epoch: p.LeaderEpoch}
			if p.Metadata != nil {
				c.metadata = *p.Metadata
			}
			offsets[topicPartition{t.Topic, p.Partition}] = c
		}
	}
	return offsets, nil
}
