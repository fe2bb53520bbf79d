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

	"kaas/internal/budget"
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
			case strings.EqualFold(g.GroupType, "share"), s.groups.excludes(g.Group):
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

func (s *syncer) fetchSourceOffsets(ctx context.Context, r *round, groups []*group) {
	for some := range slices.Chunk(groups, groupsPerRequest) {
		found := map[string]*kmsg.OffsetFetchResponseGroup{}
		failures := map[string]error{}
		for _, shard := range s.source.client.RequestSharded(ctx, offsetFetch(some)) {
			if shard.Err == nil {
				indexGroups(found, shard.Resp.(*kmsg.OffsetFetchResponse))
			} else if request, ok := shard.Req.(*kmsg.OffsetFetchRequest); ok {
				failures[request.Group] = shard.Err
				for _, g := range request.Groups {
					failures[g.Group] = shard.Err
				}
			}
		}
		for _, g := range some {
			err := cmp.Or(failures[g.name], errors.New("its response lacks the group"))
			if fetched := found[g.name]; fetched != nil {
				err = g.readSourceOffsets(fetched)
			}
			if err == nil && !s.admitOffsets(r, g) {
				g.theirs = nil
				g.err = errTooManyOffsets
				continue
			}
			if g.unlisted && errors.Is(err, kerr.GroupAuthorizationFailed) {
				r.warn("group %q keeps the offsets that were copied last: %v", g.name, explainGroupError(err))
				continue
			}
			g.err = cmp.Or(explainGroupError(err), g.err)
		}
	}
}

// What a round keeps in memory for a group and an offset of the source. The offset of a mirrored
// partition is also kept as it is here, as a change, and from the round before.
const (
	groupHeapBytes       = 700
	offsetHeapBytes      = 110
	mirroredOffsetCopies = 4
)

var errTooManyOffsets = errors.New("the source's groups have more offsets than this broker has " +
	"memory for; raise its memory limit, or select fewer groups with mirror.groups")

// admitOffsets counts a group's offsets at the source. A round compares all groups at once, so
// together they are one item that may exceed the share.
func (s *syncer) admitOffsets(r *round, g *group) bool {
	sizeBytes := int64(groupHeapBytes + len(g.name))
	for key, c := range g.theirs {
		copies := 1
		if r.partitions[key] != nil {
			copies = mirroredOffsetCopies
		}
		sizeBytes += int64(copies * (offsetHeapBytes + len(c.metadata)))
	}
	if r.held.Bytes()+sizeBytes > budget.LargestItemBytes(&s.o.Memory) {
		s.o.Memory.Mirroring.CountRefusal()
		return false
	}
	r.held.Add(sizeBytes)
	return true
}

func (g *group) readSourceOffsets(fetched *kmsg.OffsetFetchResponseGroup) error {
	theirs := map[topicPartition]committed{}
	err := eachOffset(fetched, func(key topicPartition, c committed, _ *kmsg.Tags) {
		if c.offset >= 0 {
			theirs[key] = c
		}
	})
	if err == nil {
		g.theirs = theirs
	}
	return err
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

func eachOffset(g *kmsg.OffsetFetchResponseGroup, visit func(topicPartition, committed, *kmsg.Tags)) error {
	if err := kerr.ErrorForCode(g.ErrorCode); err != nil && err != kerr.GroupIDNotFound {
		return err
	}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, err)
			}
			c := committed{offset: p.Offset, epoch: p.LeaderEpoch}
			if p.Metadata != nil {
				c.metadata = *p.Metadata
			}
			visit(topicPartition{t.Topic, p.Partition}, c, &p.UnknownTags)
		}
	}
	return nil
}
