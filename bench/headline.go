package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"kaas/bench/goals"
	"kaas/bench/rig"
)

// headlineScenarios compare kaas and Apache Kafka with their default settings. Their order lets
// each load warm up Kafka's JIT compiler for the next.
func headlineScenarios() (all []scenario) {
	for _, c := range headlineContests() {
		all = append(all, scenario{c.name, c.about, c.seconds, 0, onHeadline(func(h *headline, _ options, out io.Writer) ([]figure, error) { return h.contest(c, out) })})
	}
	return append(all,
		scenario{"perf-tools", "broker CPU with kafka-producer-perf-test and kafka-consumer-perf-test", 115, 0, onHeadline(perfTools)},
		scenario{"ack-latency", "acks=all at 1,000 records/s, against Kafka and a bare append and fdatasync", 45, 0, onHeadline(ackLatency)},
		scenario{steadyScenario, "franz-go with 5,000 records/s of 1 KB on 12 partitions, and 2 consumers", 45, 0, onHeadline(steady)},
		scenario{diskScenario, "the disk's peak durable bandwidth, without a broker", 5, 0, diskPeak},
		scenario{replicatedScenario, "three kaas brokers on one volume, against three of Kafka with three replicas; needs KUBERNETES_BIN", 170, 0, threeBrokers},
	)
}

const diskScenario = "disk"

// usesHeadline reports whether a scenario runs on the brokers of the headline.
func usesHeadline(s scenario) bool {
	return s.name != diskScenario && s.name != replicatedScenario && goals.InHeadline(s.name)
}

// noRival as --rival measures only kaas and the floors.
const noRival = "none"

// headlineOptions are the flags of the headline scenarios.
type headlineOptions struct {
	Rival     string // kafkaRival or noRival
	Launcher  string
	WarmUp    time.Duration // added to the limit of the first warm-up
	RowWarmUp time.Duration // limits the warm-up before each scenario
	RunTime   time.Duration // of one run of a load
}

// headline holds the one kaas and the one Kafka process that all headline scenarios share.
type headline struct {
	o      compareOptions
	sides  [2]*contender // the second is nil without Kafka
	absent string        // why there is no Kafka
	warmed bool          // Kafka has had its first, longer warm-up
}

// startHeadline starts both brokers. If Kafka does not start, the headline runs without it.
func startHeadline(ctx context.Context, o options, out io.Writer) (*headline, error) {
	h := &headline{o: compareOptions{options: o, Rival: kafkaRival, Launcher: o.Headline.Launcher}}
	var err error
	if h.o.keyStore, err = newKeyStore(o.DataParent); err != nil {
		return nil, err
	}
	if h.sides[0], err = h.o.startOurs(); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", o.Broker, err), h.close())
	}
	if o.Headline.Rival == noRival {
		h.absent = "--rival none"
		return h, nil
	}
	fmt.Fprintln(out, "starting Apache Kafka; the first start downloads it with Maven")
	if err = fetchKafka(ctx, h.o.Launcher); err == nil {
		h.sides[1], err = startRival(h.o)
	}
	if err != nil {
		h.absent = strings.TrimSpace(err.Error())
		fmt.Fprint(out, h.notice())
	}
	return h, nil
}

// fetchKafka downloads Kafka's jars, which can take longer than a start may.
func fetchKafka(ctx context.Context, launcher string) error {
	if _, err := os.Stat(launcher); err != nil {
		return fmt.Errorf("--launcher: %w", err)
	}
	fetch, err := filepath.Abs(filepath.Join(filepath.Dir(launcher), "fetch"))
	if err != nil {
		return err
	}
	if _, err := os.Stat(fetch); errors.Is(err, os.ErrNotExist) { // another launcher brings its own Kafka
		return nil
	}
	command := exec.CommandContext(ctx, fetch)
	command.WaitDelay = time.Second // Maven may outlive the script
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

// notice says why Kafka was not measured. It is empty if Kafka runs, or was not asked for.
func (h *headline) notice() string {
	if h == nil || h.absent == "" || h.o.Headline.Rival == noRival {
		return ""
	}
	return "Apache Kafka is not measured, because it did not start: " + h.absent + "\n" +
		"To compare with it, run in the repository's root with Java 25 and Maven 3.10.\n"
}

// close stops the brokers. It can be called again, and on nil.
func (h *headline) close() error {
	if h == nil {
		return nil
	}
	sides := h.sides
	h.sides = [2]*contender{}
	return errors.Join(closeSides(sides), h.o.keyStore.remove())
}

// onHeadline runs a scenario on the shared brokers. After a failure, the next scenario gets new
// processes with empty directories.
func onHeadline(run func(*headline, options, io.Writer) ([]figure, error)) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) ([]figure, error) {
		h, sides := o.headline, o.headline.sides
		if err := h.o.revive(sides, out); err != nil {
			return nil, err
		}
		defer context.AfterFunc(o.ctx, func() { killSides(sides) })()
		h.o.RowWarmUp = o.Headline.RowWarmUp
		if !h.warmed {
			h.o.RowWarmUp += o.Headline.WarmUp
		}
		figures, err := run(h, o, out)
		if h.warmed = err == nil; err != nil {
			err = errors.Join(fmt.Errorf("%w\n%s", err, sides[0].process.Output), sides[0].clear(), sides[1].clear())
		}
		return figures, err
	}
}

// quantity is one figure of the headline, with its values in the order of the turns.
type quantity struct {
	name, unit         string
	kaas, kafka, floor []float64
}

// The sides that are floors.
const (
	diskFloor    = "bare-fdatasync"
	rawFloor     = "raw-loop"
	durableFloor = "raw-durable"
)

// rows returns the values of each side that has some, and the ratios of kaas to the others.
// If kaas has none, its row says "not measured".
func (q quantity) rows(scenario, floorSide string) []figure {
	if len(q.kaas) == 0 {
		return []figure{notMeasured(scenario, "kaas", q.name, q.unit, "")}
	}
	rows := []figure{newFigure(scenario, "kaas", q.name, q.unit, "", q.kaas)}
	if len(q.kafka) > 0 {
		rows = append(rows,
			newFigure(scenario, "kaas", q.name+goals.ToKafka, "1", "", ratios(q.kaas, q.kafka)),
			newFigure(scenario, kafkaRival, q.name, q.unit, "", q.kafka))
	}
	if len(q.floor) > 0 {
		rows = append(rows, newFigure(scenario, floorSide, q.name, q.unit, "", q.floor), newFigure(scenario, "kaas", q.name+goals.ToFloor, "1", "", ratios(q.kaas, q.floor)))
	}
	return rows
}

// noted adds what a reader must know about Kafka's side to the ratios to it, and the row of its warm-up.
// Without Kafka, it adds a row that says why.
func (h *headline) noted(rows []figure, warmUp figure) []figure {
	if h.sides[1] == nil {
		why := goals.FirstLine(h.absent)
		return append(rows, notMeasured(rows[0].Scenario, kafkaRival, "all figures", "", why))
	}
	for i, f := range rows {
		if strings.Contains(f.Name, goals.ToKafka) {
			rows[i] = f.WithNote(warmUp.Note)
		}
	}
	if len(warmUp.Values) > 0 {
		rows = append(rows, warmUp)
	}
	return rows
}

// diskPeak measures the durable bandwidth with writes so large that the cost of a sync does not matter.
func diskPeak(o options, out io.Writer) ([]figure, error) {
	const files, writeBytes = 4, 16 << 20
	var rates []float64
	for range 1 + o.Rounds {
		b, err := diskBout(o, rig.DiskLoop{Dir: o.DataParent, Files: files, InFlightBytes: files * writeBytes}, o.Bytes)
		if err != nil {
			return nil, err
		}
		sayBout(out, diskScenario, diskFloor, b)
		rates = append(rates, b.rate())
	}
	return []figure{newFigure(diskScenario, diskFloor, goals.Throughput, "MB/s", "4 files in parallel, with an fdatasync after each 16 MiB", rates)}, nil
}
