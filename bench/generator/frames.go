package generator

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kaas/bench/driver"
	"kaas/internal/flags"
)

// framesOptions are a load of prepared frames on a broker that runs.
type framesOptions struct {
	driver.Load
	bootstrap, flushMessages string
	bytes                    int64
	rate                     float64 // requests a second at intended times; 0: as many as can be under way
	length, warmUp           time.Duration
}

// FramesCommand is `kaas bench frames`. It drives a broker that runs already, of whatever make.
func FramesCommand() *cobra.Command {
	o := framesOptions{Load: driver.CostOfAByte(-1)}
	var megabytes int64
	command := &cobra.Command{
		Use:   "frames",
		Short: "Send prebuilt requests to a running broker and consume at the tail",
		Long: `Send prebuilt requests to a running broker and consume at the tail.

The client only writes each request and checks each response, so it is not the
bottleneck. The broker must lead all partitions and require no authentication; use
kaas bench load for other clusters.

With --rate nothing is consumed, requests are sent on a schedule, and latency is
measured from the scheduled time.`,
		Example: `  # 1 KB records in 64 KB batches, acks=all
  kaas bench frames --bootstrap 127.0.0.1:9092

  # Small requests at the highest possible rate
  kaas bench frames --batch-bytes 200 --value-bytes 100 --megabytes 20

  # Latencies of 2,000 single-record requests per second
  kaas bench frames --rate 2000 --batch-bytes 1100 --value-bytes 1000`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			o.bytes = megabytes * 1_000_000
			return o.run(command.OutOrStdout())
		},
	}
	flagSet := command.Flags()
	flagSet.StringVar(&o.bootstrap, "bootstrap", "127.0.0.1:9092", "address of the broker")
	flags.AliasBootstrapServer(flagSet)
	flagSet.Int64Var(&megabytes, "megabytes", 1000, "total megabytes to produce")
	flagSet.IntVar(&o.Partitions, "partitions", o.Partitions, "partitions of the test topic, which is deleted at the end")
	flagSet.IntVar(&o.Producers, "producers", o.Producers, "producer connections; the partitions are divided among them")
	flagSet.IntVar(&o.Consumers, "consumers", o.Consumers, "consumer connections; the partitions are divided among them")
	flagSet.IntVar(&o.InFlight, "in-flight", o.InFlight, "unanswered requests per connection")
	flagSet.Func("acks", "`1 or all` (default all)", func(word string) error {
		if o.Acks = map[string]int16{"1": 1, "all": -1, "-1": -1}[word]; o.Acks == 0 {
			return errors.New("allowed is 1 or all")
		}
		return nil
	})
	flagSet.IntVar(&o.BatchBytes, "batch-bytes", o.BatchBytes, "largest batch, in bytes")
	flagSet.IntVar(&o.ValueBytes, "value-bytes", o.ValueBytes, "size of each record's value")
	flagSet.StringVar(&o.flushMessages, "flush-messages", "", "the topic's flush.messages; empty uses the broker's default")
	flagSet.Float64Var(&o.rate, "rate", 0, "scheduled requests per second; 0 sends as fast as possible")
	flagSet.DurationVar(&o.length, "duration", 10*time.Second, "length of the measurement, with --rate")
	flagSet.DurationVar(&o.warmUp, "warm-up", 2*time.Second, "unmeasured time before the measurement, with --rate")
	return command
}

func (o *framesOptions) run(out io.Writer) (err error) {
	if o.rate < 0 || o.rate > 1e6 {
		return fmt.Errorf("--rate %v: allowed is 0 to 1000000", o.rate)
	}
	o.Topic = fmt.Sprintf("bench-%d", time.Now().UnixNano())
	d := driver.NewDriver(o.Load, o.bootstrap)
	var configs [][2]string
	if o.flushMessages != "" {
		configs = append(configs, [2]string{"flush.messages", o.flushMessages})
	}
	if err := d.CreateTopic(configs); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.DeleteTopic()) }()
	before, begin := OwnCPU(), time.Now()
	if o.rate > 0 {
		paced := &driver.Paced{Address: o.bootstrap, Frames: d.Frames(), Check: driver.ProduceAnswer(o.Topic), Connections: o.Producers, Rate: o.rate, WarmUp: o.warmUp, Length: o.length}
		l, err := paced.Run()
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%d requests at intended times, %.0f a second: p50 %.3f p90 %.3f p99 %.3f p99.9 %.3f max %.3f ms\n", len(l), o.rate, l.At(0.5), l.At(0.9), l.At(0.99), l.At(0.999), l.At(1))
		fmt.Fprintf(out, "of that the sender's own lateness: p50 %.3f p99 %.3f max %.3f ms\n", paced.Late.At(0.5), paced.Late.At(0.99), paced.Late.At(1))
		fmt.Fprintf(out, "the generator itself used %.2f CPU s in %.1f s\n", (OwnCPU() - before).Seconds(), time.Since(begin).Seconds())
		return nil
	}
	moved, err := d.Run(o.bytes)
	if err != nil {
		return err
	}
	seconds, own := moved.Took.Seconds(), (OwnCPU() - before).Seconds()
	fmt.Fprintf(out, "topic %s: %d bytes in and out in %.3f s, %.0f MB/s, %.0f produce requests/s, %.0f KiB a fetch\nthe generator itself used %.2f CPU s, %.2f CPU s/GB in and out\n",
		o.Topic, moved.Bytes, seconds, float64(moved.Bytes)/1e6/seconds, float64(moved.Produces)/seconds, float64(moved.Bytes)/1024/float64(max(moved.Fetches, 1)), own, own/(2*float64(moved.Bytes)/1e9))
	return nil
}
