package bench

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"kaas/bench/goals"
	"kaas/bench/rig"
)

const perfScenario, perfRecordBytes = "perf-tools", 1000

// perfTools measures the CPU time of each broker while Kafka's own load tools run against it with
// their defaults. The tools come with Kafka, so without it nothing is measured.
func perfTools(h *headline, o options, out io.Writer) ([]figure, error) {
	var produce, consume [2][]float64
	var warmUp figure
	if kafka := h.sides[1]; kafka != nil {
		records := max(2*o.Bytes/5/perfRecordBytes, 1)
		var err error
		if warmUp, err = h.o.warmFor(perfScenario, kafka, out, func() (time.Duration, time.Duration, error) {
			b, err := h.runPerfTools(o, kafka, records)
			return b[0].compilers + b[1].compilers, b[0].cpu + b[1].cpu, err
		}); err != nil {
			return nil, err
		}
		if _, err := h.runPerfTools(o, h.sides[0], 1); err != nil { // the first group and producer ID create internal state
			return nil, err
		}
		err = turns(max(o.Rounds/2, 1), 2, func(i int) error {
			b, err := h.runPerfTools(o, h.sides[i], records)
			if err == nil {
				produce[i], consume[i] = append(produce[i], b[0].cpuPerGB()), append(consume[i], b[1].cpuPerGB())
				fmt.Fprintf(out, "%-24s %-14s %.3f CPU s/GB with the producer, %.3f with the consumer\n", perfScenario, h.sides[i].name, b[0].cpuPerGB(), b[1].cpuPerGB())
			}
			return naming(h.sides[i].name, err)
		})
		if err != nil {
			return nil, err
		}
	}
	rows := append(quantity{goals.ProducerCPU, "s/GB", produce[0], produce[1], nil}.rows(perfScenario, ""),
		quantity{goals.ConsumerCPU, "s/GB", consume[0], consume[1], nil}.rows(perfScenario, "")...)
	return h.noted(rows, warmUp), nil
}

// runPerfTools runs the producer and then the consumer on a new topic with one partition.
func (h *headline) runPerfTools(o options, side *contender, records int64) (bouts [2]bout, err error) {
	topic, count := newTopicName(perfScenario), strconv.FormatInt(records, 10)
	if err := enter(contest{defaults: true, load: rig.Load{Partitions: 1, BatchBytes: 200, ValueBytes: 100}}, topic, side); err != nil {
		return bouts, err
	}
	defer func() { err = errors.Join(err, side.driver.DeleteTopic()) }()
	tool, err := filepath.Abs(filepath.Join(filepath.Dir(h.o.Launcher), "tool"))
	if err != nil {
		return bouts, err
	}
	for i, t := range []struct {
		arguments []string
		complete  string // is in the output when all records were moved; the tools exit with 0 in any case
	}{
		{[]string{"kafka-producer-perf-test", "--record-size", strconv.Itoa(perfRecordBytes), "--throughput", "-1"}, "\n" + count + " records sent"},
		{[]string{"kafka-consumer-perf-test"}, ", " + count + ", "},
	} {
		if err := errors.Join(settle(h.sides), o.memory.Warm(2*records*perfRecordBytes+256<<20)); err != nil {
			return bouts, err
		}
		command := exec.CommandContext(o.ctx, tool, append(t.arguments, "--bootstrap-server", side.address, "--topic", topic, "--num-records", count)...)
		bouts[i].Bytes = records * perfRecordBytes
		bouts[i].compilers, bouts[i].cpu, err = side.process.Compiling(func() error {
			output, err := command.CombinedOutput()
			if err != nil || !strings.Contains("\n"+string(output), t.complete) {
				return errors.Join(fmt.Errorf("%s did not move %d records: %.2000s", t.arguments[0], records, output), err)
			}
			return nil
		})
		if err != nil {
			return bouts, err
		}
	}
	return bouts, nil
}
