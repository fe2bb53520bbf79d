package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/base/parallel"
	"kaas/internal/mirror/report"
	"kaas/logstore/checkpoint"
	"kaas/meta"
	"kaas/meta/config"
)

// committed is a group's offset in one partition.
type committed struct {
	offset   int64
	epoch    int32
	metadata string
}

// group is one of the source's groups in one round.
type group struct {
	name string
	kind string // its type at the source, which is "" before Kafka 3.8
	// theirs are its offsets at the source, in partitions that follow. ours are those here.
	theirs, ours map[topicPartition]committed
	coordinator  int32
	err          error
}

// copyGroups returns an error unless every group's offsets are copied, or the group has moved.
func (s *syncer) copyGroups(ctx context.Context, r *round) error {
	if s.o.Config.MirrorGroups == "" {
		return nil
	}
	if !r.anyFollows() {
		return r.reportErr
	}
	// A broker that fails to list its groups does not hold up those of the others.
	all, listErr := s.listSourceGroups(ctx)
	s.fetchSourceOffsets(ctx, all)
	var groups []*group
	for _, g := range all {
		s.keepFollowing(r, g)
		if len(g.theirs) > 0 {
			groups = append(groups, g)
		}
	}
	r.result.Groups = len(groups)

	here, err := s.findOwnGroups(ctx, groups)
	if err != nil {
		return err
	}
	moved := make([]bool, len(groups))
	committing := parallel.NewGroup(workers)
	for i, g := range groups {
		committing.Go(func() {
			var err error
			moved[i], err = s.copyGroup(ctx, r, g, here[g.name])
			g.err = cmp.Or(err, g.err)
		})
	}
	committing.Wait()
	for i, g := range groups {
		if moved[i] {
			r.warn("group %q has members here, so its newer offsets at the source are not copied; "+
				"stop its consumers there", g.name)
		}
	}
	s.remember(all, listErr == nil)
	return cmp.Or(listErr, r.reportErr, firstFailure(all))
}

func (r *round) anyFollows() bool {
	for _, p := range r.partitions {
		if p.State == report.Following || p.State == report.Waiting {
			return true
		}
	}
	return false
}

// remember keeps what a failed group had before, so that a fall of its offsets is acted on later.
func (s *syncer) remember(groups []*group, complete bool) {
	next := map[string]map[topicPartition]committed{}
	if !complete {
		maps.Copy(next, s.offsets)
	}
	for _, g := range groups {
		next[g.name] = g.theirs
		if g.err != nil {
			next[g.name] = s.offsets[g.name]
		}
	}
	s.offsets = next
}

func firstFailure(groups []*group) error {
	failed := slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return g.err == nil })
	switch len(failed) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("group %q: %w", failed[0].name, failed[0].err)
	}
	return fmt.Errorf("group %q and %d more: %w", failed[0].name, len(failed)-1, failed[0].err)
}

// keepFollowing drops the offsets that mean nothing here, or no longer. It also drops those of a
// partition that waits, because the source may have been set back meanwhile, and notes that.
func (s *syncer) keepFollowing(r *round, g *group) {
	image := s.o.Images.Load()
	maps.DeleteFunc(g.theirs, func(key topicPartition, _ committed) bool {
		p, t := r.partitions[key], image.Topic(key.topic)
		if p != nil && p.State == report.Following {
			return p.SourceTopicID != checkpoint.UUIDString(r.source.partitions[key].topicID)
		}
		unreported := p == nil && t != nil && t.Config[config.MirrorStateKey] == config.MirrorFollowing
		if unreported || p != nil && p.State == report.Waiting {
			g.err = fmt.Errorf("%s-%d is not following the source at the moment", key.topic, key.index)
		}
		return true
	})
}

// copyGroup commits what has changed. moved says that members here kept it from that. listed is
// the group here, or nil.
func (s *syncer) copyGroup(ctx context.Context, r *round, g *group, listed *kmsg.ListGroupsResponseGroup) (moved bool, err error) {
	if g.ours == nil {
		return false, nil // its error is noted
	}
	changes := s.changes(r, g)
	if listed != nil && !strings.EqualFold(listed.GroupState, "Empty") {
		return len(changes) > 0, nil
	}
	coordinator := s.o.Cluster.broker(g.coordinator)
	err = commit(ctx, coordinator, g.name, changes)
	if errors.Is(err, kerr.UnknownMemberID) { // a member has joined meanwhile
		return true, nil
	}
	// This comes second, because the group has a member for a while if it is interrupted.
	if err == nil && isConsumerType(g.kind) && (listed == nil || !isConsumerType(listed.GroupType)) {
		err = createConsumerGroup(ctx, coordinator, g.name)
	}
	return false, err
}

func isConsumerType(kind string) bool { return strings.EqualFold(kind, "consumer") }

// changes returns the offsets to commit here.
//
// An offset is lowered only when it is seen to fall at the source, and has not got ahead of the
// source here. Otherwise a group that has moved would be set back whenever it has no member.
func (s *syncer) changes(r *round, g *group) map[topicPartition]committed {
	image, changes := s.o.Images.Load(), map[topicPartition]committed{}
	for key, theirs := range g.theirs {
		wanted := fitted(theirs, r.partitions[key].End, image.Leadership(image.Topic(key.topic), key.index))
		ours, exists := g.ours[key]
		before, seen := s.offsets[g.name][key]
		fell := seen && theirs.offset < before.offset && ours.offset <= before.offset
		amended := seen && theirs != before && wanted.offset == ours.offset
		if !exists || wanted.offset > ours.offset || fell || amended {
			changes[key] = wanted
		}
	}
	return changes
}

// fitted keeps an offset within the copy, where a consumer would otherwise be reset after the
// promotion. An epoch that does not go with the offset, or that this cluster has not reached, would
// keep the consumer from reading.
func fitted(c committed, end int64, leader meta.Leadership) committed {
	if c.offset > end {
		c.offset, c.epoch = end, -1
	}
	if c.epoch > leader.Epoch {
		c.epoch = -1
	}
	return c
}
