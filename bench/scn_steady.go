package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/bench/driver"
	"kaas/bench/generator"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

const (
	steadyScenario   = "steady"
	steadyRate       = 5000 // records per second
	steadyPartitions = 12
)

// steadyRuns are one side's runs of the steady load.
type steadyRuns struct {
	bouts      []bout
	cores, p99 []float64
}

// steadyBout runs the load of `kaas bench load --rate 5000` on an existing topic, and returns its ack p99 in ms.
func steadyBout(o options, address, topic string, processes ...*rig.Process) (b bout, p99 float64, err error) {
	plan := generator.DefaultPlan()
	plan.Bootstrap, plan.Topic, plan.Rate = []string{address}, topic, steadyRate
	plan.WarmUp, plan.Duration, plan.Interval = o.Headline.RunTime/2, 5*o.Headline.RunTime/2, max(o.Headline.RunTime/4, 10*time.Millisecond)
	b.compilers, b.cpu, err = cpuOfAll(processes, func() error {
		run, err := runWatched(o, plan, nil)
		if err := errors.Join(err, run.shortfall); err != nil {
			return err
		}
		b.Bytes, p99 = run.Summary.Acked*int64(plan.ValueBytes), run.Summary.Produce.P99Ms
		b.Took, b.stalls = time.Duration(run.Summary.Elapsed*1e9), run.stalls
		return nil
	})
	return b, p99, err
}

// prepareSteady keeps the host's stalls, which follow the freeing of memory, out of the p99.
func prepareSteady(o options) error {
	return o.memory.WarmSlow(512 << 20)
}

func (r *steadyRuns) add(b bout, p99 float64) {
	r.bouts, r.cores, r.p99 = append(r.bouts, b), append(r.cores, 100*b.cpu.Seconds()/b.Took.Seconds()), append(r.p99, p99)
}

// steadyRows are the figures of kaas and Kafka. floorP99 may be empty.
func steadyRows(scenario string, runs [2]steadyRuns, floorP99 []float64) []figure {
	rows := append(quantity{goals.CPUShare, "% of a core", runs[0].cores, runs[1].cores, nil}.rows(scenario, ""),
		quantity{goals.AckP99, "ms", runs[0].p99, runs[1].p99, floorP99}.rows(scenario, diskFloor)...)
	for i, side := range []string{"kaas", kafkaRival} {
		for _, b := range runs[i].bouts {
			rows = withReadings(rows, scenario, side, stallReadings(b.stalls))
		}
	}
	return rows
}

// steady measures a real client at a moderate rate, against Kafka and a bare append and fdatasync.
func steady(h *headline, o options, out io.Writer) (figures []figure, err error) {
	sides, topic := present(h.sides), newTopicName(steadyScenario)
	run := func(side *contender) (bout, float64, error) { return steadyBout(o, side.address, topic, side.process) }
	for _, side := range sides {
		if err := enter(contest{defaults: true, load: driver.Load{Partitions: steadyPartitions, BatchBytes: 200, ValueBytes: 100}}, topic, side); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, side.driver.DeleteTopic()) }()
	}
	var warmUp figure
	if kafka := h.sides[1]; kafka != nil {
		if warmUp, err = h.o.warmFor(steadyScenario, kafka, out, func() (time.Duration, time.Duration, error) {
			b, _, err := run(kafka)
			return b.compilers, b.cpu, err
		}); err != nil {
			return nil, err
		}
	}
	if _, _, err := run(sides[0]); err != nil { // the commit journal grows to its size for this load
		return nil, err
	}
	if err := errors.Join(settle(h.sides), prepareSteady(o)); err != nil {
		return nil, err
	}
	var runs [2]steadyRuns
	var floor quantiles
	err = turns(o.Rounds, len(sides)+1, func(turn int) error {
		if err := settle(h.sides); err != nil {
			return err
		}
		if turn == len(sides) {
			l, err := rig.PacedSyncs(o.DataParent, 1100, steadyRate, o.Headline.RunTime)
			floor.add(l)
			return err
		}
		i := len(sides) - 1 - turn
		b, p99, err := run(sides[i])
		if runs[i].add(b, p99); err == nil {
			runs[i].sayLast(out, steadyScenario, sides[i].name)
		}
		return naming(sides[i].name, err)
	})
	if err != nil {
		return nil, err
	}
	if compilersSettled(runs[1].bouts) {
		warmUp.Note = ""
	}
	return h.noted(steadyRows(steadyScenario, runs, floor.p99), warmUp), nil
}

func (r *steadyRuns) sayLast(out io.Writer, scenario, side string) {
	fmt.Fprintf(out, "%-24s %-14s %5.1f %% of a core, ack p99 %.2f ms\n", scenario, side, r.cores[len(r.cores)-1], r.p99[len(r.p99)-1])
}
