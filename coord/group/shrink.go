package group

import "kaas/coord"

// Maps keep the room of deleted entries, which no estimate counts. recount therefore has a group's
// maps copied when the group has halved or its last member has gone.

func (o *offsets) shrink() {
	o.topics = coord.Shrunk(o.topics)
	o.pending = coord.Shrunk(o.pending)
}

func (g *classicGroup) shrink() {
	g.members = coord.Shrunk(g.members)
	g.static = coord.Shrunk(g.static)
	g.pending = coord.Shrunk(g.pending)
	g.votes = coord.Shrunk(g.votes)
}

func (c *consumerGroup) shrink() {
	c.members = coord.Shrunk(c.members)
	c.static = coord.Shrunk(c.static)
	c.names = coord.Shrunk(c.names)
	c.targets = coord.Shrunk(c.targets)
	c.owners = coord.Shrunk(c.owners)
	c.regexes = coord.Shrunk(c.regexes)
	if !c.occupied() {
		c.seen.matched = nil // an idle group must not keep an old image in memory
	}
}

func (s *shareGroup) shrink() {
	s.members = coord.Shrunk(s.members)
	s.names = coord.Shrunk(s.names)
	s.targets = coord.Shrunk(s.targets)
	if !s.occupied() {
		s.seen = nil // an idle group must not keep an old image in memory
	}
}

func (s *streamsGroup) shrink() {
	s.members = coord.Shrunk(s.members)
	s.static = coord.Shrunk(s.static)
	s.targets = coord.Shrunk(s.targets)
	s.holders = coord.Shrunk(s.holders)
}
