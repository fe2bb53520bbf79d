package bench

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

func (o *guardOptions) flags(command *cobra.Command, self string) {
	flags := command.Flags()
	flags.StringVar(&o.Broker, "broker", self, "kaas binary to check")
	flags.StringVar(&o.Instrumented, "instrumented", filepath.Join("bin", "kaas-valgrind"), "the same program, linked with its symbols")
	flags.StringVar(&o.DataParent, "data", os.TempDir(), "directory for temporary data directories")
	flags.StringVar(&o.Baseline, "baseline", filepath.Join("bench", "baselines", "guard.ndjson"), "without --base: file with a baseline from this machine")
	flags.StringVar(&o.Base, "base", "", "kaas binary to compare with")
	flags.StringVar(&o.BaseInstrumented, "base-instrumented", filepath.Join("bin", "base", "kaas-valgrind"),
		"the base, built like --instrumented")
	flags.StringVar(&o.BaseName, "base-name", "base", "commit of the base; accepted regressions hold only against it")
	flags.StringVar(&o.Accepted, "accepted", filepath.Join("bench", "baselines", "accepted.ndjson"),
		"with --base: file with the accepted regressions")
	flags.StringVar(&o.Only, "only", "", "a regular expression: measure only the checks whose name matches (size, memory, allocations, syscalls, instructions, share, time); "+
		"time/TEXT selects the timed loads with TEXT in their name, and time/cloud those on a simulated disk")
	flags.IntVar(&o.Rounds, "rounds", 3, "number of A B B A rounds of each timed load; with --base, unclear rows get more")
}

// checkCommand is the regression guard.
func checkCommand(self string) *cobra.Command {
	o := guardOptions{}
	command := &cobra.Command{
		Use:   "check",
		Short: "Fail when a build is worse than its base",
		Long: `Fail when a build is worse than its base. make bench-check builds both and runs this.

The two binaries take turns on this machine. Latency, throughput, CPU and device writes
fail when they are worse beyond the spread of the run. Idle memory, allocations, system
calls (counted by strace) and instructions (counted by valgrind) have fixed tolerances.
The binary's size has a ceiling. An improvement never fails.

Without --base, the counts and the CPU time per byte are compared with the file that
kaas bench baseline wrote.`,
		Example: `  # Latency, throughput, CPU and device writes against the installed release
  kaas bench check --base /usr/bin/kaas --only time

  # The counts of system calls against a saved baseline
  kaas bench check --only syscalls`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			return checkAll(command.Context(), o, command.OutOrStdout())
		},
	}
	o.flags(command, self)
	command.Flags().BoolVar(&o.SteadyOnly, "steady-only", false,
		"only print the timed rows that vary much on a shared machine, and fail on the others")
	return command
}

// baselineCommand writes what checkCommand compares with.
func baselineCommand(self string) *cobra.Command {
	o := guardOptions{}
	command := &cobra.Command{
		Use:     "baseline",
		Short:   "Accept the rows that are worse than --base, or without it save a baseline",
		Example: `  kaas bench baseline --reason 'replies carry a CRC now: 12 instructions'`,
		Args:    cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			return saveBaseline(command.Context(), o, command.OutOrStdout())
		},
	}
	o.flags(command, self)
	command.Flags().StringVar(&o.Reason, "reason", "", "why the results changed; saved with each row")
	return command
}
