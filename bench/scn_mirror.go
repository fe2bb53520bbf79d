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

const mirrorGroup = "mirror"

func mirrorScenarios() []scenario {
	backlog := driver.CostOfAByte(-1)
	backlog.Consumers = 0
	wide := backlog
	wide.Partitions = 100
	return []scenario{
		{
			goals.MirrorCatchUp, "mirroring a backlog from Kafka, against producing the same batches",
			80, 0, fromKafka(backlog, mirrorCatchUp),
		},
		{
			goals.MirrorCPU, "CPU of mirroring zstd batches, against MirrorMaker 2 plus the receiving broker",
			120, 0, fromKafka(backlog, mirrorCPU),
		},
		{
			goals.MirrorLag, "lag of a mirror at 5,000 records/s over 100 partitions, against reading the source",
			120, 0, fromKafka(wide, mirrorLag),
		},
		{
			goals.MirrorMemory, "peak memory of mirroring a backlog, against a tenth of it",
			60, 0, fromKafka(backlog, mirrorMemory),
		},
	}
}

// mirrorRows are a figure of the mirror, which is side 0, that of its reference, and their ratio.
func mirrorRows(scenario, reference, name, unit string, values [2][]float64) []figure {
	return []figure{
		newFigure(scenario, "kaas", name, unit, "", values[0]),
		newFigure(scenario, reference, name, unit, "", values[1]),
		newFigure(scenario, "kaas", goals.RatioTo(name, reference), "1", "", ratios(values[0], values[1])),
	}
}

// mirrorCatchUp times both sides from the broker's exec until all is on the disk. A clock that
// started later would miss what the mirror has fetched by then.
func mirrorCatchUp(s *mirrorSource, out io.Writer) (_ []figure, err error) {
	const scenario = goals.MirrorCatchUp
	backlog, err := s.driver.Run(2 * s.o.Bytes)
	if err != nil {
		return nil, err
	}
	kept, err := rig.KeepLogs(s.dir)
	defer func() { err = errors.Join(err, kept.Release()) }()
	if err := errors.Join(err, s.readContents()); err != nil {
		return nil, err
	}

	var took, first time.Duration
	stopClock := func(broker *subject) error {
		err := rig.SyncVolume(broker.dir)
		took = time.Since(broker.Started)
		return err
	}
	copyAll := func(mirror *subject) error {
		if err := s.awaitCopy(mirror, 1); err != nil {
			return err
		}
		first = time.Since(mirror.Started)
		if err := s.awaitCopy(mirror, s.contents.Ends.Records()); err != nil {
			return err
		}
		return stopClock(mirror)
	}
	produceAll := func(broker *subject) error {
		if err := broker.driver.CreateTopic(nil); err != nil {
			return err
		}
		if _, err := broker.driver.Run(backlog.Bytes); err != nil {
			return err
		}
		if err := stopClock(broker); err != nil {
			return err
		}
		return s.contents.CheckCopy(s.o.ctx, broker.address, mirrorTopic)
	}
	// This warms up the source's code for the mirror's requests.
	if err := s.withMirror(copyAll); err != nil {
		return nil, err
	}

	var rates [2][]float64
	var firsts []float64
	err = turns(s.o.Rounds, 2, func(side int) error {
		name := [...]string{"kaas", goals.ProduceSide}[side]
		err := s.prepare(backlog.Bytes)
		if err != nil {
			return err
		}
		if side == 0 {
			err = s.withMirror(copyAll)
			firsts = append(firsts, milliseconds(first))
		} else {
			err = s.withBroker(produceAll)
		}
		if err != nil {
			return naming(name, err)
		}
		rate := float64(backlog.Bytes) / 1e6 / took.Seconds()
		rates[side] = append(rates[side], rate)
		fmt.Fprintf(out, "%-24s %-14s %8.1f MB/s\n", scenario, name, rate)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return append(mirrorRows(scenario, goals.ProduceSide, goals.Throughput, "MB/s", rates),
		newFigure(scenario, "kaas", "exec to the first copied record", "ms", kept.Caveat, firsts)), nil
}

// mirrorLag produces to the source, and consumes from the mirror or, as the floor, from the source.
func mirrorLag(s *mirrorSource, out io.Writer) ([]figure, error) {
	const scenario = goals.MirrorLag
	var lag generator.Latency
	load := func(consumeFrom string) error {
		plan := generator.DefaultPlan()
		plan.Bootstrap, plan.ConsumeFrom = []string{s.address}, []string{consumeFrom}
		plan.Topic, plan.Rate = mirrorTopic, steadyRate
		// Without keys, the producer would write to one partition at a time.
		plan.Keys, plan.Linger = 100_000, 5*time.Millisecond
		plan.WarmUp, plan.Duration = 2*s.o.Headline.RunTime, 8*s.o.Headline.RunTime
		plan.Interval = max(s.o.Headline.RunTime, 10*time.Millisecond)
		result, err := generator.Run(s.o.ctx, plan, nil)
		if err != nil {
			return err
		}
		lag = result.Summary.EndToEnd
		return s.readContents()
	}
	follow := func(mirror *subject) error {
		// The records of earlier runs are a backlog, which is not measured.
		if err := s.awaitCopy(mirror, s.contents.Ends.Records()); err != nil {
			return err
		}
		if err := errors.Join(rig.SyncVolume(mirror.dir), prepareSteady(s.o)); err != nil {
			return err
		}
		return load(mirror.address)
	}
	// The source's JIT compiler takes most of a core at first, which would show as lag.
	for began, warm := time.Now(), false; !warm; {
		if err := load(s.address); err != nil {
			return nil, naming(goals.SourceSide, err)
		}
		warm = time.Since(began) >= 2*s.o.Headline.RowWarmUp
	}

	var p50, p99 [2][]float64
	err := turns(s.o.Rounds, 2, func(side int) error {
		name := [...]string{"kaas", goals.SourceSide}[side]
		err := settle([2]*contender{s.contender})
		if err != nil {
			return err
		}
		if side == 0 {
			err = s.withMirror(follow)
		} else {
			err = errors.Join(prepareSteady(s.o), load(s.address))
		}
		if err != nil {
			return naming(name, err)
		}
		p50[side] = append(p50[side], lag.P50Ms)
		p99[side] = append(p99[side], lag.P99Ms)
		fmt.Fprintf(out, "%-24s %-14s lag p50 %.1f ms, p99 %.1f ms, of %d records\n",
			scenario, name, lag.P50Ms, lag.P99Ms, lag.Count)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return append(mirrorRows(scenario, goals.SourceSide, goals.LagP50, "ms", p50),
		mirrorRows(scenario, goals.SourceSide, goals.LagP99, "ms", p99)...), nil
}
