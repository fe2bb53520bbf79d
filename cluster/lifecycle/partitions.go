package lifecycle

import (
	"context"
	"errors"
	"maps"
	"slices"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/logstore"
)

// doOwnShare does what the removed topics ask of this broker's partitions and coordinators.
func (m *Manager) doOwnShare(ctx context.Context, state *assignment.State) urgency {
	all := m.index.Removed(state)
	if len(all) == 0 {
		return idle
	}
	// The observer follows the same log. Until it has dropped a topic, clients may still write to it.
	topics := slices.DeleteFunc(slices.Clone(all), func(t *assignment.Topic) bool { return t.Phase != assignment.Active && m.broker.Knows(t.ID) })
	// Records go first, because on a full volume the other steps need their space.
	m.failed(ctx, "the partitions of a deleted topic cannot be removed", m.destroy(ctx, state, topics))
	m.failed(ctx, "the committed offsets of a removed topic cannot be saved or deleted", m.dropOffsets(ctx, state, topics))
	m.failed(ctx, "the committed offsets of a restored topic are not restored yet", m.restoreOffsets(ctx, state, topics))
	m.failed(ctx, "saved transaction markers cannot be appended", m.appendMarkers(ctx, topics))
	m.failed(ctx, "partitions in the trash cannot be set aside", m.setAside(ctx, topics))
	if len(topics) < len(all) || slices.ContainsFunc(all, func(t *assignment.Topic) bool {
		return len(t.Removal.Undropped) > 0 || restoring(t) || t.Phase == assignment.Active
	}) {
		return soon
	}
	return poll
}

// appendMarkers ends the transactions that were decided while this broker's partitions had no live holder.
func (m *Manager) appendMarkers(ctx context.Context, topics []*assignment.Topic) (err error) {
	wait, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	var edits []edit
	for _, t := range topics {
		if len(t.Removal.Markers) == 0 {
			continue
		}
		appended := map[assignment.Marker]bool{}
		for _, log := range m.openLogs(t) {
			for _, marker := range t.Removal.Markers {
				if marker.Partition != log.ID {
					continue
				}
				if appendErr := m.broker.AppendMarker(wait, log, marker); appendErr != nil {
					err = appendErr
					break
				}
				appended[marker] = true
			}
		}
		if len(appended) > 0 {
			edits = append(edits, editRemoval(t, func(_ *assignment.Change, t *assignment.Topic) bool {
				t.Removal.Markers = slices.DeleteFunc(slices.Clone(t.Removal.Markers), func(marker assignment.Marker) bool { return appended[marker] })
				endRemovalIfDone(t)
				return true
			}))
		}
	}
	return errors.Join(err, m.commit(ctx, edits))
}

// endRemovalIfDone drops the Removal of a restored topic that has got everything back.
func endRemovalIfDone(t *assignment.Topic) {
	if t.Phase == assignment.Active && len(t.Removal.Offsets)+len(t.Removal.Markers) == 0 {
		t.Removal = nil
	}
}

// held returns the partitions of a topic that this broker holds and is not handing over.
func (m *Manager) held(t *assignment.Topic) (indexes []int32) {
	for index, p := range t.Partitions {
		if p.Holder == m.options.Self && p.MoveTo == 0 {
			indexes = append(indexes, int32(index))
		}
	}
	return indexes
}

func (m *Manager) openLogs(t *assignment.Topic) (logs []*logstore.Partition) {
	for _, index := range m.held(t) {
		if log := m.options.Store.Get(t.Name, index); log != nil && log.TopicID == t.ID {
			logs = append(logs, log)
		}
	}
	return logs
}

// destroy deletes this broker's partitions of Deleted topics, and records that they are gone.
func (m *Manager) destroy(ctx context.Context, state *assignment.State, topics []*assignment.Topic) (err error) {
	var edits []edit
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *assignment.Topic) bool { return t.Phase != assignment.Deleted })
	if len(topics) == 0 {
		return nil
	}
	errs := make([][]error, len(topics))
	group := parallel.NewGroup(limits.ObserverEnsureWorkers)
	for n, t := range topics {
		indexes := m.held(t)
		errs[n] = make([]error, len(indexes))
		for i, index := range indexes {
			group.Go(func() { errs[n][i] = m.options.Store.Purge(t.Name, t.ID, index) })
		}
	}
	group.Wait()
	for n, t := range topics {
		purgeErr := errors.Join(errs[n]...)
		if err = errors.Join(err, purgeErr); purgeErr == nil && len(errs[n]) > 0 {
			edits = append(edits, m.recordDestroyed(t))
		}
	}
	// A partition that was being created or adopted may have been opened after its turn.
	for _, log := range m.options.Store.All() {
		t := state.Topics[log.TopicID]
		if p, _ := state.Partition(log.TopicID, log.ID); t != nil && t.Phase == assignment.Deleted && p.Holder == 0 && sameRemoval(m.log.Current().Topics[t.ID], t) {
			err = errors.Join(err, m.options.Store.Purge(t.Name, t.ID, log.ID))
		}
	}
	return errors.Join(err, m.commit(ctx, edits))
}

func (m *Manager) recordDestroyed(seen *assignment.Topic) edit {
	return editRemoval(seen, func(_ *assignment.Change, t *assignment.Topic) bool {
		for _, index := range m.held(seen) {
			t.Partitions[index].Holder, t.Partitions[index].Created = 0, false
		}
		return true
	})
}

// setAside closes and renames this broker's partitions of Trashed topics. One with an open
// transaction waits for its marker, or the last stable offset would be stuck after a restore.
//
// The broker records its size first, and takes it back when it sees a restore. The restore waits
// for that, so no partition is set aside after it has become Active again.
func (m *Manager) setAside(ctx context.Context, topics []*assignment.Topic) (err error) {
	var edits []edit
	self := m.options.Self
	for _, t := range topics {
		_, recorded := t.Removal.SizeBytes[self]
		switch {
		case restoring(t) && recorded:
			edits = append(edits, editRemoval(t, func(_ *assignment.Change, t *assignment.Topic) bool {
				t.Removal.SizeBytes = maps.Clone(t.Removal.SizeBytes)
				delete(t.Removal.SizeBytes, self)
				return true
			}))
		case !inTrash(t):
		case recorded:
			for _, log := range m.openLogs(t) {
				if log.LastStableOffset() >= log.LogEndOffset() && inTrash(m.log.Current().Topics[t.ID]) {
					err = errors.Join(err, m.options.Store.SetAside(t.Name, t.ID, log.ID))
				}
			}
		case len(m.held(t)) > 0:
			var sizeBytes int64
			for _, log := range m.openLogs(t) {
				sizeBytes += log.SizeBytes()
			}
			edits = append(edits, recordSize(t, self, sizeBytes))
		}
	}
	return errors.Join(err, m.commit(ctx, edits))
}
