package lifecycle

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"kaas/internal/base/limits"
	"kaas/internal/cluster/assignment"
	"kaas/internal/service/trash"
	"kaas/meta"
)

// upkeepState belongs to the goroutine that changes phases.
type upkeepState struct {
	// hadRemovals is set if the last pass saw a topic with a Removal.
	hadRemovals bool
	// tendAfter spaces the passes of tend, and evictAfter the evictions.
	tendAfter, evictAfter time.Time
	// filesSwept is set when the trash directory has been swept after the last removal ended.
	filesSwept         bool
	retentionPublished bool
}

func (m *Manager) isController(state *assignment.State) bool {
	return state.Controller == m.options.NodeID
}

// answerRequests carries out what `kaas trash` has asked for. Any broker purges, so that a purge
// needs no API server. Only the controller writes resources.
func (m *Manager) answerRequests(ctx context.Context, state *assignment.State, topics []*assignment.Topic) error {
	var edits []edit
	for _, t := range topics {
		var refusal error
		switch action := trash.Action(t.Removal.Request); {
		case action == "" || t.Phase != assignment.Trashed:
		case action == trash.Purge && (restoring(t) || m.reserved(t)):
			refusal = trash.ErrReserved
		case action == trash.Purge:
			edits = append(edits, m.purge(t, "kaas trash purge"))
		case !restoring(t) && m.isController(state):
			refusal = m.broker.RestoreResource(ctx, entryOf(t), action == trash.Replace)
		}
		if refusal != nil && ctx.Err() == nil {
			edits = append(edits, m.refuse(t, refusal))
		}
	}
	return m.commit(ctx, edits)
}

func (m *Manager) refuse(seen *assignment.Topic, reason error) edit {
	e := editRemoval(seen, func(_ *assignment.Change, t *assignment.Topic) bool {
		if t.Removal.Request != seen.Removal.Request {
			return false
		}
		t.Removal.Request, t.Removal.Refusal = "", reason.Error()
		return true
	})
	e.done = func() {
		m.logger.Warn("a request of kaas trash is refused", "topicId", seen.ID.String(), "reason", reason)
	}
	return e
}

func (m *Manager) purge(seen *assignment.Topic, reason string) edit {
	e := editRemoval(seen, func(c *assignment.Change, t *assignment.Topic) bool {
		return inTrash(t) && t.Removal.Request == seen.Removal.Request && t.Removal.Keep == seen.Removal.Keep && m.markDeleted(c, t, nil)
	})
	e.done = func() {
		m.logger.Warn("a topic in the trash is deleted permanently", "topic", seen.Name, "topicId", seen.ID.String(),
			"bytes", seen.Removal.TotalBytes(), "reason", reason)
	}
	return e
}

// tend is the controller's care of the trash and of tombstones.
func (m *Manager) tend(ctx context.Context, state *assignment.State, topics []*assignment.Topic, mayExpire bool) error {
	u, now := &m.upkeep, m.options.Clock()
	u.filesSwept = u.filesSwept && len(topics) == 0
	m.mu.Lock()
	maps.DeleteFunc(m.reservations, func(_ meta.UUID, r reservation) bool { return now.After(r.until) })
	m.mu.Unlock()
	if !m.isController(state) || u.filesSwept {
		return nil
	}
	if now.Before(u.tendAfter) {
		return errNotYet
	}
	u.tendAfter = now.Add(limits.TrashPoll / 2)
	entries := trashed(topics)
	edits, err := m.sizesOfDeadHolders(state, entries)
	if mayExpire { // a resource may have come back while the broker was down
		edits = slices.Concat(edits, m.expire(entries), m.forget(topics))
	}
	if len(entries) > 0 && !u.retentionPublished {
		publishErr := m.options.Trash.PublishRetention(m.options.RetentionMs)
		u.retentionPublished, err = publishErr == nil, errors.Join(err, publishErr)
	}
	err = errors.Join(err, m.commit(ctx, edits), m.sweepFiles(state))
	u.filesSwept = err == nil && len(topics) == 0
	return err
}

// expire purges the entries whose retention has passed, and then the oldest ones on volumes that
// are short of space, until they make up the shortfall.
func (m *Manager) expire(entries []*assignment.Topic) (edits []edit) {
	if len(entries) == 0 {
		return nil
	}
	now, short := m.options.Clock(), m.shortfalls()
	for _, t := range entries {
		r := t.Removal
		if r.Keep || len(r.Manifest) == 0 || r.Request != "" || restoring(t) || m.reserved(t) || m.cachedResource(t) != nil {
			continue
		}
		if expiry, expires := (&trash.Entry{RemovedAt: r.At}).Expiry(m.options.RetentionMs); expires && !now.Before(expiry) {
			edits = append(edits, m.purge(t, "topic.trash.retention.ms has passed"))
		} else if r.TotalBytes() > 0 && m.liesOn(t, short) {
			edits = append(edits, m.purge(t, "its volume is short of space"))
		} else {
			continue
		}
		for dir := range short { // all of them, since several log directories may share a file system
			short[dir] -= r.TotalBytes()
		}
	}
	return edits
}

// shortfalls returns the bytes that this broker's log directories lack.
func (m *Manager) shortfalls() map[string]int64 {
	now, short := m.options.Clock(), map[string]int64{}
	if now.Before(m.upkeep.evictAfter) {
		return nil
	}
	for _, dir := range m.options.Store.Dirs() {
		// An error leaves the directory out: it says nothing about space, and /readyz reports it.
		if total, usable, err := m.usage(dir); err == nil {
			if lacking := min(total/limits.TrashFreeShare, limits.TrashFreeBytes) - usable; lacking > 0 {
				short[dir], m.upkeep.evictAfter = lacking, now.Add(limits.TrashEvictionPause)
			}
		}
	}
	return short
}

func (m *Manager) liesOn(t *assignment.Topic, short map[string]int64) bool {
	return len(short) > 0 && slices.ContainsFunc(t.Partitions, func(p assignment.Partition) bool {
		dir, mounted := m.options.Pool.Dir(p.Volume, m.options.Self)
		return mounted && short[dir] > 0
	})
}

// forget removes old tombstones.
func (m *Manager) forget(topics []*assignment.Topic) (edits []edit) {
	for _, t := range topics {
		if destroyed(t) && m.options.Clock().Sub(t.Removal.At) >= limits.RemovalTombstoneAge && m.cachedResource(t) == nil {
			edits = append(edits, editRemoval(t, func(c *assignment.Change, t *assignment.Topic) bool { c.RemoveTopic(t.ID); return true }))
		}
	}
	return edits
}

// sizesOfDeadHolders takes the sizes that a holder did not live to record from its last report.
func (m *Manager) sizesOfDeadHolders(state *assignment.State, entries []*assignment.Topic) (edits []edit, err error) {
	lacking := map[assignment.IncarnationID][]*assignment.Topic{}
	for _, t := range entries {
		for _, p := range t.Partitions {
			_, known := t.Removal.SizeBytes[p.Holder]
			if !known && inTrash(t) && state.IsDead(p.Holder) && !slices.Contains(lacking[p.Holder], t) {
				lacking[p.Holder] = append(lacking[p.Holder], t)
			}
		}
	}
	for holder, topics := range lacking {
		sizes, readErr := m.options.Pool.ReadSizes(holder)
		if err = errors.Join(err, readErr); readErr != nil {
			continue
		}
		for _, t := range topics {
			var sum int64
			for index, p := range t.Partitions {
				if p.Holder == holder {
					sum += sizes[t.ID][int32(index)]
				}
			}
			edits = append(edits, recordSize(t, holder, sum))
		}
	}
	return edits, err
}

func recordSize(seen *assignment.Topic, holder assignment.IncarnationID, sizeBytes int64) edit {
	return editRemoval(seen, func(_ *assignment.Change, t *assignment.Topic) bool {
		if restoring(t) {
			return false
		}
		sizes := map[assignment.IncarnationID]int64{holder: sizeBytes}
		maps.Copy(sizes, t.Removal.SizeBytes)
		t.Removal.SizeBytes = sizes
		return true
	})
}

// sweepFiles removes the files of the trash directory that the log does not name and never will.
func (m *Manager) sweepFiles(state *assignment.State) error {
	files, err := m.options.Trash.Files()
	for _, f := range files {
		t := state.Topics[f.ID]
		var obsolete bool
		switch {
		case t != nil && t.Removal != nil && slices.ContainsFunc(t.Removal.Offsets, func(o assignment.OffsetsFile) bool { return o.Name == f.Name }):
		case f.Removal == 0: // an entry of standalone mode
			obsolete = t != nil && (t.Removal != nil || t.Restored != nil)
		case f.Removal <= state.Version:
			obsolete = t == nil || t.Phase != assignment.Trashed || t.Removal == nil || t.Removal.Version != f.Removal
		}
		if obsolete {
			err = errors.Join(err, m.options.Trash.RemoveFile(f))
		}
	}
	return err
}
