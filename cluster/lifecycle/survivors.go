package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/meta"
)

// A watch reports a resource whose label has changed as deleted, and a broker that lags may remove a
// topic without knowing why. So a topic expires only after the API server has told the controller that
// its resource is deleted. One whose resource has merely left the cluster's view is kept.

// inquiriesPerPass keeps the deletion of thousands of resources from flooding the API server.
const inquiriesPerPass = 100

// inquiry is what the controller has learnt about the resource of one removal.
type inquiry struct {
	version int64 // of the Removal
	deleted bool
	// retryAt is set after an error.
	retryAt time.Time
}

// inquiries are by topic id.
type inquiries map[meta.UUID]inquiry

func (q inquiries) of(t *assignment.Topic) inquiry {
	if last := q[t.ID]; t.Removal != nil && last.version == t.Removal.Version {
		return last
	}
	return inquiry{}
}

// keepSurvivors asks for the resources of the topics that would expire.
func (m *Manager) keepSurvivors(ctx context.Context, state *assignment.State, entries []*assignment.Topic) (edits []edit, err error) {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	known, now, asked := m.upkeep.inquiries, m.options.Clock(), 0
	maps.DeleteFunc(known, func(id meta.UUID, _ inquiry) bool { return !inTrash(state.Topics[id]) })
	for _, t := range entries {
		if last := known.of(t); !inTrash(t) || t.Removal.Keep || last.deleted || now.Before(last.retryAt) {
			continue
		}
		if asked++; asked > inquiriesPerPass || ctx.Err() != nil {
			break
		}
		survives, askErr := m.survives(ctx, state, t)
		switch {
		case askErr != nil:
			known[t.ID] = inquiry{version: t.Removal.Version, retryAt: now.Add(idleVolumePoll)}
			err = errors.Join(err, fmt.Errorf("topic %s does not expire until its deletion is confirmed: %w", t.Name, askErr))
		case survives:
			edits = append(edits, m.keep(t))
		default:
			known[t.ID] = inquiry{version: t.Removal.Version, deleted: true}
		}
	}
	return edits, err
}

// survives is false for a resource that kaas trash restore --replace has given to another topic.
func (m *Manager) survives(ctx context.Context, state *assignment.State, t *assignment.Topic) (bool, error) {
	object, err := m.cache.Survivor(ctx, entryOf(t).Topic)
	resource, exists := object.(*meta.KafkaTopic)
	if err != nil || !exists {
		return false, err
	}
	id := resource.Status.TopicID
	return id == t.ID || state.Topics[id] == nil, nil
}

func (m *Manager) keep(seen *assignment.Topic) edit {
	e := editRemoval(seen, func(_ *assignment.Change, t *assignment.Topic) bool {
		t.Removal.Keep = true
		return true
	})
	e.done = func() {
		m.logger.Warn("the resource of a topic in the trash has left the cluster without being deleted; "+
			"the topic stays there until the resource is back, or until kaas trash purge",
			"topic", seen.Name, "topicId", seen.ID.String())
	}
	return e
}

// KeptTopics returns, by the UID of their resources, the manifests of the topics in the trash that do
// not expire. Of several for one resource it has the last.
func (m *Manager) KeptTopics() map[string]*meta.KafkaTopic {
	kept, versions := map[string]*meta.KafkaTopic{}, map[string]int64{}
	for _, t := range m.index.Removed(m.log.Current()) {
		if !inTrash(t) || !t.Removal.Keep {
			continue
		}
		manifest := entryOf(t).Topic
		if uid := manifest.Metadata.UID; uid != "" && t.Removal.Version >= versions[uid] {
			kept[uid], versions[uid] = manifest, t.Removal.Version
		}
	}
	return kept
}
