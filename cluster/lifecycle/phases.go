package lifecycle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/kube/cache"
	"kaas/meta"
)

const (
	// removalShardWait is how long the reuse of a topic's name, or its restore, waits for group
	// coordinators that do not answer. It is longer than a failover.
	removalShardWait = 30 * time.Second
	// removalTombstoneAge is how long the assignment log keeps the id of a deleted topic, so that a
	// broker whose watch lags does not add it again.
	removalTombstoneAge = 10 * time.Minute
)

// The cache of this broker may lag behind those of the others by any amount. So a topic is removed
// only if this cache has seen its resource go, and wherever the log may be the newer of the two, the
// API server is asked first. The change then applies only if the log has not moved on since.

func (m *Manager) changePhases(ctx context.Context, state *assignment.State) urgency {
	topics := m.index.Removed(state)
	m.ages.observe(topics, m.readClocks())
	if len(topics) > 0 || m.hadRemovals {
		m.cache.VolumeChanged()
	}
	pending := m.failed(ctx, "the removal of topics cannot be recorded", m.removeDeparted(ctx, state))
	m.logDueNotices()
	m.failed(ctx, "the loss of topics' resources cannot be recorded", m.markLost(ctx, m.log.Current()))
	m.failed(ctx, "topics cannot be restored", errors.Join(m.beginRestores(ctx, topics), m.finishRestores(ctx, state, topics)))
	m.failed(ctx, "requests of kaas trash cannot be answered", m.answerRequests(ctx, state))
	m.hadRemovals = len(topics) > 0
	if pending || len(topics) > 0 {
		return poll
	}
	return idle
}

// removeDeparted makes topics Trashed or Deleted whose resources this broker has seen go.
func (m *Manager) removeDeparted(ctx context.Context, state *assignment.State) (err error) {
	departures := m.cache.Departures()
	if len(departures) == 0 {
		return nil
	}
	var edits []edit
	shards, now := shardsOf(state), m.options.Clock()
	for _, d := range departures {
		seen := state.Topics[d.Topic.Status.TopicID]
		switch {
		case seen == nil || seen.Phase == assignment.Deleted:
		case d.Deleted && now.Sub(d.At) < removalTombstoneAge && isResourceOf(d.Topic, seen):
			edits = append(edits, m.deletion(seen.ID, shards, func(t *assignment.Topic) bool {
				return isResourceOf(d.Topic, t)
			}))
		case seen.Phase != assignment.Active:
		case seen.Restored == nil && now.Sub(d.At) < limits.ResourceCacheDepartureAge:
			edits = append(edits, m.moveToTrash(seen, d, shards))
		case err == nil || errors.Is(err, errNotYet): // after a failure the API server is not asked for each topic
			if goneErr := m.confirmGone(ctx, seen, d); goneErr != nil {
				err = goneErr
			} else {
				edits = append(edits, m.moveToTrash(seen, d, shards))
			}
		}
	}
	if commitErr := m.commit(ctx, edits); commitErr != nil {
		return commitErr
	}
	return err
}

// isResourceOf is false if the topic has become Active again for another resource.
func isResourceOf(resource *meta.KafkaTopic, t *assignment.Topic) bool {
	return t.Restored == nil || t.Restored.UID == resource.Metadata.UID
}

// confirmGone returns errNotYet if the topic has a resource that this broker's cache has not seen.
func (m *Manager) confirmGone(ctx context.Context, t *assignment.Topic, d cache.Departure) error {
	names := []string{d.Topic.Metadata.Name}
	if t.Restored != nil && t.Restored.Name != names[0] {
		names = append(names, t.Restored.Name)
	}
	for _, name := range names {
		if resource, err := m.liveResource(ctx, name, t); err != nil {
			return err
		} else if resource != nil {
			return errNotYet
		}
	}
	return nil
}

// liveResource asks the API server for a resource, and returns it if it stands for the topic.
func (m *Manager) liveResource(ctx context.Context, name string, t *assignment.Topic) (*meta.KafkaTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	object, err := m.cache.Live().Get(ctx, meta.KindTopic, name)
	if err != nil && !errors.Is(err, meta.ErrNotFound) {
		return nil, fmt.Errorf("topic %s: %w", t.Name, err)
	}
	if resource, ok := object.(*meta.KafkaTopic); ok && err == nil && resource.Status.TopicID == t.ID && resource.Status.TopicName == t.Name {
		return resource, nil
	}
	return nil, nil
}

func (m *Manager) moveToTrash(seen *assignment.Topic, d cache.Departure, shards []int32) edit {
	manifest, err := json.Marshal(d.Topic)
	if err != nil {
		m.logger.Error("the manifest of a topic cannot be saved; it stays in the trash until it is restored or purged", "topic", seen.Name, "error", err)
	}
	var version int64
	apply := func(c *assignment.Change, t *assignment.Topic) bool {
		if t.Phase != assignment.Active || t.Restored != nil && (seen.Restored == nil || *t.Restored != *seen.Restored) {
			return false
		}
		removal := &assignment.Removal{
			Version: c.Version, At: m.options.Clock().UTC(), Manifest: manifest, Unsaved: shards, Undropped: shards,
			Keep: d.Missing || d.EmptyList, // a list must never destroy records
			Lost: d.EmptyList,
		}
		if t.Removal != nil { // the last restore has not finished
			removal.Offsets, removal.Markers = t.Removal.Offsets, t.Removal.Markers
		}
		t.Phase, t.Removal = assignment.Trashed, removal
		version = c.Version
		return true
	}
	return edit{id: seen.ID, apply: apply, done: func() {
		m.notices = append(m.notices, notice{seen.ID, d.Topic.Metadata.Name, version, m.options.Clock()})
	}}
}

func (m *Manager) markDeleted(c *assignment.Change, t *assignment.Topic, shards []int32) bool {
	return markDeleted(c, t, shards, m.options.Clock())
}

func markDeleted(c *assignment.Change, t *assignment.Topic, shards []int32, now time.Time) bool {
	if t.Phase == assignment.Deleted {
		return false
	}
	if inTrash(t) {
		shards = t.Removal.Undropped
	}
	t.Phase, t.Removal = assignment.Deleted, &assignment.Removal{Version: c.Version, At: now.UTC(), Undropped: shards}
	return true
}

// cachedResource returns the resource that this broker's cache has for the topic's id, or nil.
func (m *Manager) cachedResource(t *assignment.Topic) *meta.KafkaTopic {
	if resource := m.cache.Topic(t.Name); resource != nil && resource.Status.TopicID == t.ID {
		return resource
	}
	return nil
}

// beginRestores acts on topics that are not Active although a resource has their id. A Deleted one
// starts again without records.
func (m *Manager) beginRestores(ctx context.Context, topics []*assignment.Topic) error {
	if !m.cache.Confirmed() {
		return nil
	}
	var edits []edit
	for _, seen := range topics {
		cached := m.cachedResource(seen)
		if cached == nil || !inTrash(seen) && !destroyed(seen) {
			continue
		}
		resource, err := m.liveResource(ctx, cached.Metadata.Name, seen)
		if err != nil {
			return errors.Join(err, m.commit(ctx, edits))
		}
		if resource == nil {
			continue
		}
		edits = append(edits, editRemoval(seen, func(c *assignment.Change, t *assignment.Topic) bool {
			if restoring(t) || nameIsTaken(c.State, t) {
				return false
			}
			t.Restored = &assignment.Resource{Name: resource.Metadata.Name, UID: resource.Metadata.UID, Version: c.Version}
			if t.Phase == assignment.Deleted {
				t.Phase, t.Partitions, t.Removal = assignment.Active, nil, nil
			} else {
				// A shard that has not saved its offsets still has them.
				t.Removal.RestoringSince, t.Removal.Unsaved, t.Removal.Undropped = m.options.Clock().UTC(), nil, nil
			}
			return true
		}))
	}
	return m.commit(ctx, edits)
}

// destroyed reports that only the tombstone of a topic is left. A deleted __consumer_offsets, which
// earlier releases allowed, has no shard left to wait for.
func destroyed(t *assignment.Topic) bool {
	return t.Phase == assignment.Deleted && !hasRecords(t) && (len(t.Removal.Undropped) == 0 || t.Name == meta.ConsumerOffsetsTopic)
}

func nameIsTaken(state *assignment.State, t *assignment.Topic) bool {
	for _, other := range state.Topics {
		if other.Name == t.Name && other.ID != t.ID && (other.Phase == assignment.Active || restoring(other)) {
			return true
		}
	}
	return false
}

// finishRestores makes topics Active whose offsets are back, so that no consumer finds the records
// without them. It also waits until no holder can still be setting partitions aside.
func (m *Manager) finishRestores(ctx context.Context, state *assignment.State, topics []*assignment.Topic) error {
	var edits []edit
	for _, seen := range topics {
		if !restoring(seen) {
			continue
		}
		waits := len(seen.Removal.Offsets) > 0
		for holder := range seen.Removal.SizeBytes {
			waits = waits || state.Incarnations[holder].Live()
		}
		if waits && m.age(seen.Removal.RestoringSince) < removalShardWait {
			continue
		}
		e := editRemoval(seen, func(c *assignment.Change, t *assignment.Topic) bool {
			if nameIsTaken(c.State, t) { // the controller had not seen the restore
				t.Removal.RestoringSince, t.Removal.Unsaved, t.Removal.Undropped = time.Time{}, shardsOf(c.State), shardsOf(c.State)
				return true
			}
			t.Phase = assignment.Active
			t.Removal = &assignment.Removal{Version: t.Removal.Version, At: t.Removal.At, Offsets: t.Removal.Offsets, Markers: t.Removal.Markers}
			endRemovalIfDone(t)
			return true
		})
		e.done = func() {
			if t := m.log.Current().Topics[seen.ID]; t != nil && t.Phase == assignment.Active {
				m.logger.Info("a topic was restored from the trash", "topic", seen.Name, "topicId", seen.ID.String())
			}
		}
		edits = append(edits, e)
	}
	return m.commit(ctx, edits)
}
