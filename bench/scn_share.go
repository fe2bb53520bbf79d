package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

const shareScenario = "share"

func shareScenarios() []scenario {
	return []scenario{
		// Without these, most of 16 consumers would wait 5 s for their first assignment.
		{goals.SharePerf, "kafka-share-consumer-perf-test with 1 and 16 consumers on one partition, against Kafka", 140, 0, besideKafka(sharePerf,
			"group.share.assignment.interval.ms=0", "group.share.assignor.offload.enable=false")},
	}
}

// besideKafka runs a scenario on a kaas and a Kafka of its own, which both get the settings.
func besideKafka(run func(*headline, options, io.Writer) ([]figure, error), settings ...string) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) (_ []figure, err error) {
		if o.settings = settings; o.CPUProfiles != "" {
			if o.pprofAddress, err = rig.FreeAddress(); err != nil {
				return nil, err
			}
			o.settings = append(o.settings, "http.address="+o.pprofAddress, "profiling.pprof.enable=true")
		}
		if o.headline, err = startHeadline(o.ctx, o, out); err != nil {
			return nil, err
		}
		figures, err := onHeadline(run)(o, out)
		return figures, errors.Join(err, o.headline.close())
	}
}

// profileOf repeats a load on kaas for a CPU profile, if --cpu-profiles asks for one.
func (o options) profileOf(name string, length time.Duration, load func() error) error {
	if o.CPUProfiles == "" {
		return nil
	}
	for profiled := fetchProfile(o.pprofAddress, length); ; {
		select {
		case a := <-profiled:
			if err := errors.Join(a.err, os.MkdirAll(o.CPUProfiles, 0o755)); err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(o.CPUProfiles, name+".pprof"), a.profile, 0o644)
		default:
		}
		if err := load(); err != nil {
			return err
		}
	}
}

// shareRun is one run of kafka-share-consumer-perf-test.
type shareRun struct {
	cpu, compilers   time.Duration
	recordsPerSecond float64
}

// sharePerf has a new group read the same backlog in each run. The tool comes with Kafka, so without it nothing is measured.
func sharePerf(h *headline, o options, out io.Writer) (rows []figure, err error) {
	const scenario = goals.SharePerf
	kafka := h.sides[1]
	if kafka == nil {
		return nil, fmt.Errorf("the tool comes with Apache Kafka, which is not there: %s", h.absent)
	}
	records, err := writeShareBacklog(h.sides, 4*o.Bytes/5)
	if err != nil {
		return nil, err
	}
	warmUps := 0
	warmUp, err := h.o.warmFor(scenario, kafka, out, func() (time.Duration, time.Duration, error) {
		warmUps++
		r, err := h.runSharePerf(o, kafka, records, []int{1, 16}[warmUps%2])
		return r.compilers, r.cpu, err
	})
	if err != nil {
		return nil, err
	}
	for _, shape := range []struct {
		consumers int
		name      string
	}{{1, "1 consumer"}, {16, "16 consumers"}} {
		cpu, rate := quantity{name: "CPU per record, " + shape.name, unit: "µs"}, quantity{name: "throughput, " + shape.name, unit: "records/s"}
		if err := turns(max(o.Rounds/2, 1), 2, func(i int) error {
			r, err := h.runSharePerf(o, h.sides[i], records, shape.consumers)
			if err == nil {
				perRecord := 1e6 * r.cpu.Seconds() / float64(records)
				cpu.add(i, perRecord)
				rate.add(i, r.recordsPerSecond)
				fmt.Fprintf(out, "%-24s %-6s %s: %.0f records/s, %.2f µs CPU each\n", scenario, h.sides[i].name, shape.name, r.recordsPerSecond, perRecord)
			}
			return naming(h.sides[i].name, err)
		}); err != nil {
			return rows, err
		}
		rows = append(rows, cpu.rows(scenario, "")...)
		rows = append(rows, rate.rows(scenario, "")...)
		if err := o.profileOf(fmt.Sprint(scenario, "-", shape.consumers), 15*time.Second, func() error {
			_, err := h.runSharePerf(o, h.sides[0], records, shape.consumers)
			return err
		}); err != nil {
			return rows, err
		}
	}
	return h.noted(rows, warmUp), nil
}

// add appends a value of kaas, which is side 0, or of Kafka.
func (q *quantity) add(side int, value float64) {
	if side == 0 {
		q.kaas = append(q.kaas, value)
	} else {
		q.kafka = append(q.kafka, value)
	}
}

// writeShareBacklog gives each side one partition with batches as a Java producer makes them.
func writeShareBacklog(sides [2]*contender, bytes int64) (records int64, err error) {
	load := driver.Load{Partitions: 1, Producers: 1, InFlight: 5, Acks: 1, BatchBytes: 16 << 10, ValueBytes: perfRecordBytes}
	batch, perBatch := driver.MakeBatch(rand.New(rand.NewPCG(1, 2)), load.BatchBytes, load.ValueBytes)
	batches := max(bytes/int64(len(batch)), 1)
	for _, side := range sides {
		if err := enter(contest{defaults: true, load: load}, newTopicName(shareScenario), side); err != nil {
			return 0, err
		}
		if _, err := side.driver.Run(batches * int64(len(batch))); err != nil {
			return 0, naming(side.name, err)
		}
	}
	return batches * int64(perBatch), nil
}

func (h *headline) runSharePerf(o options, side *contender, records int64, consumers int) (r shareRun, err error) {
	group := newTopicName("group")
	tool, err := filepath.Abs(filepath.Join(filepath.Dir(h.o.Launcher), "tool"))
	if err := errors.Join(err, driver.StartShareGroup(side.address, group, side.driver.Topic), settle(h.sides)); err != nil {
		return r, err
	}
	ctx, cancel := context.WithTimeout(o.ctx, 2*driver.Patience)
	defer cancel()
	command := exec.CommandContext(ctx, tool, "kafka-share-consumer-perf-test", "--bootstrap-server", side.address, "--topic", side.driver.Topic,
		"--group", group, "--num-records", fmt.Sprint(records), "--threads", fmt.Sprint(consumers), "--timeout", fmt.Sprint(driver.Patience.Milliseconds()))
	var output []byte
	r.compilers, r.cpu, err = side.process.Compiling(func() (err error) { output, err = command.CombinedOutput(); return err })
	if err != nil {
		return r, fmt.Errorf("kafka-share-consumer-perf-test: %w: %.2000s", err, output)
	}
	r.recordsPerSecond, err = parseSharePerf(string(output), records)
	return r, err
}

// parseSharePerf returns the tool's records per second. The tool exits with 0 even if it got too few or too many.
func parseSharePerf(output string, records int64) (float64, error) {
	for line := range strings.Lines(output) {
		// start, end, MB, MB/s, records/s, records, milliseconds
		if fields := strings.Split(line, ", "); len(fields) == 7 && fields[5] == fmt.Sprint(records) {
			return strconv.ParseFloat(fields[4], 64)
		}
	}
	return 0, fmt.Errorf("kafka-share-consumer-perf-test did not get exactly %d records: %.2000s", records, output)
}
