package trash

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
	"kaas/meta"
)

// This file is the side of the trash that `kaas trash` runs, in a process of its own.

// FindDir returns the trash of the broker with these log directories. It is in the log
// directory that holds the resources.
func FindDir(logDirs []string) (Dir, error) {
	for _, name := range []string{layout.TrashName, layout.ResourcesName, layout.KubernetesName} {
		for _, dir := range logDirs {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				return Dir{FS: vfs.OS, Path: filepath.Join(dir, layout.TrashName)}, nil
			} else if !errors.Is(err, os.ErrNotExist) {
				return Dir{}, err
			}
		}
	}
	return Dir{}, fmt.Errorf("no broker data in %q; pass --config FILE or --override log.dirs=DIR", strings.Join(logDirs, ","))
}

// WriteTable writes one row per entry, oldest first. defaultRetentionMs applies until a
// broker has recorded its own retention.
func (d Dir) WriteTable(out io.Writer, defaultRetentionMs int64) error {
	entries, unreadable := d.List()
	requests, err := d.Requests()
	if err != nil {
		return err
	}
	pending := map[meta.UUID]Action{}
	for _, r := range requests {
		pending[r.ID] = r.Action
	}
	rows := make([]Row, len(entries))
	for i, e := range entries {
		rows[i] = Row{e, len(e.Offsets), pending[e.ID()]}
	}
	return errors.Join(d.WriteRows(out, rows, defaultRetentionMs), unreadable)
}

// Row is one line of `kaas trash list`.
type Row struct {
	Entry   *Entry
	Offsets int
	Pending Action
}

// WriteRows is WriteTable for given rows.
func (d Dir) WriteRows(out io.Writer, rows []Row, defaultRetentionMs int64) error {
	retentionMs, err := d.RetentionMs()
	if err != nil { // no broker has written it yet
		retentionMs = defaultRetentionMs
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	lines := []string{"TOPIC\tID\tPARTITIONS\tBYTES\tOFFSETS\tREMOVED\tEXPIRES\tPENDING"}
	for _, row := range rows {
		e, expires := row.Entry, "never"
		if expiry, ok := e.Expiry(retentionMs); ok {
			expires = expiry.Format(time.RFC3339)
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%d\t%d\t%d\t%s\t%s\t%s", e.Name(), e.ID(), e.Partitions(), e.SizeBytes, row.Offsets,
			e.RemovedAt.Format(time.RFC3339), expires, cmp.Or(strings.TrimPrefix(string(row.Pending), "."), "-")))
	}
	_, err = fmt.Fprintln(table, strings.Join(lines, "\n"))
	return errors.Join(err, table.Flush())
}

// find returns the one entry with this topic name or id.
func (d Dir) find(wanted string) (*Entry, error) {
	entries, unreadable := d.List()
	entry, err := d.Choose(entries, wanted)
	if err != nil {
		return nil, errors.Join(err, unreadable)
	}
	return entry, nil
}

// Choose returns the one of entries with this topic name or id. It overwrites entries.
func (d Dir) Choose(entries []*Entry, wanted string) (*Entry, error) {
	entries = slices.DeleteFunc(entries, func(e *Entry) bool { return e.Name() != wanted && e.ID().String() != wanted })
	switch len(entries) {
	case 0:
		return nil, fmt.Errorf("%q is not in the trash %s; see kaas trash list", wanted, d.Path)
	case 1:
		return entries[0], nil
	}
	return nil, fmt.Errorf("the trash has %d topics named %s; give the id from kaas trash list", len(entries), wanted)
}

// SubmitAndWait asks the broker to apply action to the entry with this topic name or id, waits
// up to limits.TrashRequestWait, and writes the result to out.
func (d Dir) SubmitAndWait(out io.Writer, wanted string, action Action) error {
	entry, err := d.find(wanted)
	if err != nil {
		return err
	}
	request := Request{ID: entry.ID(), Action: action}
	if err := d.Submit(request); err != nil {
		return fmt.Errorf("the request cannot be written; run this as the broker's user: %w", err)
	}
	poll, deadline := time.NewTicker(limits.TrashPoll/20), time.Now().Add(limits.TrashRequestWait)
	defer poll.Stop()
	for now := time.Now(); now.Before(deadline); now = <-poll.C {
		switch answered, refusal, err := d.Outcome(request); {
		case refusal == "" && err != nil:
			return err
		case answered:
			return errors.Join(WriteOutcome(out, entry, action, true, refusal), err)
		}
	}
	return WriteOutcome(out, entry, action, false, "")
}

// WriteOutcome tells the user what has become of a request. It returns a refusal as an error.
func WriteOutcome(out io.Writer, entry *Entry, action Action, answered bool, refusal string) (err error) {
	done := "restored"
	if action == Purge {
		done = "purged"
	}
	switch {
	case refusal != "":
		err = fmt.Errorf("topic %s is not %s: %s", entry.Name(), done, refusal)
	case answered:
		_, err = fmt.Fprintf(out, "topic %s (id %s) is %s\n", entry.Name(), entry.ID(), done)
	default:
		_, err = fmt.Fprintf(out, "topic %s (id %s) is not %s yet; the request is saved, and completes when the broker runs (in Kubernetes, the operator too)\n", entry.Name(), entry.ID(), done)
	}
	return err
}
