package main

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

	"github.com/spf13/cobra"

	"kaas/internal/limits"
	"kaas/internal/trash"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta"
	"kaas/meta/config"
)

const trashExamples = `  kaas trash list
  kaas trash restore orders --config server.properties
  kaas trash restore orders --replace --override log.dirs=/var/lib/kaas
  kaas trash purge orders`

// trashFlags name the broker whose trash is meant, in the ways of `kaas broker`.
type trashFlags struct {
	file      string
	overrides []string
}

func trashCommand() *cobra.Command {
	var flags trashFlags
	cmd := &cobra.Command{
		Use:   "trash",
		Short: "List, restore or purge topics whose manifests were removed",
		Long: `A topic whose manifest is removed stays in the trash, with its records and committed
offsets, for topic.trash.retention.ms (24 hours by default).

Run these commands on the broker's machine. They find log.dirs as the broker does: in
--config, in KAFKA_ variables and in --override; the default is ./kaas-data. A running
broker carries out restore and purge within a second, a stopped one at its next start.`,
		Example: trashExamples,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().StringVar(&flags.file, "config", "", "the broker's configuration `file`")
	cmd.PersistentFlags().StringArrayVar(&flags.overrides, "override", nil, "a `key=value` of the broker, such as log.dirs=/var/lib/kaas; may be repeated")
	var replace bool
	restore := &cobra.Command{
		Use: "restore TOPIC|ID", Short: "Bring a topic back with its records, configuration and committed offsets", Args: oneTrashEntry,
		RunE: func(cmd *cobra.Command, args []string) error {
			if replace {
				return flags.request(cmd, args[0], trash.Replace, "restored")
			}
			return flags.request(cmd, args[0], trash.Restore, "restored")
		},
	}
	restore.Flags().BoolVar(&replace, "replace", false, "if another topic has the name by now, move that one to the trash")
	cmd.AddCommand(restore, &cobra.Command{
		Use: "list", Short: "List the topics in the trash, the oldest first", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return flags.list(cmd.OutOrStdout()) },
	}, &cobra.Command{
		Use: "purge TOPIC|ID", Short: "Delete a topic in the trash for good", Args: oneTrashEntry,
		RunE: func(cmd *cobra.Command, args []string) error {
			return flags.request(cmd, args[0], trash.Purge, "purged")
		},
	})
	return cmd
}

func oneTrashEntry(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("%s takes one topic name or id from kaas trash list, got %q", cmd.CommandPath(), args)
	}
	return nil
}

// open finds the trash. It is in the log directory that holds the resources.
func (f *trashFlags) open() (trash.Dir, *config.Broker, error) {
	var files []string
	if f.file != "" {
		files = append(files, f.file)
	}
	cfg, _, err := config.LoadBroker(files, os.Environ(), f.overrides) // the warnings are for the broker's log
	if err != nil {
		return trash.Dir{}, nil, err
	}
	for _, name := range []string{layout.TrashName, layout.ResourcesName} {
		for _, dir := range cfg.LogDirs {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				return trash.Dir{FS: vfs.OS, Path: filepath.Join(dir, layout.TrashName)}, cfg, nil
			} else if !errors.Is(err, os.ErrNotExist) {
				return trash.Dir{}, nil, err
			}
		}
	}
	return trash.Dir{}, nil, fmt.Errorf("no data of a broker in %q; pass --config FILE or --override log.dirs=DIR", strings.Join(cfg.LogDirs, ","))
}

func (f *trashFlags) list(out io.Writer) error {
	dir, cfg, err := f.open()
	if err != nil {
		return err
	}
	entries, unreadable := dir.List()
	retentionMs, err := dir.RetentionMs()
	if err != nil { // no broker has written it yet
		retentionMs = cfg.TopicTrashRetentionMs
	}
	requests, err := dir.Requests()
	if err != nil {
		return err
	}
	pending := map[meta.UUID]string{}
	for _, r := range requests {
		pending[r.ID] = strings.TrimPrefix(string(r.Action), ".")
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	rows := []string{"TOPIC\tID\tPARTITIONS\tBYTES\tOFFSETS\tREMOVED\tEXPIRES\tPENDING"}
	for _, e := range entries {
		expires := "never"
		if expiry, ok := e.Expiry(retentionMs); ok {
			expires = expiry.Format(time.RFC3339)
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%d\t%d\t%d\t%s\t%s\t%s", e.Name(), e.ID(), e.Partitions(), e.SizeBytes, len(e.Offsets),
			e.RemovedAt.Format(time.RFC3339), expires, cmp.Or(pending[e.ID()], "-")))
	}
	_, err = fmt.Fprintln(table, strings.Join(rows, "\n"))
	return errors.Join(err, table.Flush(), unreadable)
}

// findTrashEntry finds the one entry with this topic name or id.
func findTrashEntry(dir trash.Dir, wanted string) (*trash.Entry, error) {
	entries, unreadable := dir.List()
	entries = slices.DeleteFunc(entries, func(e *trash.Entry) bool { return e.Name() != wanted && e.ID().String() != wanted })
	switch len(entries) {
	case 0:
		return nil, errors.Join(fmt.Errorf("%q is not in the trash %s; see kaas trash list", wanted, dir.Path), unreadable)
	case 1:
		return entries[0], nil
	}
	return nil, fmt.Errorf("the trash has %d topics named %s; give the id from kaas trash list", len(entries), wanted)
}

// request leaves a request for the broker and waits for its answer.
func (f *trashFlags) request(cmd *cobra.Command, wanted string, action trash.Action, done string) error {
	dir, _, err := f.open()
	if err != nil {
		return err
	}
	entry, err := findTrashEntry(dir, wanted)
	if err != nil {
		return err
	}
	request := trash.Request{ID: entry.ID(), Action: action}
	if err := dir.Submit(request); err != nil {
		return fmt.Errorf("the request cannot be written; run this as the broker's user: %w", err)
	}
	poll, deadline := time.NewTicker(limits.TrashPoll/20), time.Now().Add(limits.TrashRequestWait)
	defer poll.Stop()
	for now := time.Now(); now.Before(deadline); now = <-poll.C {
		switch answered, refusal, err := dir.Outcome(request); {
		case refusal != "":
			return errors.Join(fmt.Errorf("topic %s is not %s: %s", entry.Name(), done, refusal), err)
		case err != nil:
			return err
		case answered:
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "topic %s (id %s) is %s\n", entry.Name(), entry.ID(), done)
			return err
		}
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "topic %s (id %s) is not %s yet; the request stays, and the broker carries it out when it runs\n", entry.Name(), entry.ID(), done)
	return err
}
