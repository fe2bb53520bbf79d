package bench

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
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
	topic := newTopicName(perfScenario)
	if err := enter(contest{defaults: true, load: driver.Load{Partitions: 1, BatchBytes: 200, ValueBytes: 100}}, topic, side); err != nil {
		return bouts, err
	}
	defer func() { err = errors.Join(err, side.driver.DeleteTopic()) }()
	for i, tool := range []perfTool{perfProducer, perfConsumer} {
		if err := errors.Join(settle(h.sides), o.memory.Warm(2*records*perfRecordBytes+256<<20)); err != nil {
			return bouts, err
		}
		bouts[i].Bytes = records * perfRecordBytes
		bouts[i].compilers, bouts[i].cpu, err = side.process.Compiling(func() error {
			_, err := tool.run(o, side.address, topic, records)
			return err
		})
		if err != nil {
			return bouts, err
		}
	}
	return bouts, nil
}

// perfTool is one of Kafka's load tools. They exit with 0 in any case.
type perfTool struct {
	arguments []string
	complete  string // is in the output, with the number of records, when all were moved
}

var (
	perfProducer = perfTool{[]string{"kafka-producer-perf-test", "--record-size", strconv.Itoa(perfRecordBytes), "--throughput", "-1"}, "\n%d records sent"}
	perfConsumer = perfTool{[]string{"kafka-consumer-perf-test"}, ", %d, "}
)

func (t perfTool) run(o options, address, topic string, records int64) (string, error) {
	tool, err := filepath.Abs(filepath.Join(filepath.Dir(o.Headline.Launcher), "tool"))
	if err != nil {
		return "", err
	}
	arguments := append(slices.Clone(t.arguments), "--bootstrap-server", address, "--topic", topic, "--num-records", fmt.Sprint(records))
	output, err := exec.CommandContext(o.ctx, tool, arguments...).CombinedOutput()
	if err != nil || !strings.Contains("\n"+string(output), fmt.Sprintf(t.complete, records)) {
		return "", errors.Join(fmt.Errorf("%s did not move %d records: %.2000s", t.arguments[0], records, output), err)
	}
	return string(output), nil
}
