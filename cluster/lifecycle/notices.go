package lifecycle

import (
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/meta"
)

// Only the broker that runs DeleteTopics knows why a resource goes, and it may record that only
// after the API server has confirmed the whole request. The watch of another broker is often faster
// and makes the topic Trashed for a moment. So a move to the trash is logged only once it has lasted.

const (
	// noticeDelay counts from the last move, because one request may delete many resources.
	noticeDelay = 5 * time.Second
	// noticeDelayMax keeps a steady series of moves from holding back the earlier ones.
	noticeDelayMax = time.Minute
)

// notice is a move to the trash that this broker has made and not logged yet.
type notice struct {
	id       meta.UUID
	resource string
	version  int64 // of the Removal
	at       time.Time
}

// logDueNotices logs the moves that no DeleteTopics is likely to overtake.
func (m *Manager) logDueNotices() {
	if len(m.notices) == 0 {
		return
	}
	now := m.options.Clock()
	quiet := now.Sub(m.notices[len(m.notices)-1].at) >= noticeDelay
	m.logNotices(func(n notice) bool { return quiet || now.Sub(n.at) >= noticeDelayMax })
}

// logNotices also drops the notices of topics that have left the trash.
func (m *Manager) logNotices(due func(notice) bool) {
	state := m.log.Current()
	m.notices = slices.DeleteFunc(m.notices, func(n notice) bool {
		t := state.Topics[n.id]
		if !inTrash(t) || t.Removal.Version != n.version {
			return true
		}
		if !due(n) {
			return false
		}
		retentionMs := m.options.RetentionMs
		if t.Removal.Keep {
			retentionMs = -1
		}
		m.logger.Warn("a topic has moved to the trash; kaas trash restore brings it back",
			"topic", t.Name, "topicId", t.ID.String(), "resource", n.resource, "retentionMs", retentionMs)
		return true
	})
}

// deletion records a DeleteTopics. If it is so late that a broker may have logged a move to the
// trash, it logs a correction.
func (m *Manager) deletion(id meta.UUID, shards []int32, applies func(*assignment.Topic) bool) edit {
	var name string
	var late bool
	apply := func(c *assignment.Change, t *assignment.Topic) bool {
		name = t.Name
		late = inTrash(t) && m.age(t.Removal.At) >= noticeDelay
		return applies(t) && m.markDeleted(c, t, shards)
	}
	return edit{id: id, apply: apply, done: func() {
		if late {
			m.logger.Warn("a topic in the trash is deleted permanently",
				"topic", name, "topicId", id.String(), "reason", "DeleteTopics")
		}
	}}
}
