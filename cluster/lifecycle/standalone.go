package lifecycle

import (
	"context"
	"encoding/json"
	"errors"

	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/meta"
)

// ImportTrash records the trash entries of a directory that was migrated from standalone mode. Their
// files stay, as the source of the offsets. Partitions that were set aside without an entry get one
// that never expires.
func (m *Manager) ImportTrash(ctx context.Context) error {
	entries, purging, err := m.options.Trash.StandaloneEntries()
	if err != nil {
		m.logger.Error("trash entries cannot be read; their partitions are kept", "error", err)
	}
	state := m.log.Current()
	shards := shardsOf(state)
	var edits []edit
	add := func(id meta.UUID, apply func(*assignment.Change, *assignment.Topic) bool) {
		isNew := func(t *assignment.Topic) bool { return t != nil && t.Removal == nil && t.Restored == nil }
		if isNew(state.Topics[id]) {
			edits = append(edits, edit{id: id, apply: func(c *assignment.Change, t *assignment.Topic) bool { return isNew(t) && apply(c, t) }})
		}
	}
	for _, e := range purging {
		add(e.ID(), func(c *assignment.Change, t *assignment.Topic) bool { return m.markDeleted(c, t, shards) })
	}
	for _, e := range entries {
		manifest, err := json.Marshal(e.Topic)
		if err != nil {
			return err
		}
		add(e.ID(), func(c *assignment.Change, t *assignment.Topic) bool {
			t.Phase = assignment.Trashed
			t.Removal = &assignment.Removal{Version: c.Version, At: e.RemovedAt, Manifest: manifest, Keep: e.Item().Keep, Unsaved: shards, Undropped: shards}
			if len(t.Partitions) > 0 {
				t.Removal.SizeBytes = map[assignment.IncarnationID]int64{t.Partitions[0].Holder: e.SizeBytes}
			}
			if len(e.Offsets) > 0 && len(shards) > 0 {
				t.Removal.Offsets = []assignment.OffsetsFile{{Name: e.FileName(), Count: len(e.Offsets), Shards: shards}}
			}
			return true
		})
	}
	for id, t := range state.Topics {
		if t.Phase == assignment.Trashed {
			add(id, func(c *assignment.Change, t *assignment.Topic) bool {
				t.Removal = &assignment.Removal{Version: c.Version, At: m.options.Clock().UTC(), Keep: true}
				return true
			})
		}
	}
	return m.commit(ctx, edits)
}

// ExportTrash writes the trash entries of the log as the files of standalone mode.
func ExportTrash(state *assignment.State, dir trash.Dir) error {
	entries, err := TrashEntries(state, dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := dir.Write(entry); err != nil {
			return err
		}
	}
	return nil
}

// TrashEntries returns the trash entries of the log with their offsets. It writes nothing.
func TrashEntries(state *assignment.State, dir trash.Dir) (entries []*trash.Entry, err error) {
	for _, t := range trashed(removed(state)) {
		var offsets []meta.CommittedOffset
		for _, file := range t.Removal.Offsets {
			saved, err := dir.ReadOffsets(t.ID, file.Name)
			if err != nil && !errors.Is(err, trash.ErrLost) {
				return nil, err
			}
			offsets = append(offsets, saved...)
		}
		described := entryOf(t)
		entry := trash.NewEntry(described.Topic, described.RemovedAt, described.SizeBytes, offsets)
		entry.SetAside = described.SetAside
		entries = append(entries, entry)
	}
	trash.SortEntries(entries)
	return entries, nil
}
