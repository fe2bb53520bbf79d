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

	"kaas/broker/lag/lagrule"
	"kaas/console/records"
)

// clientDetailsTimeout is how long a list waits for the sizes of its topics or the lag of its groups.
const clientDetailsTimeout = 10 * time.Second

type groupSummary struct {
	Name        string `json:"name"`
	Type        string `json:"type"`
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator"`
}

type groupDescription struct {
	groupSummary
	Lag        int64            `json:"lag"`
	Members    []groupMember    `json:"members"`
	Partitions []groupPartition `json:"partitions"`
}

type groupMember struct {
	ID         string             `json:"id"`
	InstanceID *string            `json:"instanceId"`
	ClientID   string             `json:"clientId"`
	Host       string             `json:"host"`
	Assignment map[string][]int32 `json:"assignment"`
}

type groupPartition struct {
	Topic      string   `json:"topic"`
	Partition  int32    `json:"partition"`
	Offset     *int64   `json:"offset"`
	EndOffset  *int64   `json:"endOffset"`
	Lag        *int64   `json:"lag"`
	Member     *string  `json:"member"`
	LagSeconds *float64 `json:"lagSeconds,omitempty"`
}

// position is the group's offset, or lagrule.NoOffset.
func (p *groupPartition) position() int64 { return *cmp.Or(p.Offset, new(int64(lagrule.NoOffset))) }

// GroupNames returns the names of all groups.
func (s *Session) GroupNames(ctx context.Context) ([]string, error) {
	groups, err := s.admin.ListGroups(ctx)
	return groups.Groups(), err
}

// ListGroups prints the groups of the brokers that answer, and fails if one does not.
func (s *Session) ListGroups(ctx context.Context) error {
	groups, err := s.admin.ListGroups(ctx)
	if err != nil && len(groups) == 0 {
		return err
	}
	list, rows := []listedGroup{}, table{heading: "GROUP TYPE STATE COORDINATOR LAG"}
	for _, g := range groups.Sorted() {
		list = append(list, listedGroup{groupSummary: groupSummary{g.Group, strings.ToLower(cmp.Or(g.GroupType, "classic")), g.State, g.Coordinator}})
	}
	ctx, cancel := context.WithTimeout(ctx, clientDetailsTimeout)
	defer cancel()
	if err := s.addLags(ctx, list); err != nil {
		s.notice("the lag of some groups is not known: %v", err)
	}
	for _, g := range list {
		rows.add(g.Name, g.Type, g.State, g.Coordinator, g.Lag)
	}
	return errors.Join(err, s.print(list, rows))
}

// committed returns a group's offsets by topic.
func (s *Session) committed(ctx context.Context, group string) (map[string]offsets, error) {
	return records.RetryCoordinator(ctx, s.Timeout, func() (map[string]offsets, error) {
		fetched, err := s.admin.FetchOffsets(ctx, group)
		return committedIn(group, fetched, err)
	})
}

func committedIn(group string, fetched kadm.OffsetResponses, err error) (map[string]offsets, error) {
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	byTopic := map[string]offsets{}
	for _, o := range fetched.Sorted() {
		if err = cmp.Or(err, o.Err); o.Err != nil || o.At < 0 {
			continue
		}
		if byTopic[o.Topic] == nil {
			byTopic[o.Topic] = offsets{}
		}
		byTopic[o.Topic][o.Partition] = o.At
	}
	return byTopic, failure("offsets of group", group, err, "")
}

// addLag lists the partitions of the topics that the group reads. soon is the context for prefetching.
func (s *Session) addLag(
	ctx, soon context.Context, g *groupDescription, knownOffsets prefetched[map[string]offsets], known prefetchedBounds,
) error {
	var failed failures
	var shareLag map[string]offsets
	committed, err := knownOffsets.or(g.Name, func() (at map[string]offsets, err error) {
		at, shareLag, err = s.positions(ctx, g.groupSummary)
		return at, err
	})
	failed.add(err)
	owners := map[string]map[int32]*string{}
	note := func(topic string, partition int32, member *string) {
		if owners[topic] == nil {
			owners[topic] = map[int32]*string{}
		}
		owners[topic][partition] = member
	}
	for topic, partitions := range committed {
		for partition := range partitions {
			note(topic, partition, nil)
		}
	}
	for _, m := range g.Members {
		owner := &m.ID
		if g.Type == shareType { // several members read a partition
			owner = nil
		}
		for topic, partitions := range m.Assignment {
			for _, partition := range partitions {
				note(topic, partition, owner)
			}
		}
	}
	topics := slices.Sorted(maps.Keys(owners))
	if _, older := knownOffsets[g.Name]; !older { // ends that are older than the offsets would hide lag
		known = s.prefetchBounds(soon, topics)
	}
	for _, topic := range topics {
		found, err := known.ends.or(topic, func() (places, error) { return s.listPlaces(ctx, s.admin.ListEndOffsets, topic) })
		if !errors.Is(err, kerr.UnknownTopicOrPartition) { // offsets may outlive their topic for a moment
			failed.add(err)
		}
		ends := found.ofOneTopic()
		gaps, err := s.gapsOf(ctx, found)
		failed.add(err)
		var starts places
		read := topicsRead(map[string]offsets{topic: committed[topic]}, nil)
		for _, partition := range read.Uncommitted(g.Type, func(string) int { return ends.partitions() }) {
			note(topic, partition, owners[topic][partition])
			if starts == nil {
				starts, err = known.starts.or(topic, func() (places, error) { return s.listPlaces(ctx, s.admin.ListStartOffsets, topic) })
				failed.add(err)
			}
		}
		for _, partition := range slices.Sorted(maps.Keys(owners[topic])) {
			p := groupPartition{topic, partition, committed[topic].at(partition), ends.at(partition), nil, owners[topic][partition], nil}
			at := topicPartition{topic, partition}
			if start, listed := starts[at]; p.EndOffset != nil && (p.Offset != nil || listed) {
				p.Lag = new(lagAt(p.position(), start, *p.EndOffset, gaps[at], shareLag[topic].at(partition)))
				g.Lag += *p.Lag
			}
			g.Partitions = append(g.Partitions, p)
		}
	}
	return failed.err()
}

// DescribeGroups prints members, committed offsets and lag. The lag in seconds needs a fetch for each
// partition that is behind, so it is optional.
func (s *Session) DescribeGroups(ctx context.Context, names []string, timeLag bool) error {
	var failed failures
	list := []groupDescription{}
	groups, members := table{heading: "GROUP TYPE STATE COORDINATOR MEMBERS LAG"}, table{heading: "GROUP MEMBER CLIENT HOST PARTITIONS"}
	partitions := table{heading: "GROUP TOPIC PARTITION OFFSET END LAG MEMBER"}
	if timeLag {
		partitions.heading += " LAG-SECONDS"
	}
	soon, cancel := s.prefetchContext(ctx)
	defer cancel()
	known := prefetch(soon, names, s.askGroups)
	offsets, bounds := s.prefetchLags(soon, known)
	for _, name := range names {
		g, err := known.or(name, func() (groupDescription, error) { return s.group(ctx, name) })
		if failed.add(err) {
			continue
		}
		failed.add(s.addLag(ctx, soon, &g, offsets, bounds))
		if timeLag {
			failed.add(s.addTimeLag(ctx, &g))
		}
		g.Members, g.Partitions = orEmpty(g.Members), orEmpty(g.Partitions)
		list = append(list, g)
		groups.add(name, g.Type, g.State, g.Coordinator, len(g.Members), g.Lag)
		for _, p := range g.Partitions {
			row := []any{name, p.Topic, p.Partition, p.Offset, p.EndOffset, p.Lag, p.Member}
			if timeLag && p.LagSeconds != nil {
				row = append(row, int64(*p.LagSeconds))
			} else if timeLag {
				row = append(row, nil)
			}
			partitions.add(row...)
		}
		for _, m := range g.Members {
			members.add(name, m.ID, m.ClientID, m.Host, len(slices.Concat(slices.Collect(maps.Values(m.Assignment))...)))
		}
	}
	if len(list) > 0 || s.JSON {
		failed.add(s.print(list, groups, partitions, members))
	}
	return failed.err()
}

// DeleteGroups deletes groups without members, with their offsets.
func (s *Session) DeleteGroups(ctx context.Context, names []string) error {
	responses, pending := kadm.DeleteGroupResponses{}, slices.Clone(distinct(names))
	_, err := records.RetryCoordinator(ctx, s.Timeout, func() (struct{}, error) {
		deleted, err := s.admin.DeleteGroups(ctx, pending...)
		maps.Copy(responses, deleted)
		// A second deletion would report GROUP_ID_NOT_FOUND.
		pending = slices.DeleteFunc(pending, func(name string) bool {
			r, found := deleted[name]
			return found && !records.IsCoordinatorError(r.Err)
		})
		for _, name := range pending {
			err = cmp.Or(err, deleted[name].Err)
		}
		return struct{}{}, err
	})
	return s.changeEach("group", names, func(name string) (string, error) {
		r, found := responses[name]
		if !found {
			r.Err = cmp.Or(err, answered(false))
		}
		return "deleted", failure("group", name, r.Err, r.ErrMessage)
	})
}

func errActive(g groupDescription) error {
	return fmt.Errorf("group %s is %s and has members (%d); %s", g.Name, g.State, len(g.Members), stopConsumers)
}
