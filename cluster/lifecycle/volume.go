package lifecycle

import (
	"context"
	"slices"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/kube/cache"
	"kaas/meta"
)

// This file implements cache.Volume from the assignment log.

var _ cache.Volume = (*Manager)(nil)

// Partitions returns the last partition of each Active topic.
func (m *Manager) Partitions() (partitions []cache.Partition) {
	for _, t := range m.log.Current().Topics {
		if t.Phase == assignment.Active && len(t.Partitions) > 0 {
			partitions = append(partitions, cache.Partition{Topic: t.Name, Index: int32(len(t.Partitions) - 1), TopicID: t.ID})
		}
	}
	return partitions
}

// HasData reports whether the topic is Active, or Deleted and not destroyed yet.
func (m *Manager) HasData(_ string, id meta.UUID) bool {
	t := m.log.Current().Topics[id]
	return t != nil && (t.Phase == assignment.Active || t.Phase == assignment.Deleted && hasRecords(t))
}

// Trashed returns the manifest of a topic in the trash, or nil.
func (m *Manager) Trashed(id meta.UUID) *meta.KafkaTopic {
	if t := m.log.Current().Topics[id]; t != nil && t.Phase == assignment.Trashed {
		return entryOf(t).Topic
	}
	return nil
}

// Returning implements change.Trash.
func (m *Manager) Returning(name string) (_ *meta.KafkaTopic, arriving bool) {
	var last *assignment.Topic
	for _, t := range m.index.Named(m.log.Current(), name) {
		if t.Phase == assignment.Active {
			return nil, true
		}
		if t.Removal != nil && (last == nil || t.Removal.Version > last.Removal.Version) {
			last = t
		}
	}
	if last == nil || last.Phase != assignment.Trashed {
		return nil, false
	}
	return entryOf(last).Topic, false
}

// Reserve keeps this broker from purging a topic for limits.TrashReservation.
func (m *Manager) Reserve(_ string, id meta.UUID) bool {
	t := m.log.Current().Topics[id]
	if t != nil && t.Removal != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.reservations[id] = reservation{t.Removal.Version, m.options.Clock().Add(limits.TrashReservation)}
	}
	return t != nil && t.Phase != assignment.Deleted
}

func (m *Manager) reserved(t *assignment.Topic) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.reservations[t.ID]
	return r.version == t.Removal.Version && m.options.Clock().Before(r.until)
}

// Removed reports whether the log has the topic as Trashed or Deleted, or has given its name to another id.
func (m *Manager) Removed(name string, id meta.UUID) bool {
	state := m.log.Current()
	if t := state.Topics[id]; t != nil {
		return t.Phase != assignment.Active && !restoring(t)
	}
	return slices.ContainsFunc(m.index.Named(state, name), func(t *assignment.Topic) bool { return t.Phase == assignment.Active })
}

// NamesInUse returns the ids that keep another topic from taking these names. A removed topic does
// so until the coordinators have dropped its offsets, because groups commit offsets by name.
func (m *Manager) NamesInUse(sorted []string) map[string]meta.UUID {
	state := m.log.Current()
	names := map[string]meta.UUID{}
	for _, name := range sorted {
		for _, t := range m.index.Named(state, name) {
			if t.Phase == assignment.Active || restoring(t) {
				names[name] = t.ID
			} else if r := t.Removal; r != nil && len(r.Undropped) > 0 && m.age(r.At) < removalShardWait && names[name].IsZero() {
				names[name] = t.ID
			}
		}
	}
	return names
}

// Deleted records that the API server has confirmed DeleteTopics. After an error the tombstones of
// the cache lead to the same change.
func (m *Manager) Deleted(ctx context.Context, ids []meta.UUID) {
	shards := shardsOf(m.log.Current())
	edits := make([]edit, len(ids))
	for i, id := range ids {
		edits[i] = m.deletion(id, shards, func(*assignment.Topic) bool { return true })
	}
	m.failed(ctx, "the deletion of topics cannot be recorded", m.commit(ctx, edits))
}

// Complete reports that no log directory is missing.
func (m *Manager) Complete() bool { return m.options.Store.Known().Complete() }

// Accepted tells the log store that partitions are new.
func (m *Manager) Accepted(id meta.UUID, from int32) { m.options.Store.Known().Accepted(id, from) }
