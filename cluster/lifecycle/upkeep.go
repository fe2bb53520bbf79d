package lifecycle

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/logstore/volume"
	"kaas/meta"
)

// idleVolumePoll is how often the controller lists the trash directory while nothing changes.
// Managed volumes bill each operation.
const idleVolumePoll = 30 * time.Second

// upkeepState belongs to the goroutine of doUpkeep.
type upkeepState struct {
	// tendAfter spaces the passes of tend.
	tendAfter time.Time
	// filesSwept is set when the trash directory has been swept after the last removal ended.
	filesSwept bool
	// sweptAt and sweptVersion are the time and the log's version of the last sweep.
	sweptAt      time.Time
	sweptVersion int64
	inquiries    inquiries
	keeper       trash.Keeper
}

func (m *Manager) isController(state *assignment.State) bool {
	return state.Controller == m.options.NodeID
}

func (m *Manager) answerRequests(ctx context.Context, state *assignment.State) error {
	s := &store{Manager: m, state: state}
	err := m.requests.AnswerRequests(ctx, s)
	return errors.Join(err, m.commit(ctx, s.edits))
}

// doUpkeep has its own goroutine, because it uses the trash directory and those of dead brokers. After
// the death of a node such calls may hang for a minute, and changes of phase must go on.
func (m *Manager) doUpkeep(ctx context.Context, state *assignment.State) urgency {
	topics := m.index.Removed(state)
	// Lost topics must be marked before any expire. Confirmed comes first, because a list that arrives
	// during this pass may show a loss that markLost has not seen. changePhases logs its errors.
	mayExpire := m.isController(state) && m.cache.Confirmed() && m.markLost(ctx, state) == nil
	pending := m.failed(ctx, "the trash cannot be cleaned", m.tend(ctx, state, topics, mayExpire))
	if pending || len(topics) > 0 {
		return poll
	}
	return idle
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
		kept, askErr := m.keepSurvivors(ctx, state, entries)
		s := &store{Manager: m, state: state, inquiries: u.inquiries}
		forgotten, noteErr := m.forget(topics)
		err = errors.Join(err, askErr, noteErr, u.keeper.Expire(s))
		edits = slices.Concat(edits, kept, s.edits, forgotten)
	}
	if len(entries) > 0 {
		err = errors.Join(err, u.keeper.PublishRetention())
	}
	err = errors.Join(err, m.commit(ctx, edits), m.sweepIfDue(state, now))
	u.filesSwept = err == nil && len(topics) == 0
	return err
}

// forget removes old tombstones. A note takes the place of each, for a continuous backup that has yet to see it.
func (m *Manager) forget(topics []*assignment.Topic) (edits []edit, err error) {
	for _, t := range topics {
		if destroyed(t) && m.age(t.Removal.At) >= removalTombstoneAge && m.cachedResource(t) == nil {
			if err := volume.AbsencesAt(m.options.Trash.FS, filepath.Dir(m.options.Trash.Path)).NotePurged(t.ID); err != nil {
				return edits, err
			}
			edits = append(edits, editRemoval(t, func(c *assignment.Change, t *assignment.Topic) bool { c.RemoveTopic(t.ID); return true }))
		}
	}
	return edits, nil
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

// sweepIfDue also sweeps when the log has not changed, because a listing may have been out of date.
func (m *Manager) sweepIfDue(state *assignment.State, now time.Time) error {
	u := &m.upkeep
	if state.Version == u.sweptVersion && now.Sub(u.sweptAt) < idleVolumePoll {
		return nil
	}
	if err := m.sweepFiles(state); err != nil {
		return err
	}
	u.sweptAt, u.sweptVersion = now, state.Version
	return nil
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
