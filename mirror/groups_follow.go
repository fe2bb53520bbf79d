package mirror

import (
	"kaas/coord/offsetmark"
	"kaas/meta"
)

// follow notes the changes that the source's offsets call for.
//
// An offset is always raised. It is lowered only if no client here has chosen any of the group's
// offsets in that topic, or a group that has moved would be set back whenever it has no member.
func (s *syncer) follow(r *round, g *group) {
	ownTopics := map[string]bool{}
	for key, ours := range g.ours {
		if ours.Author == offsetmark.Client {
			ownTopics[key.topic] = true
		}
	}
	// The image is newer than the source's offsets, so none that changed after a promotion is copied.
	image := s.o.Images.Load()
	var setBack, undecided bool
	for key, theirs := range g.theirs {
		ours, exists := g.ours[key]
		topic := image.Topic(key.topic)
		if ours.Kept || promotedOrDeleted(topic) {
			continue
		}
		p := r.partitions[key]
		wanted := fitted(theirs, p.End, image.Leadership(topic, key.index))
		before, seen := s.offsets[g.name][key]
		switch {
		case !exists, wanted.offset > ours.offset:
		case wanted.offset < ours.offset && ours.offset <= theirs.offset:
			continue // a new copy has not reached it yet
		case ownTopics[key.topic]:
			setBack = setBack || ours.Author.Copied() && theirs.offset < ours.offset
			continue
		case ours.Author.Copied():
			if wanted == ours.committed {
				continue
			}
		// The author is not known, so the offset is the source's only if the source has or had it.
		case seen && theirs != before && ours.offset <= before.offset:
		case wanted == ours.committed && g.marks:
		case ours.offset > theirs.offset && g.mayBeOldCopy(ours):
			g.ahead = append(g.ahead, key.topic)
			continue
		default:
			undecided = undecided || ours.offset > theirs.offset
			continue
		}
		if g.hasMembers() && ours.Author.Copied() && ours.offset > theirs.offset {
			g.ahead = append(g.ahead, key.topic)
			continue
		}
		if g.hasMembers() {
			g.moved = g.moved || !exists || wanted.offset != ours.offset
			continue
		}
		g.change(key, offsetmark.Set, wanted, offsetmark.Mark{Author: g.copiedOver(key), SourceTopicID: p.SourceTopicID})
	}
	onlyCopied := g.onlyCopied()
	for _, key := range g.deletedAtSource(r) {
		if promotedOrDeleted(image.Topic(key.topic)) {
			continue
		}
		if onlyCopied {
			g.change(key, offsetmark.Delete, g.ours[key].committed, offsetmark.Mark{})
		} else {
			g.ahead = append(g.ahead, key.topic)
		}
	}
	if setBack {
		r.warn("group %q has committed here, so it is not set back as at the source; if it has not "+
			"moved here, delete it here to copy it again", g.name)
	}
	if undecided && !g.hasMembers() {
		r.warn("group %q is ahead of the source, and an earlier release has not recorded who committed "+
			"that; if the group has not moved here, delete it here to copy it again", g.name)
	}
}

// copiedOver is the author of a copied offset that replaces the present one.
func (g *group) copiedOver(key topicPartition) offsetmark.Author {
	ours, exists := g.ours[key]
	if !exists || ours.Author == offsetmark.Source || g.mayBeOldCopy(ours) {
		return offsetmark.Source
	}
	return offsetmark.SourceAfterClient
}

// mayBeOldCopy reports whether an offset has no author, and no member here can have committed it.
// An earlier release has copied it, or a client that assigns its partitions itself has committed it.
func (g *group) mayBeOldCopy(ours stored) bool {
	return ours.Author == offsetmark.Unknown && !g.hadMembers && !g.hasMembers()
}

// onlyCopied reports whether the group has no member here, and has never committed here.
func (g *group) onlyCopied() bool {
	for _, ours := range g.ours {
		if ours.Author != offsetmark.Source {
			return false
		}
	}
	return !g.hasMembers()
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
