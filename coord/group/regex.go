package group

import (
	"slices"

	"kaas/coord"
	"kaas/meta"
)

// continueSearch takes the next step of the group's searches.
func (m *Machine) continueSearch(t *coord.Turn, c *consumerGroup) {
	if !c.installed() || len(c.seen.searches) == 0 {
		return
	}
	s := c.seen.searches[0]
	if s.Step() {
		c.seen.searches[0] = nil // it holds an image and the compiled expression
		c.seen.searches = c.seen.searches[1:]
		used := slices.ContainsFunc(c.ordered(), func(mem *consumerMember) bool { return mem.regex() == s.Regex })
		if known := c.regexes[s.Regex]; used && (known == nil || !slices.Equal(known.topics, s.Topics)) {
			if m.admitRegex(c, s.Regex, s.Topics) && m.emit(t, c.id, consumerRegexRecord(c.id, s.Regex, s.Topics, t.WallMs, t.WallMs)) == nil {
				c.seen.image = nil // the next heartbeat looks at the hash
			}
		}
	}
	if len(c.seen.searches) > 0 {
		t.Schedule(&c.seen.search, t.NowMs)
	}
}

// admitRegex reports whether there is memory for the topics. If not, a later heartbeat searches again.
func (m *Machine) admitRegex(c *consumerGroup, regex string, topics []string) bool {
	growthBytes := regexBytes(regex, topics) - c.regexes[regex].bytes(regex)
	if m.admitBytes(c.id, coord.NewMember, growthBytes) != nil {
		c.seen.refused = true
		return false
	}
	return true
}

// find returns the topics that match. If that takes more than the steps left in this turn, it
// returns false, and the search continues in later turns.
func (m *Machine) find(t *coord.Turn, c *consumerGroup, regex string, image *meta.Image, allowed TopicFilter, stepsLeft *int) (topics []string, ok bool) {
	if slices.ContainsFunc(c.seen.searches, func(s *topicSearch) bool { return s.Regex == regex && s.Image == image }) {
		return nil, false
	}
	s := newTopicSearch(regex, image, allowed)
	if s.StepWithin(stepsLeft) {
		return s.Topics, true
	}
	c.seen.searches = append(slices.DeleteFunc(c.seen.searches, func(old *topicSearch) bool { return old.Regex == regex }), s)
	if c.seen.search.Fire == nil {
		c.seen.search.Fire = func(t *coord.Turn) { m.continueSearch(t, c) }
	}
	t.Schedule(&c.seen.search, t.NowMs)
	return nil, false
}
