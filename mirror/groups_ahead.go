package mirror

import (
	"slices"

	"kaas/coord/offsetmark"
	"kaas/mirror/report"
)

// aheadPerTopic bounds the groups that a report names for one topic.
const aheadPerTopic = 3

// noteRefused notes the topics in which changes that were refused would have set the group back.
func (g *group) noteRefused(changes map[topicPartition]stored) {
	for key, c := range changes {
		if c.Action == offsetmark.Delete || c.offset < g.ours[key].offset {
			g.ahead = append(g.ahead, key.topic)
		}
	}
}

// reportAhead makes a promotion wait for the topics in which the group may skip records.
func (r *round) reportAhead(g *group) {
	if len(g.ahead) == 0 {
		return
	}
	slices.Sort(g.ahead)
	topics := slices.Compact(g.ahead)
	r.warn("%s", report.GroupAhead(g.name, topics))
	if r.result.GroupsAhead == nil {
		r.result.GroupsAhead = map[string][]string{}
	}
	for _, topic := range topics {
		if named := r.result.GroupsAhead[topic]; len(named) < aheadPerTopic {
			r.result.GroupsAhead[topic] = append(named, g.name)
		}
	}
}
