package generator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"kaas/internal/flags"
)

// Command is `kaas bench load`.
func Command() *cobra.Command {
	plan := DefaultPlan()
	var ndjson, html string
	var quiet bool
	command := &cobra.Command{
		Use:   "load",
		Short: "Generate load on any Kafka-compatible broker and measure latency",
		Long: `Generate load on any Kafka-compatible broker and measure latency.

With --rate the load is open-loop: records are sent on a schedule and latency is
measured from the scheduled time, so a stall counts against every delayed record.
Without it the load is closed-loop: each producer keeps --in-flight records in flight.

Ctrl-C ends the run early and prints the results so far.`,
		Example: `  # 20,000 records of 1 KB per second, consumed at the tail, with a page of plots
  kaas bench load --bootstrap 127.0.0.1:9092 --rate 20000 --duration 60s --html load.html

  # Maximum throughput, compressed
  kaas bench load --payload compressible --compression zstd --linger 5ms

  # A backlog of a million records, then two consumers that read it
  kaas bench load --records 1000000 --backlog

  # A cluster with authentication, using the same file as Kafka's tools
  kaas bench load --bootstrap broker:9092 --command-config client.properties --group bench

  # 200 producers of small keyed records, 1000 idle connections, 50 new ones per second
  kaas bench load --producers 200 --rate 20000 --value-bytes 100 --keys 10000 --idle-connections 1000 --churn 50`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			plan.settle(command.Flags().Changed)
			if err := plan.applyCommandConfig(command.Flags().Changed("bootstrap"), command.ErrOrStderr()); err != nil {
				return err
			}
			if err := errors.Join(checkWritable(ndjson), checkWritable(html)); err != nil {
				return err
			}
			out := command.OutOrStdout()
			ctx, stop := UntilSignal(command.Context())
			defer stop()
			var screen io.Writer
			if !quiet {
				screen = os.Stderr
			}
			show := progressTo(screen, terminalWidth(os.Stderr))
			result, err := Run(ctx, plan, show)
			if show != nil {
				fmt.Fprintln(os.Stderr)
			}
			// Nothing was sent or read: then there is nothing to show but why.
			if result == nil || err != nil && result.Summary.Acked == 0 && result.Summary.Consumed == 0 {
				return err
			}
			return errors.Join(err, result.report(out, ndjson, html))
		},
	}
	planFlags(command, &plan)
	flags := command.Flags()
	flags.StringVar(&ndjson, "ndjson", "", "write one line per interval and a summary to this file; - writes to stdout instead of the table")
	flags.StringVar(&html, "html", "", "write a page with plots to this file")
	flags.BoolVar(&quiet, "quiet", false, "do not show progress on a terminal")
	return command
}

// report prints the table and writes the files that the flags name.
func (r *Result) report(out io.Writer, ndjson, html string) (err error) {
	if ndjson != "-" {
		fmt.Fprint(out, r.table())
	}
	if ndjson != "" {
		err = save(ndjson, out, r.writeNDJSON)
	}
	if html != "" {
		err = errors.Join(err, save(html, out, r.writePage))
	}
	return err
}

func planFlags(command *cobra.Command, p *Plan) {
	flagSet := command.Flags()
	flagSet.StringSliceVar(&p.Bootstrap, "bootstrap", p.Bootstrap, "brokers, separated by commas")
	flags.AliasBootstrapServer(flagSet)
	flagSet.StringVar(&p.CommandConfig, "command-config", "", "client properties file with the brokers, TLS and the login, as for Kafka's tools")
	flagSet.StringVar(&p.Topic, "topic", "", "topic to use, created if it does not exist; empty creates a new one")
	flagSet.BoolVar(&p.DeleteTopic, "delete-topic", false, "delete the topic at the end if this run created it")
	flagSet.Int32Var(&p.Partitions, "partitions", p.Partitions, "partitions of a newly created topic")
	flagSet.StringArrayVar(&p.TopicConfigs, "topic-config", nil, "`key=value` for a newly created topic; may be repeated")
	flagSet.DurationVar(&p.Duration, "duration", p.Duration, "length of the measurement; with --records, unlimited unless set")
	flagSet.DurationVar(&p.WarmUp, "warm-up", p.WarmUp, "unmeasured time before the measurement; with --records or --backlog, none unless set")
	flagSet.Int64Var(&p.Records, "records", 0, "stop after this many records; 0 is unlimited")
	flagSet.IntVar(&p.Producers, "producers", p.Producers, "number of producer clients")
	flagSet.Float64Var(&p.Rate, "rate", 0, "scheduled records per second over all producers; 0 runs closed-loop")
	flagSet.IntVar(&p.InFlight, "in-flight", p.InFlight, "records in flight per producer in a closed-loop run")
	flagSet.IntVar(&p.ValueBytes, "value-bytes", p.ValueBytes, "size of each record's value; 8 bytes or more carry the scheduled time for end-to-end latency")
	flagSet.StringVar(&p.Payload, "payload", p.Payload, "random, compressible or file:PATH")
	flagSet.IntVar(&p.Keys, "keys", 0, "number of distinct keys; 0 sends records without keys")
	flagSet.StringVar(&p.Acks, "acks", p.Acks, "0, 1 or all")
	flagSet.BoolVar(&p.Idempotent, "idempotent", p.Idempotent, "use idempotent producers; applies only with acks=all")
	flagSet.StringVar(&p.Compression, "compression", p.Compression, "none, gzip, snappy, lz4 or zstd")
	flagSet.DurationVar(&p.Linger, "linger", 0, "how long a batch waits for more records")
	flagSet.Int32Var(&p.BatchBytes, "batch-bytes", p.BatchBytes, "largest batch, in bytes")
	flagSet.IntVar(&p.Consumers, "consumers", p.Consumers, "number of consumer clients")
	flagSet.StringVar(&p.Group, "group", "", "consumer group; empty assigns partitions directly")
	flagSet.Float64Var(&p.Reading, "consume-rate", 0, "maximum records per second that consumers read, to make them lag; the rest stays unread")
	flagSet.BoolVar(&p.Backlog, "backlog", false, "start the consumers after the producers have finished")
	flagSet.IntVar(&p.Idle, "idle-connections", 0, "connections that are opened before the run and left idle")
	flagSet.Float64Var(&p.Churn, "churn", 0, "connections per second that are opened, used once and closed")
	flagSet.DurationVar(&p.Interval, "interval", p.Interval, "interval between progress lines and between plotted points")
	flagSet.DurationVar(&p.Timeout, "timeout", p.Timeout, "how long to wait for a response before a record counts as unanswered")
	flagSet.Uint64Var(&p.Seed, "seed", p.Seed, "random seed of the payload")
}

// progressTo rewrites one line of a terminal, cut to its width: what wraps can't be written over. Elsewhere there is no
// progress.
func progressTo(screen io.Writer, width int) func(Point) {
	if screen == nil || width == 0 {
		return nil
	}
	return func(p Point) {
		line := []rune(p.line())
		fmt.Fprintf(screen, "\r\x1b[K%s", string(line[:min(len(line), width-1)]))
	}
}

// terminalWidth is 0 when the file is no terminal.
func terminalWidth(file *os.File) int {
	size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	switch {
	case err != nil:
		return 0
	case size.Col < 20: // it does not say
		return 80
	}
	return int(size.Col)
}

// UntilSignal is a context that the first interrupt or termination ends; a second one ends the process at once.
func UntilSignal(parent context.Context) (ctx context.Context, stop func()) {
	if parent == nil { // a command that was executed without one
		parent = context.Background()
	}
	ctx, stop = signal.NotifyContext(parent, syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}
