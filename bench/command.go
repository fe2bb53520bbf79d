package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kaas/bench/driver"
	"kaas/bench/generator"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

// options are what a run can be told.
type options struct {
	Broker         string // the binary under measurement
	DataParent     string // a directory is made and removed below it for each child
	Results        string // where the row goes; empty: nowhere
	Rows           string // scenarios by name; empty: the headline
	Bytes          int64  // moved in each measured run
	RecoveryBytes  int64  // written before kill -9
	WithoutProfile string // the binary built without profiles/default.pgo
	Children       *children
	Meter          *meter
	Rounds         int            // each is one A B B A
	Starts         int            // measured starts
	memory         *rig.Memory    // of the runs; nil where time is not measured
	Prefix         []string       // before the broker's command line: valgrind and its options
	keyStore       *keyStore      // if set, brokers also serve TLS and loads use it
	network        *networkVolume // if set, the logs of a cluster are on its mounts
	brokerFlags    []string       // after the word broker
	settings       []string       // of both brokers of a comparison
	kafkaSettings  []string       // of Kafka alone
	host           string         // of the brokers' listeners; empty: a loopback address
	CPUProfiles    string         // the directory for profiles of the share scenarios; empty: none are taken
	pprofAddress   string         // of kaas, for CPUProfiles
	Topics         int            // in cluster-topics; cluster-failover has a fifth as many partitions
	Headline       headlineOptions
	headline       *headline // started before the first scenario that needs it
	Volume         volumeOptions
	cloud          *cloudVolume
	onCloud        bool // DataParent is on that volume

	scenario string          // the name of the running one
	ctx      context.Context // of the running scenario; ends when that is given up
}

// check refuses headline flags with which nothing can be measured; checkFlags has the others.
func (o options) check() error {
	switch {
	case o.Headline.RunTime <= 0:
		return fmt.Errorf("--run-time %v: allowed is a positive duration", o.Headline.RunTime)
	case o.Headline.Rival != kafkaRival && o.Headline.Rival != noRival:
		return fmt.Errorf("--rival %s: allowed is kafka or none; kaas bench compare takes the address of a running broker", o.Headline.Rival)
	}
	return nil
}

const benchHelp = `Benchmark the broker against Apache Kafka and this machine's limits.

Without --rows it measures the headline table, in about 15 minutes. kaas and Kafka run
with their default settings, so kaas syncs before it acknowledges and Kafka does not.
Kafka needs Java and Maven; without them, its rows are marked as not measured.

Each load alternates between the brokers and a floor: a loop that appends and calls
fdatasync, or a raw loop (socket read, CRC32C, append, and the cheaper of sendfile and
mmap+write). Each result row has its commit, host and spread.
A failed scenario is reported as a row, and makes the exit code 1.

Run it on an otherwise idle machine. --rows jobs times everyday jobs beside Kafka.
--rows all runs the scenarios against this machine's limits, in about 10 minutes. You
can run scenarios in parts and combine the results with bench table. Ctrl-C keeps the
rows of the finished scenarios.

The three-brokers and cluster-* scenarios need KUBERNETES_BIN, a directory
with etcd, kube-apiserver and kubectl. The bucket-* scenarios run in the repository, and
install an S3 server with micromamba. The cloud-* scenarios and readme-cloud simulate a
cloud disk, which needs root, FUSE and loop devices.

For a running broker of any implementation, bench load generates client load, bench
frames measures peak throughput, and bench compare --rival host:port runs the same
loads on it and on kaas.

All commands except load and frames run the program kaas-bench, which must be beside
kaas or in PATH.`

// Command is `kaas bench`.
func Command() *cobra.Command {
	o := options{}
	var megabytes, recoveryMegabytes int64
	var list bool
	command := &cobra.Command{
		Use:   "bench",
		Short: generator.BenchSummary,
		Long:  benchHelp,
		Example: `  # The headline table for this binary's broker; results go to bench/results
  kaas bench

  # Some scenarios, without Kafka; --list prints their names
  kaas bench --rows produce-4,ack-latency --rival none

  # Show the latest results of each scenario
  kaas bench table

  # A short run that saves no results
  kaas bench --megabytes 256 --rounds 1 --results ''`,
		Args:    cobra.NoArgs,
		PreRunE: checkFlags,
		RunE: func(command *cobra.Command, _ []string) error {
			o.Bytes, o.RecoveryBytes = megabytes*1_000_000, recoveryMegabytes*1_000_000
			if !command.Flags().Changed("load-runs") {
				o.Volume.Runs = defaultLoadRuns(o.Rows)
			}
			if list {
				return listScenarios(o.Rows, command.OutOrStdout())
			}
			ctx, stop := generator.UntilSignal(command.Context())
			defer stop()
			return runAll(ctx, o, command.OutOrStdout())
		},
	}
	self, err := os.Executable()
	if err != nil {
		self = os.Args[0]
	}
	self = cmp.Or(os.Getenv(generator.BrokerVariable), self)
	flags := command.Flags()
	flags.StringVar(&o.Broker, "broker", self, "kaas binary to measure; it is started with the broker command and overrides")
	flags.StringVar(&o.DataParent, "data", os.TempDir(), "directory for temporary data directories")
	flags.StringVar(&o.Results, "results", filepath.Join("bench", "results"), "directory to which results are appended; empty saves none")
	flags.StringVar(&o.Rows, "rows", "", "comma-separated scenario names, regular expressions, or the groups headline, all, cluster, bucket, share, mirror, link, volumes, readme and page; empty runs headline")
	flags.StringVar(&o.Headline.Rival, "rival", kafkaRival, "kafka, or none to run the headline scenarios without Apache Kafka")
	flags.StringVar(&o.Headline.Launcher, "launcher", filepath.Join("e2e", "kafka", "broker"), "script that starts Apache Kafka from a server.properties")
	flags.DurationVar(&o.Headline.RowWarmUp, "row-warm-up", 10*time.Second, "longest warm-up of Kafka before each headline scenario; it ends when the JVM stops compiling")
	flags.DurationVar(&o.Headline.RunTime, "run-time", time.Second, "length of one run of a headline load; --megabytes can end it sooner")
	flags.DurationVar(&o.Headline.WarmUp, "warm-up", 35*time.Second, "added to --row-warm-up for the first scenario")
	flags.BoolVar(&list, "list", false, "list the scenarios, or those that --rows selects, and exit")
	flags.Int64Var(&megabytes, "megabytes", 500, "megabytes transferred in each measured run")
	flags.Int64Var(&recoveryMegabytes, "recovery-megabytes", 10_000, "megabytes written before the kill -9 in the recovery scenario")
	flags.StringVar(&o.WithoutProfile, "without-profile", filepath.Join("bin", "kaas-without-profile"), "the same program built with -pgo=off, for the pgo scenario")
	flags.IntVar(&o.Rounds, "rounds", 2, "number of A B B A rounds")
	flags.StringVar(&o.CPUProfiles, "cpu-profiles", "", "directory for CPU profiles of kaas, for which the share scenarios repeat each load")
	flags.IntVar(&o.Starts, "starts", 15, "number of broker starts to measure")
	flags.IntVar(&o.Topics, "kubernetes-topics", 10_000, "topics in cluster-topics; cluster-failover uses a fifth of them as partitions of each broker")
	o.Volume.addFlags(command)
	command.AddCommand(generator.Command(), syncLoopCommand(), generator.FramesCommand(), rawCommand(), compareCommand(self), goals.Command(), profileCommand(self), checkCommand(self), baselineCommand(self))
	return command
}

func listScenarios(rows string, out io.Writer) (err error) {
	listed := knownScenarios()
	if rows != "" {
		listed, err = selected(rows)
	}
	for _, s := range listed {
		fmt.Fprintf(out, "%-19s %4d s  %s\n", s.name, s.seconds, s.about)
	}
	return err
}

// compareCommand measures kaas against another broker.
func compareCommand(self string) *cobra.Command {
	o := compareOptions{}
	var megabytes int64
	var list bool
	command := &cobra.Command{
		Use:   "compare",
		Short: "Measure kaas and another broker side by side",
		Long: `Measure kaas and another broker side by side, in the order A B B A.

With --rival kafka, the Apache Kafka of the end-to-end tests is started (one KRaft
node with default settings) and its JIT compiler is warmed up. Any other value is the
address of a running broker. Each row states which side wrote durably.`,
		Example: `  # Against Apache Kafka
  kaas bench compare --rival kafka

  # Only two of the rows; --list prints their names
  kaas bench compare --rows 'storm;latency'

  # Against a running broker on this host
  kaas bench compare --rival 127.0.0.1:19092 --rival-pid 4711`,
		Args:    cobra.NoArgs,
		PreRunE: checkFlags,
		RunE: func(command *cobra.Command, _ []string) error {
			if list {
				fmt.Fprintln(command.OutOrStdout(), strings.Join(o.rowNames(), "\n"))
				return nil
			}
			o.Bytes = megabytes * 1_000_000
			if err := o.check(); err != nil {
				return err
			}
			ctx, stop := generator.UntilSignal(command.Context())
			defer stop()
			return runCompare(ctx, o, command.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.StringVar(&o.Broker, "broker", self, "kaas binary to measure")
	flags.StringVar(&o.Rival, "rival", "kafka", "kafka, or host:port of a running broker")
	flags.IntVar(&o.RivalPID, "rival-pid", 0, "process id of a running rival, to measure its CPU time")
	flags.StringVar(&o.Rows, "rows", "", "semicolon-separated substrings of row names; empty runs all")
	flags.StringVar(&o.Launcher, "launcher", filepath.Join("e2e", "kafka", "broker"), "script that starts Apache Kafka from a server.properties")
	flags.BoolVar(&o.TLS, "tls", false, "measure produce and fetch over TLS in place of the other rows; needs --rival kafka")
	flags.BoolVar(&list, "list", false, "list the rows and exit")
	flags.DurationVar(&o.WarmUp, "warm-up", 30*time.Second, "how long to warm up the rival with the selected loads")
	flags.DurationVar(&o.RowWarmUp, "row-warm-up", 2*time.Minute, "longest warm-up of the rival before each row; it ends when the JVM stops compiling")
	flags.StringVar(&o.DataParent, "data", os.TempDir(), "directory for temporary data directories")
	flags.StringVar(&o.Results, "results", filepath.Join("bench", "results"), "directory to which results are appended; empty saves none")
	flags.Int64Var(&megabytes, "megabytes", 500, "megabytes transferred in each measured run")
	flags.IntVar(&o.Rounds, "rounds", 2, "number of A B B A rounds")
	flags.Float64Var(&o.Rate, "rate", 1000, "records per second in the latency rows")
	flags.DurationVar(&o.Length, "seconds", 6*time.Second, "length of one latency run, in seconds")
	return command
}

// How the raw loop runs: it sends by sendfile, by mmap and writev, or by
// sendfile after forcing what it answers to stable storage.
const (
	rawSendfile = "sendfile"
	rawMapped   = "mmap"
	rawSync     = "sync"
)

// rawCommand is the raw loop's own process.
func rawCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "raw-loop ADDRESS DIRECTORY PARTITIONS sendfile|mmap|sync",
		Hidden: true,
		Args:   cobra.ExactArgs(4),
		RunE: func(_ *cobra.Command, arguments []string) error {
			partitions, err := strconv.Atoi(arguments[2])
			if err != nil {
				return err
			}
			switch how := arguments[3]; how {
			case rawSendfile, rawMapped, rawSync:
				return driver.RunRaw(arguments[0], arguments[1], partitions, how == rawMapped, how == rawSync)
			default:
				return fmt.Errorf("%q is not a mode of the raw loop", how)
			}
		},
	}
}
