package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"kaas/internal/archive/backup"
	"kaas/meta/config"
)

// backupFlags are shared by backup and restore, which find the log directories as `kaas trash` does.
type backupFlags struct {
	trashFlags
	throttleMiB float64
	full        bool
}

func (f *backupFlags) register(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&f.file, "config", "", "the broker's configuration `file`")
	cmd.Flags().StringArrayVar(&f.overrides, "override", nil, "a broker setting as `key=value`, such as log.dirs=/var/lib/kaas; may be repeated")
	cmd.Flags().Float64Var(&f.throttleMiB, "throttle", 0, "copy at most this many `MiB` per second; 0 means no limit")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return fmt.Errorf("%s takes the backup directory, got %q", cmd.CommandPath(), args)
		}
		return nil
	}
	return cmd
}

// strictConfig refuses an override without effect: after a misspelt log.dirs, the command would
// work on another directory.
func (f *backupFlags) strictConfig() (*config.Broker, error) {
	var files []string
	if f.file != "" {
		files = append(files, f.file)
	}
	cfg, warnings, err := config.LoadBroker(files, os.Environ(), f.overrides)
	if err != nil {
		return nil, err
	}
	for _, override := range f.overrides {
		key, _, _ := strings.Cut(override, "=")
		for _, w := range warnings {
			if slices.Contains(w.Keys, strings.TrimSpace(key)) && config.BrokerKey(strings.TrimSpace(key)) == nil {
				return nil, fmt.Errorf("--override %q is unknown or has no effect; correct or remove it (%s)", key, w.Message)
			}
		}
	}
	return cfg, nil
}

func (f *backupFlags) run(cmd *cobra.Command, dir string, do func(context.Context, backup.Options) (backup.Summary, error)) (backup.Summary, []string, error) {
	if !(f.throttleMiB >= 0 && f.throttleMiB < 1<<30) {
		return backup.Summary{}, nil, fmt.Errorf("--throttle is %v; give MiB per second, or 0 for no limit", f.throttleMiB)
	}
	cfg, err := f.strictConfig()
	if err != nil {
		return backup.Summary{}, nil, err
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process
	summary, err := do(ctx, backup.Options{
		Dir: dir, LogDirs: cfg.LogDirs, BytesPerSecond: int64(math.Ceil(f.throttleMiB * (1 << 20))), Progress: cmd.ErrOrStderr(),
		Full: f.full, NodeID: cfg.NodeID, ForceNodeID: cfg.IsSet("node.id"),
	})
	return summary, cfg.LogDirs, err
}

func describeBackup(s backup.Summary) string {
	return fmt.Sprintf("backup %d of cluster %s, begun %s: %d partitions, %s", s.Number, s.ClusterID, s.Began.Format(time.RFC3339), s.Partitions, backup.FormatBytes(s.SizeBytes))
}

func backupCommand() *cobra.Command {
	var flags backupFlags
	cmd := flags.register(&cobra.Command{
		Use:   "backup DIR",
		Short: "Take a consistent, incremental copy of a running broker or cluster",
		Long: `Copies records, committed offsets, transactions, resources and the trash into DIR, which
is empty or holds an earlier backup of the same cluster. Only new bytes are copied. The
earlier backup is replaced when the new one is complete, and only then is the exit code 0.

Run it on the broker's machine or in a pod that mounts its volumes. It reads log.dirs from
--config, KAFKA_ environment variables and --override; the default is ./kaas-data.`,
		Example: "  kaas backup /mnt/backup/kaas --config server.properties --throttle 100",
		RunE: func(cmd *cobra.Command, args []string) error {
			s, _, err := flags.run(cmd, args[0], backup.Take)
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s; copied %s\n", describeBackup(s), backup.FormatBytes(s.CopiedBytes))
			}
			return err
		},
	})
	cmd.Flags().BoolVar(&flags.full, "full", false, "copy everything again, such as after damage to the backup")
	return cmd
}

func restoreCommand() *cobra.Command {
	var flags backupFlags
	var verify bool
	cmd := flags.register(&cobra.Command{
		Use:   "restore DIR",
		Short: "Restore a backup into empty log directories",
		Long: `Writes the backup in DIR into log.dirs and checks every checksum. The log directories
must be empty. No broker starts on them until the restore has finished, and an interrupted
restore can be run again. A cluster's backup becomes the directory of a standalone broker.

log.dirs comes from --config, KAFKA_ environment variables and --override; the default is
./kaas-data.`,
		Example: "  kaas restore /mnt/backup/kaas --config server.properties\n  kaas restore /mnt/backup/kaas --verify-only",
		RunE: func(cmd *cobra.Command, args []string) error {
			do := backup.Restore
			if verify {
				do = backup.Verify
			}
			s, dirs, err := flags.run(cmd, args[0], do)
			if err != nil {
				return err
			}
			result := fmt.Sprintf("restored into %s for node.id %d", strings.Join(dirs, ","), s.NodeID)
			if verify {
				result = "intact"
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s; %s\n", describeBackup(s), result)
			return err
		},
	})
	cmd.Flags().BoolVar(&verify, "verify-only", false, "check the backup's checksums and write nothing")
	return cmd
}
