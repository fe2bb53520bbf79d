package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/offsetmark"
	"kaas/logstore/checkpoint"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// committed is a group's offset in one partition.
type committed struct {
	offset   int64
	epoch    int32
	metadata string
}

// stored is an offset in this cluster, or a change of one.
type stored struct {
	committed
	offsetmark.Field
}

// group is a group of either cluster in one round.
type group struct {
	name string
	err  error

	kind     string // its type at the source, which is "" before Kafka 3.8
	unlisted bool   // the source has not listed it
	damaged  bool   // the source has lost records of its coordinator
	// theirs are its offsets at the source, in partitions that follow. Nil: they are not known.
	theirs map[topicPartition]committed

	coordinator int32
	here        *kmsg.ListGroupsResponseGroup // nil: this cluster does not have it
	ours        map[topicPartition]stored     // nil: they are not known
	marks       bool                          // its coordinator's release stores marks
	hadMembers  bool

	changes map[topicPartition]stored
	moved   bool // its members here keep the source's offsets from being copied
	// ahead has the topics in which it may skip records, because it cannot follow the source back.
	ahead []string
}

func (g *group) hasMembers() bool {
	return g.here != nil && !strings.EqualFold(g.here.GroupState, "Empty")
}

// change notes what is to be committed.
func (g *group) change(key topicPartition, action offsetmark.Action, c committed, mark offsetmark.Mark) {
	if g.changes == nil {
		g.changes = map[topicPartition]stored{}
	}
	g.changes[key] = stored{c, offsetmark.Field{Mark: mark, Action: action, Revision: g.ours[key].Revision}}
}

// copyGroups returns an error unless every group's offsets are copied, or the group has moved.
func (s *syncer) copyGroups(ctx context.Context, r *round) error {
	copies := s.o.Config.MirrorGroups != ""
	if len(r.partitions) == 0 && !copies {
		return nil
	}
	if len(r.partitions) == 0 {
		return r.reportErr
	}
	// A broker that fails to list its groups does not hold up those of the others.
	groups, ownErr := s.listOwnGroups(ctx)
	s.settleKeptOffsets(ctx, r, groups)
	var sourceErr error
	if copies && r.anyFollows() {
		groups, sourceErr = s.followSource(ctx, r, groups)
	}
	s.describeOffsets(ctx, r, groups)
	s.commitChanges(ctx, groups)
	for _, g := range groups {
		r.reportAhead(g)
		if g.moved {
			r.warn("group %q has members here, so its newer offsets at the source are not copied; "+
				"stop its consumers there", g.name)
		}
	}
	s.remember(groups, sourceErr == nil)
	return cmp.Or(sourceErr, r.reportErr, ownErr, firstFailure(groups))
}

// followSource adds the source's groups to this cluster's, and notes the changes that they need.
func (s *syncer) followSource(ctx context.Context, r *round, groups []*group) ([]*group, error) {
	asked, listErr := s.listSourceGroups(ctx)
	onlyHere := map[string]*group{}
	for _, g := range groups {
		onlyHere[g.name] = g
	}
	for i, g := range asked {
		if own := onlyHere[g.name]; own != nil {
			own.kind, asked[i] = g.kind, own
			delete(onlyHere, g.name)
		} else {
			groups = append(groups, g)
		}
	}
	// A list also lacks what the login may not see, so only the group's coordinator can tell
	// that it was deleted.
	for _, g := range onlyHere {
		if s.groups.MatchString(g.name) && len(g.unclaimed(r)) > 0 {
			g.unlisted = true
			asked = append(asked, g)
		}
	}
	s.fetchSourceOffsets(ctx, r, asked)
	if err := s.confirmDeletions(ctx, r, asked); err != nil {
		return groups, err
	}
	var added []*group
	for _, g := range asked {
		s.keepFollowing(r, g)
		if len(g.theirs) == 0 {
			continue
		}
		r.result.Groups++
		if g.here == nil {
			added = append(added, g)
		}
	}
	findErr := s.findOwnGroups(ctx, added)
	for _, g := range asked {
		if g.theirs != nil && g.ours != nil {
			s.follow(r, g)
		}
	}
	return groups, cmp.Or(listErr, findErr)
}

// sameTopic reports whether a partition here is a copy of the one that the source has now.
func (r *round) sameTopic(key topicPartition) bool {
	theirs, exists := r.source.partitions[key]
	p := r.partitions[key]
	return exists && p != nil && p.SourceTopicID == checkpoint.UUIDString(theirs.topicID)
}

func (r *round) follows(key topicPartition) bool {
	return r.sameTopic(key) && r.partitions[key].State == report.Following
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
		if g.err != nil || !complete {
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
			return !r.sameTopic(key)
		}
		unreported := p == nil && t != nil && t.Config[config.MirrorStateKey] == config.MirrorFollowing
		if unreported || p != nil && p.State == report.Waiting {
			g.err = fmt.Errorf("%s-%d is not following the source at the moment", key.topic, key.index)
		}
		return true
	})
}
