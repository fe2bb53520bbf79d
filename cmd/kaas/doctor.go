package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"kaas/internal/tools/doctor"
	"kaas/internal/tools/volumecheck"
)

func doctorCommand() *cobra.Command {
	var repair bool
	var output, from string
	cmd := &cobra.Command{
		Use:   "doctor DIR...",
		Short: "Check or repair a data directory",
		Long: `Verifies every batch, index, snapshot, checkpoint and resource of the directories of log.dirs,
and names the file and position of each fault. It changes nothing, and brokers may be running.

With --repair, all brokers must be stopped. It saves every intact batch, says which offsets are
lost, and keeps the original of each file that it changes in DIR/kaas-repair. With --from, it
first restores the damaged and missing offsets from a backup of the same cluster and topics.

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
				return errors.New("--from takes the directory of a kaas backup, and needs --repair")
			}
			return runDoctor(cmd, doctor.Options{Dirs: args, From: from, Progress: doctor.Terminal(os.Stderr)}, repair, output == "json")
		},
	}
	cmd.Flags().BoolVar(&repair, "repair", false, "repair the faults; all brokers must be stopped")
	cmd.Flags().StringVar(&from, "from", "", "with --repair, restore the damaged offsets from this `directory` of kaas backup")
	cmd.Flags().StringVarP(&output, "output", "o", "text", "format of the report: text or json")
	cmd.AddCommand(doctorVolumeCommand())
	return cmd
}

// faultsFound is the error of a check that has found so many faults.
type faultsFound int

func (n faultsFound) Error() string { return fmt.Sprintf("faults found: %d", int(n)) }

const exitFaultsFound = 3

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
	return &cobra.Command{
		Use:   "volume PATH",
		Short: "Check whether several brokers can share a volume",
		Long: `Checks the mount options, free space, fsync, exclusive create, rename, hard links, direct
reads, NFS version and NFS delegations of the volume that holds the directory PATH, and prints
a verdict. The exit code is 1 if a check fails.

Run it as the broker's user, on a broker's machine or in its pod. It writes about 1 MiB into
a temporary directory below PATH and removes it. Brokers may be running meanwhile.`,
		Example: "  kaas doctor volume /var/lib/kaas",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return fmt.Errorf("%s takes one directory, got %q", cmd.CommandPath(), args)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
			defer stop()
			report := volumecheck.Run(ctx, args[0])
			return errors.Join(report.Print(cmd.OutOrStdout()), report.Err())
		},
	}
}
