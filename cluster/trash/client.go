package trash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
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

// Inbox is a Store as another process sees it.
type Inbox interface {
	// Rows returns the topics in no order. Those that can be read are returned even with an error.
	Rows() ([]Row, error)
	// Submit durably leaves a request for the broker. It replaces an earlier one for the same topic.
	Submit(Item, Action) (Outcome, error)
}

// Row is one line of `kaas trash list`.
type Row struct {
	Item
	Offsets int
	Pending Action
	// Manifest is what a restore brings back.
	Manifest *meta.KafkaTopic
}

// Outcome reports whether the broker has answered a request, and its reason if it refused.
type Outcome func() (answered bool, refusal string, err error)

// Client is `kaas trash`.
type Client struct {
	Inbox Inbox
	Dir   Dir
}

// List returns the topics, oldest first. Those that can be read are returned even with an error.
func (c Client) List() ([]Row, error) {
	rows, unreadable := c.Inbox.Rows()
	slices.SortFunc(rows, func(a, b Row) int { return oldestFirst(a.Item, b.Item) })
	return rows, unreadable
}

// WriteTable writes one row per topic, oldest first. defaultRetentionMs applies until a broker has
// recorded its own retention.
func (c Client) WriteTable(out io.Writer, defaultRetentionMs int64) error {
	rows, unreadable := c.List()
	retentionMs, err := c.Dir.RetentionMs()
	if err != nil { // no broker has written it yet
		retentionMs = defaultRetentionMs
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	lines := []string{"TOPIC\tID\tPARTITIONS\tBYTES\tOFFSETS\tREMOVED\tEXPIRES\tPENDING"}
	for _, row := range rows {
		expires := "never"
		if expiry, ok := row.Expiry(retentionMs); ok {
			expires = expiry.Format(time.RFC3339)
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%d\t%d\t%d\t%s\t%s\t%s", row.Name, row.ID, row.Partitions, row.SizeBytes, row.Offsets,
			row.RemovedAt.Format(time.RFC3339), expires, cmp.Or(strings.TrimPrefix(string(row.Pending), "."), "-")))
	}
	_, err = fmt.Fprintln(table, strings.Join(lines, "\n"))
	return errors.Join(err, table.Flush(), unreadable)
}

// find returns the one topic with this name or id.
func (c Client) find(wanted string) (Item, error) {
	rows, unreadable := c.Inbox.Rows()
	rows = slices.DeleteFunc(rows, func(r Row) bool { return r.Name != wanted && r.ID.String() != wanted })
	switch len(rows) {
	case 0:
		return Item{}, errors.Join(fmt.Errorf("%q is not in the trash %s; see kaas trash list", wanted, c.Dir.Path), unreadable)
	case 1:
		return rows[0].Item, nil
	}
	return Item{}, errors.Join(fmt.Errorf("the trash has %d topics named %s; give the id from kaas trash list", len(rows), wanted), unreadable)
}

// SubmitAndWait asks the broker to apply action to the topic with this name or id, waits up to
// limits.TrashRequestWait, and writes the result to out. It returns a refusal as an error.
func (c Client) SubmitAndWait(out io.Writer, wanted string, action Action) error {
	it, err := c.find(wanted)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashRequestWait)
	defer cancel()
	answered, err := c.Apply(ctx, it, action)
	switch {
	case err != nil:
	case answered:
		_, err = fmt.Fprintf(out, "topic %s (id %s) is %s\n", it.Name, it.ID, action.done())
	default:
		_, err = fmt.Fprintf(out, "topic %s (id %s) is not %s yet; the request is saved, and completes when the broker runs (in Kubernetes, the operator too)\n", it.Name, it.ID, action.done())
	}
	return err
}

func (a Action) done() string {
	if a == Purge {
		return "purged"
	}
	return "restored"
}

// Apply leaves a request, and waits for the broker's answer until ctx ends. It returns a refusal as an error.
func (c Client) Apply(ctx context.Context, it Item, action Action) (answered bool, _ error) {
	outcome, err := c.Inbox.Submit(it, action)
	if err != nil {
		return false, fmt.Errorf("the request cannot be written; run this as the broker's user: %w", err)
	}
	poll := time.NewTicker(limits.TrashPoll / 20)
	defer poll.Stop()
	for ; ctx.Err() == nil; <-poll.C {
		switch answered, refusal, err := outcome(); {
		case refusal != "":
			return true, errors.Join(fmt.Errorf("topic %s is not %s: %s", it.Name, action.done(), refusal), err)
		case err != nil || answered:
			return answered, err
		}
	}
	return false, nil
}
