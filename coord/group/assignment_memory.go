package group

import (
	"fmt"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/meta"
)

// plannedTopicBytes is what an assignor and its input take for one topic of one subscription.
const plannedTopicBytes = 28

// assignorMembers returns the input of an assignor. A pattern's topics count once in the group, so
// members with the same subscription share their list. Each combination with other names needs a
// further list. Those take extraBytes, and ok is false if they do not fit.
func (m *Machine) assignorMembers(c *consumerGroup, image *meta.Image) (members []assignor.Member, extraBytes int64, ok bool) {
	type subscription struct{ regex, names string }
	lists := map[subscription][]assignor.TopicID{}
	seen := map[string]bool{}
	members = make([]assignor.Member, 0, len(c.members))
	for _, mem := range c.ordered() {
		var key subscription
		if regex := mem.regex(); regex != "" {
			key = subscription{regex, fmt.Sprintf("%q", mem.said.Topics)}
		}
		topics, known := lists[key]
		if !known {
			topics = c.topicsOf(mem, image)
		}
		if !known && key.regex != "" {
			if seen[key.regex] {
				extraBytes += plannedTopicBytes * int64(len(topics))
				if m.admitBytes(c.id, coord.Progress, extraBytes) != nil {
					return nil, 0, false
				}
			}
			lists[key] = topics
			seen[key.regex] = true
		}
		members = append(members, assignor.Member{
			ID: mem.id, InstanceID: mem.instanceID(), Topics: topics, Current: c.targets[mem.id],
		})
	}
	return members, extraBytes, true
}

// offloadCounted is Turn.Offload for work that takes admitted bytes. If done never runs, the end of
// the machine gives them back.
func (m *Machine) offloadCounted(t *coord.Turn, bytes int64, work func(), done func(*coord.Turn)) {
	m.usage.memory.Add(bytes, bytes)
	t.Offload(work, func(t *coord.Turn) {
		m.usage.memory.Add(-bytes, -bytes)
		done(t)
	})
}
