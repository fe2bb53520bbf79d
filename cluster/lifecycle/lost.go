package lifecycle

import (
	"context"
	"math"

	"kaas/cluster/assignment"
	"kaas/meta"
)

// LostTopics returns, by name, the manifests of the topics in the trash that wait for a resource of their name.
func (m *Manager) LostTopics() map[string]*meta.KafkaTopic {
	lost := map[string]*meta.KafkaTopic{}
	for _, t := range m.index.Removed(m.log.Current()) {
		if t.Phase == assignment.Trashed && t.Removal.Lost {
			lost[t.Name] = entryOf(t).Topic
		}
	}
	return lost
}

// markLost keeps Removal.Lost up to date. It sets it for topics that were in the trash before the cache
// saw that all resources went. It clears it once another topic has had the name, whose deletion must
// not bring the older records back. The entry is kept either way.
func (m *Manager) markLost(ctx context.Context, state *assignment.State) error {
	entries := trashed(m.index.Removed(state))
	if len(entries) == 0 {
		return nil
	}
	lostResources := map[meta.UUID]string{}
	for _, d := range m.cache.Departures() {
		if d.EmptyList {
			lostResources[d.Topic.Status.TopicID] = d.Topic.Metadata.UID
		}
	}
	heldUntil := map[string]int64{} // the last version of the log in which a topic had the name
	for _, entry := range entries {
		for _, t := range m.index.Named(state, entry.Name) {
			if t.Phase == assignment.Active || restoring(t) {
				heldUntil[t.Name] = math.MaxInt64
			} else if t.Removal != nil {
				heldUntil[t.Name] = max(heldUntil[t.Name], t.Removal.Version)
			}
		}
	}
	var edits []edit
	for _, seen := range entries {
		uid, departed := lostResources[seen.ID]
		wasLost := seen.Removal.Lost || departed && entryOf(seen).Topic.Metadata.UID == uid
		lost := wasLost && heldUntil[seen.Name] == seen.Removal.Version
		if !wasLost || lost == seen.Removal.Lost && seen.Removal.Keep || restoring(seen) {
			continue
		}
		edits = append(edits, editRemoval(seen, func(_ *assignment.Change, t *assignment.Topic) bool {
			if t.Removal.Lost == lost && t.Removal.Keep {
				return false
			}
			t.Removal.Lost, t.Removal.Keep = lost, true
			return true
		}))
	}
	return m.commit(ctx, edits)
}
