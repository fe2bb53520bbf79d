//go:build linux

package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"kaas/cluster/lifecycle"
	"kaas/cluster/trash"
	"kaas/cmd/kaas/cli"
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
offsets, for topic.trash.retention.ms (24 hours by default). On a standalone broker, putting
the manifest back restores it too.

Run these commands on the broker's machine or, with kubectl exec, in its pod. They read
log.dirs from --config, KAFKA_ environment variables and --override; the default is
./kaas-data. A running broker processes restore and purge within a second. A stopped
broker does so at its next start. In cluster mode, a restore needs the operator.`,
		Example: trashExamples,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().StringVar(&flags.file, "config", "", "the broker's configuration `file`")
	cmd.PersistentFlags().StringArrayVar(&flags.overrides, "override", nil, "a broker setting as `key=value`, such as log.dirs=/var/lib/kaas; may be repeated")
	var replace bool
	restore := &cobra.Command{
		Use: "restore TOPIC|ID", Short: "Restore a topic with its records, configuration and committed offsets", Args: oneTrashEntry,
		RunE: func(cmd *cobra.Command, args []string) error {
			if replace {
				return flags.request(cmd, args[0], trash.Replace)
			}
			return flags.request(cmd, args[0], trash.Restore)
		},
	}
	restore.Flags().BoolVar(&replace, "replace", false, "if another topic has the same name, move that topic to the trash")
	var yes bool
	purge := &cobra.Command{
		Use: "purge TOPIC|ID", Short: "Permanently delete a topic that is in the trash", Args: oneTrashEntry,
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, err := flags.config()
			if err != nil {
				return err
			}
			// A KAFKA_ variable wins over --config, as it does for the broker.
			place := "the trash in " + strings.Join(cfg.LogDirs, ",")
			if !yes {
				question := "Permanently delete " + args[0] + " from " + place + ", with all records?"
				if err := cli.Confirm(cmd.InOrStdin(), cmd.ErrOrStderr(), question); err != nil {
					return err
				}
			}
			if err := flags.request(cmd, args[0], trash.Purge); err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.ErrOrStderr(), "kaas: this was", place)
			return err
		},
	}
	purge.Flags().BoolVarP(&yes, "yes", "y", false, yesUsage)
	cmd.AddCommand(restore, purge, &cobra.Command{
		Use: "list", Short: "List the topics in the trash, oldest first", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return flags.list(cmd.OutOrStdout()) },
	})
	return cmd
}

func oneTrashEntry(cmd *cobra.Command, args []string) error {
	return oneArgument(cmd, args, "a topic's name or id from kaas trash list")
}

// config reads the broker's settings.
func (f *trashFlags) config() (*config.Broker, error) {
	var files []string
	if f.file != "" {
		files = append(files, f.file)
	}
	cfg, _, err := config.LoadBroker(files, os.Environ(), f.overrides) // the warnings are for the broker's log
	return cfg, err
}

func (f *trashFlags) list(out io.Writer) error {
	cfg, err := f.config()
	if err != nil {
		return err
	}
	return lifecycle.WithTrash(cfg.LogDirs, func(t trash.Client) error { return t.WriteTable(out, cfg.TopicTrashRetentionMs) })
}

// request leaves a request for the broker and waits for its answer.
func (f *trashFlags) request(cmd *cobra.Command, wanted string, action trash.Action) error {
	cfg, err := f.config()
	if err != nil {
		return err
	}
	return lifecycle.WithTrash(cfg.LogDirs, func(t trash.Client) error { return t.SubmitAndWait(cmd.OutOrStdout(), wanted, action) })
}
