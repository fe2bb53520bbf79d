//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"kaas/archive/stores"
	"kaas/cmd/kaas/doctor"
	"kaas/cmd/kaas/volumecheck"
	"kaas/internal/objstore"
)

func doctorCommand() *cobra.Command {
	var repair, readObjects bool
	var output, from, bucket, configFile string
	cmd := &cobra.Command{
		Use:   "doctor DIR...",
		Short: "Check or repair a data directory",
		Long: `Verifies every batch, index, snapshot, checkpoint and resource of the directories of log.dirs,
and names the file and position of each fault. It changes nothing, and brokers may be running.

With --repair, all brokers must be stopped. It saves every intact batch, says which offsets are
lost, and keeps the original of each file that it changes in DIR/kaas-repair. With --from, it
first restores the damaged and missing offsets from a backup of the same cluster and topics.

Remote segments are checked against the bucket if there is one: --bucket, a URL in --from,
or object.storage.url in --config or the environment. A repair then rebuilds a lost list of them.

The exit code is 0 if there are no faults or all were repaired, 3 if there are faults, and 1 if
the check or the repair could not be completed.`,
		Example: "  kaas doctor /var/lib/kaas\n  kaas doctor --repair /var/lib/kaas\n  kaas doctor --repair --from /mnt/backup/kaas /var/lib/kaas",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return errors.New("kaas doctor takes the directories of log.dirs; see kaas doctor --help")
			}
			if output != "text" && output != "json" {
				return fmt.Errorf("--output is text or json, not %q", output)
			}
			if cmd.Flags().Changed("from") && (from == "" || !repair) {
				return errors.New("--from takes the directory or URL of a kaas backup, and needs --repair")
			}
			options := doctor.Options{Dirs: args, From: from, ReadObjects: readObjects, Progress: doctor.Terminal(os.Stderr)}
			if err := findBucket(&options, bucket, configFile); err != nil {
				return err
			}
			return runDoctor(cmd, options, repair, output == "json")
		},
	}
	cmd.Flags().BoolVar(&repair, "repair", false, "repair the faults; all brokers must be stopped")
	cmd.Flags().StringVar(&from, "from", "", "with --repair, restore the damaged offsets from this `backup`: a directory, "+objstore.Forms)
	cmd.Flags().StringVar(&bucket, "bucket", "", "check remote segments against this `URL`, "+objstore.Forms)
	cmd.Flags().StringVar(&configFile, "config", "", "the broker's configuration `file`, for its object.storage.url")
	cmd.Flags().BoolVar(&readObjects, "read-objects", false, "download all remote segments and verify their checksums")
	cmd.Flags().StringVarP(&output, "output", "o", "text", "format of the report: text or json")
	cmd.AddCommand(doctorVolumeCommand())
	return cmd
}

// findBucket sets the bucket that the flags or the broker's configuration name, if any.
func findBucket(o *doctor.Options, url, configFile string) error {
	if objstore.IsURL(o.From) {
		if url != "" && url != o.From {
			return errors.New("--bucket and --from name different buckets; leave --bucket out")
		}
		url = o.From
	}
	if url == "" && (configFile != "" || os.Getenv("KAFKA_OBJECT_STORAGE_URL") != "") {
		cfg, err := (&backupFlags{trashFlags: trashFlags{file: configFile}}).strictConfig()
		if err != nil {
			return err
		}
		url = cfg.ObjectStorageURL
	}
	if url == "" && o.ReadObjects {
		return errors.New("--read-objects needs a bucket; add --bucket " + objstore.Forms)
	} else if url == "" {
		return nil
	}
	parsed, err := objstore.ParseURL(url)
	if err == nil {
		o.Bucket = stores.Open(parsed)
	}
	return err
}

// faultsFound is the error of a check that has found so many faults.
type faultsFound int

func (n faultsFound) Error() string { return fmt.Sprintf("faults found: %d", int(n)) }

const exitFaultsFound = 3

func (faultsFound) exitStatus() int { return exitFaultsFound }

func runDoctor(cmd *cobra.Command, options doctor.Options, repair, asJSON bool) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	run := doctor.Check
	if repair {
		run = doctor.Repair
	}
	report, err := run(ctx, options)
	if report == nil {
		return err
	}
	if asJSON {
		encoder := json.NewEncoder(cmd.OutOrStdout())
		encoder.SetIndent("", "  ")
		err = errors.Join(err, encoder.Encode(report))
	} else {
		err = errors.Join(err, report.Print(cmd.OutOrStdout()))
	}
	switch {
	case err != nil:
		return err
	case report.Count(doctor.Fault) > 0:
		return faultsFound(report.Count(doctor.Fault))
	case report.Count(doctor.Unchecked) > 0:
		return fmt.Errorf("files that could not be checked: %d", report.Count(doctor.Unchecked))
	}
	return nil
}

func doctorVolumeCommand() *cobra.Command {
	var options volumecheck.Options
	cmd := &cobra.Command{
		Use:   "volume PATH",
		Short: "Check whether several brokers can share a volume, and estimate what it can carry",
		Long: `Checks the mount options, free space, fsync, exclusive create, rename, hard links, direct
reads, NFS version and NFS delegations of the volume that holds the directory PATH, and prints
a verdict. The exit code is 1 if a check fails. On CephFS it also names the settings that a
failover depends on; those that a client cannot see are notes.

One client cannot tell whether another sees its writes at once, which the fence needs. Mount
the volume twice and pass --second-mount to run the proof that brokers run when they join.

It then measures latency, bandwidth, operations a second and file syncs, and estimates the ack
latency and the MB/s that producers can get. This load test saturates the volume. It is skipped
if a broker may be running in PATH, above it or directly below it. If one runs elsewhere on the
volume, use --duration 0. The checks do not disturb a broker.

Run it as the broker's user, on a broker's machine or in its pod. It works in a temporary
directory below PATH and removes it. The checks take about 2 MiB, and the load test at most
256 MiB and less than half of the free space.`,
		Example: "  kaas doctor volume /var/lib/kaas\n  kaas doctor volume /mnt/new --duration 30m",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := oneArgument(cmd, args, "a directory on the volume"); err != nil {
				return err
			}
			if d := options.Duration; d != 0 && (d < time.Second || d > 24*time.Hour) {
				return fmt.Errorf("--duration must be between 1s and 24h, or 0 to measure nothing, got %v", d)
			}
			if cmd.Flags().Changed("second-mount") {
				return checkSecondMount(options.SecondMount)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
			defer stop()
			options.Saturating = func() { cmd.PrintErrf("measuring the volume for %v\n", options.Duration) }
			report := volumecheck.Run(ctx, args[0], options)
			return errors.Join(report.Print(cmd.OutOrStdout()), report.Err())
		},
	}
	cmd.Flags().DurationVar(&options.Duration, "duration", 10*time.Second, "length of the load test; 0 runs only the checks")
	cmd.Flags().StringVar(&options.SecondMount, "second-mount", "", "the same `directory` on another mount of the volume, to prove the fence between the two")
	cmd.Flags().BoolVar(&options.Force, "force", false, "run the load test also beside a broker, which slows its clients, or after a failed check")
	return cmd
}

// checkSecondMount keeps a mistyped path from becoming a verdict on the volume.
func checkSecondMount(path string) error {
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return fmt.Errorf("--second-mount takes the same directory on another mount, got %q: %w", path, err)
	}
	return nil
}
