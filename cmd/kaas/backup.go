//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"kaas/archive/backup"
	"kaas/archive/stores"
	"kaas/internal/objstore"
	"kaas/internal/text"
	"kaas/meta/config"
)

// backupFlags are shared by backup and restore, which find the log directories as `kaas trash` does.
type backupFlags struct {
	trashFlags
	throttleMiB float64
}

func (f *backupFlags) register(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&f.file, "config", "", "the broker's configuration `file`")
	cmd.Flags().StringArrayVar(&f.overrides, "override", nil, "a broker setting as `key=value`, such as log.dirs=/var/lib/kaas; may be repeated")
	cmd.Flags().Float64Var(&f.throttleMiB, "throttle", 0, "copy at most this many `MiB` per second; 0 means no limit")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		return oneArgument(cmd, args, "the backup's directory, "+objstore.Forms)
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

// options makes no request and changes nothing.
func (f *backupFlags) options(cmd *cobra.Command, place string) (o backup.Options, cfg *config.Broker, err error) {
	if !(f.throttleMiB >= 0 && f.throttleMiB < 1<<30) {
		return o, nil, fmt.Errorf("--throttle is %v; give MiB per second, or 0 for no limit", f.throttleMiB)
	}
	if cfg, err = f.strictConfig(); err != nil {
		return o, nil, err
	}
	o = backup.Options{LogDirs: cfg.LogDirs, BytesPerSecond: int64(math.Ceil(f.throttleMiB * (1 << 20))), Progress: cmd.ErrOrStderr()}
	o.Dir, o.Bucket, err = backupPlace(place)
	return o, cfg, err
}

// backupPlace returns either a directory or a bucket.
func backupPlace(argument string) (dir string, store objstore.Store, err error) {
	if !objstore.IsURL(argument) {
		return argument, nil, nil
	}
	url, err := objstore.ParseURL(argument)
	if err != nil {
		return "", nil, err
	}
	return "", stores.Open(url), nil
}

// untilSignal returns a context that the first signal ends. A second one ends the process.
func untilSignal(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

func describeBackup(o backup.Options, s backup.Summary) string {
	description := fmt.Sprintf("backup %d of cluster %s, begun %s", s.Number, s.ClusterID, s.Began.Format(time.RFC3339))
	if o.Bucket != nil {
		description = fmt.Sprintf("cut of cluster %s at %s", s.ClusterID, backup.FormatTime(s.Began))
	}
	description += fmt.Sprintf(": %d partitions", s.Partitions)
	if s.Stale > 0 {
		description += fmt.Sprintf(" (%d stale)", s.Stale)
	}
	return description + ", " + text.SizeUpToMiB(s.SizeBytes)
}

const bucketAccessHelp = `For s3://, credentials come from the AWS SDK's standard sources, and another server's address
from AWS_ENDPOINT_URL. For azblob://, set AZURE_STORAGE_ACCOUNT with AZURE_STORAGE_KEY,
AZURE_STORAGE_SAS_TOKEN or a workload identity, or set AZURE_STORAGE_CONNECTION_STRING.`

func backupCommand() *cobra.Command {
	var flags backupFlags
	var full, force, release bool
	cmd := flags.register(&cobra.Command{
		Use:   "backup DIR|s3://BUCKET/PREFIX|azblob://CONTAINER/PREFIX",
		Short: "Take a consistent, incremental copy of a running broker or cluster",
		Long: `Copies records, committed offsets, transactions, resources and the trash into a directory or
a bucket, which is empty or holds an earlier backup of the same cluster. Only new bytes are
copied. The exit code is 0 once the backup is complete. It then replaces the earlier one in
a directory; a bucket keeps earlier ones for its restore window.

Run it on the broker's machine or in a pod that mounts its volumes. It reads log.dirs from
--config, KAFKA_ environment variables and --override; the default is ./kaas-data.

` + bucketAccessHelp,
		Example: "  kaas backup /mnt/backup/kaas --config server.properties --throttle 100\n  kaas backup s3://backups/kaas --config server.properties",
		RunE: func(cmd *cobra.Command, args []string) error {
			o, _, err := flags.options(cmd, args[0])
			if err != nil {
				return err
			}
			if (force || release) && o.Bucket == nil {
				return fmt.Errorf("--force and --release need %s, but %q is a directory", objstore.Forms, args[0])
			}
			if force && release {
				return errors.New("run --force first, and --release once the other volume is no longer needed")
			}
			ctx, stop := untilSignal(cmd)
			defer stop()
			o.Full, o.TakePrefix, o.Release = full, force, release
			s, err := backup.Take(ctx, o)
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s; copied %s\n", describeBackup(o, s), text.SizeUpToMiB(s.CopiedBytes))
			}
			if err == nil && force {
				fmt.Fprintf(o.Progress, "%s belongs to this volume now\n", o.Bucket)
			}
			if err == nil && release {
				fmt.Fprintf(o.Progress, "%s reserves no segments for other volumes now\n", o.Bucket)
			}
			return err
		},
	})
	cmd.Flags().BoolVar(&full, "full", false, "copy everything again, such as after damage to the backup")
	cmd.Flags().BoolVar(&force, "force", false,
		"take the prefix for this volume, although it is a copy or another volume has it; implies --full")
	cmd.Flags().BoolVar(&release, "release", false,
		"let the tiered segments expire that are reserved for other copies of this volume")
	return cmd
}
