package lifecycle

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/cluster/trash"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/obs"
)

// WithTrash calls use with the trash of these log directories.
func WithTrash(logDirs []string, use func(trash.Client) error) error {
	pool, err := sharedvolume.Attach(logDirs, obs.Discard())
	if err != nil {
		return err
	}
	if pool != nil {
		return errors.Join(use(TrashOf(pool)), pool.Close())
	}
	dir, err := trash.FindDir(logDirs)
	if err != nil {
		return err
	}
	return use(trash.Client{Inbox: dir, Dir: dir})
}

// TrashOf returns the client of a cluster's trash.
func TrashOf(pool *sharedvolume.Pool) trash.Client {
	return trash.Client{Inbox: inbox{pool.Log()}, Dir: TrashDir(pool.Home().Path)}
}

// TrashDir returns the trash directory of a cluster's home volume.
func TrashDir(home string) trash.Dir {
	return trash.Dir{FS: vfs.OS, Path: filepath.Join(home, layout.TrashName)}
}

// inbox implements trash.Inbox. It reads entries from the assignment log and leaves its requests there,
// so it does not matter in which broker's pod `kaas trash` runs.
type inbox struct{ log assignment.Log }

func (i inbox) Rows() (rows []trash.Row, _ error) {
	state := i.log.Current()
	for it := range trash.Assigned(maps.Values(state.Topics)) {
		t := state.Topics[it.ID]
		if t.Removal == nil {
			continue
		}
		row := trash.Row{Item: it, Pending: trash.Action(t.Removal.Request)}
		entry := entryOf(t)
		row.Manifest, row.Partitions = entry.Topic, entry.Partitions() // the controller may not have placed the last ones
		if row.Pending == "" && it.Restoring {
			row.Pending = trash.Restore
		}
		for _, file := range t.Removal.Offsets {
			row.Offsets += file.Count
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func (i inbox) Submit(it trash.Item, action trash.Action) (trash.Outcome, error) {
	var seen *assignment.Topic
	_, err := i.log.Update(context.Background(), func(change *assignment.Change) error {
		seen = nil
		if t := change.Topics[it.ID]; t != nil && t.Phase == assignment.Trashed && t.Removal != nil && t.Removal.At.Equal(it.RemovedAt) {
			seen = change.EditTopic(it.ID)
			seen.Removal = new(*seen.Removal)
			seen.Removal.Request, seen.Removal.Refusal = string(action), ""
		}
		return nil
	})
	if vfs.IsFull(err) && action == trash.Purge && seen != nil {
		// The last reserve of the log is for deletions, so there is none for a request.
		_, err = i.log.Update(context.Background(), func(change *assignment.Change) error {
			if t := change.Topics[seen.ID]; !sameRemoval(t, seen) || restoring(t) {
				return trash.ErrReserved
			}
			markDeleted(change, change.EditTopic(seen.ID), nil, time.Now())
			return nil
		})
	}
	return func() (answered bool, refusal string, _ error) {
		if seen == nil {
			return true, "it has left the trash meanwhile", nil
		}
		answered, refusal = outcome(i.log.Current(), seen, action)
		return answered, refusal, nil
	}, err
}

func outcome(state *assignment.State, seen *assignment.Topic, action trash.Action) (answered bool, refusal string) {
	t := state.Topics[seen.ID]
	switch purged := t == nil || t.Phase == assignment.Deleted; {
	case sameRemoval(t, seen):
		return t.Removal.Refusal != "", t.Removal.Refusal
	case purged && action != trash.Purge:
		return true, "it was purged meanwhile"
	case purged:
		return t == nil || !hasRecords(t), ""
	case action == trash.Purge:
		return true, "it was restored meanwhile"
	}
	for _, p := range t.Partitions { // a takeover may still be under way
		if t.Phase == assignment.Active && p.Created && state.Leader(p) == nil {
			return false, ""
		}
	}
	return true, ""
}
