package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
	"kaas/internal/cluster/assignment"
	"kaas/internal/cluster/sharedvolume"
	"kaas/internal/service/trash"
	"kaas/logstore/layout"
)

// Trash is what `kaas trash` does, in standalone mode or on a cluster's volume.
type Trash interface {
	WriteTable(out io.Writer, defaultRetentionMs int64) error
	SubmitAndWait(out io.Writer, wanted string, action trash.Action) error
}

// WithTrash calls use with the trash of these log directories.
func WithTrash(logDirs []string, use func(Trash) error) error {
	pool, err := sharedvolume.Attach(logDirs, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if pool != nil {
		return errors.Join(use(Client{pool.Log(), TrashDir(pool.Home().Path)}), pool.Close())
	}
	dir, err := trash.FindDir(logDirs)
	if err != nil {
		return err
	}
	return use(dir)
}

// TrashDir returns the trash directory of a cluster's home volume.
func TrashDir(home string) trash.Dir {
	return trash.Dir{FS: vfs.OS, Path: filepath.Join(home, layout.TrashName)}
}

// Client is `kaas trash` on a cluster's volume. It reads entries from the assignment log and leaves
// its requests there, so it does not matter in which broker's pod it runs.
type Client struct {
	Log assignment.Log
	Dir trash.Dir
}

// WriteTable writes one row per entry, oldest first. defaultRetentionMs applies until a broker has
// recorded its own retention.
func (c Client) WriteTable(out io.Writer, defaultRetentionMs int64) error {
	var rows []trash.Row
	for _, t := range trashed(removed(c.Log.Current())) {
		row := trash.Row{Entry: entryOf(t), Pending: trash.Action(t.Removal.Request)}
		if row.Pending == "" && restoring(t) {
			row.Pending = trash.Restore
		}
		for _, file := range t.Removal.Offsets {
			row.Offsets += file.Count
		}
		rows = append(rows, row)
	}
	return c.Dir.WriteRows(out, rows, defaultRetentionMs)
}

// SubmitAndWait asks the brokers to apply action to the entry with this topic name or id, waits up
// to limits.TrashRequestWait, and writes the result to out.
func (c Client) SubmitAndWait(out io.Writer, wanted string, action trash.Action) error {
	var entry *trash.Entry
	var seen *assignment.Topic
	state, err := c.Log.Update(context.Background(), func(change *assignment.Change) (err error) {
		var entries []*trash.Entry
		for _, t := range trashed(removed(change.State)) {
			entries = append(entries, entryOf(t))
		}
		if entry, err = c.Dir.Choose(entries, wanted); err != nil {
			return err
		}
		seen = change.EditTopic(entry.ID())
		seen.Removal = new(*seen.Removal)
		seen.Removal.Request, seen.Removal.Refusal = string(action), ""
		return nil
	})
	if vfs.IsFull(err) && action == trash.Purge && seen != nil {
		// The last reserve of the log is for deletions, so there is none for a request.
		state, err = c.Log.Update(context.Background(), func(change *assignment.Change) error {
			if t := change.Topics[seen.ID]; !sameRemoval(t, seen) || restoring(t) {
				return trash.ErrReserved
			}
			markDeleted(change, change.EditTopic(seen.ID), nil, time.Now())
			return nil
		})
	}
	if err != nil && entry != nil {
		return fmt.Errorf("the request cannot be written; run this as the broker's user: %w", err)
	} else if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashRequestWait)
	defer cancel()
	for {
		if answered, refusal := outcome(state, seen, action); answered || ctx.Err() != nil {
			return trash.WriteOutcome(out, entry, action, answered, refusal)
		}
		select {
		case <-c.Log.Changed(state.Version):
		case <-ctx.Done():
		}
		state = c.Log.Current()
	}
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
