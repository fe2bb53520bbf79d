package bench

import (
	"errors"
	"fmt"
	"io"

	"kaas/bench/goals"
	"kaas/bench/rig"
)

const (
	retainedScenario = "produce-retention"
	retainedBytes    = 64 << 20 // in each partition, and the size of a segment
)

// produceWithRetention is the load of produce-4 while retention deletes as much as is written. The minimal server deletes nothing.
func produceWithRetention(o options, out io.Writer) (figures []figure, err error) {
	c := contest{name: retainedScenario, defaults: true, load: fourPartitions()}
	s, err := startKaas("1", fmt.Sprint("log.retention.bytes=", retainedBytes), fmt.Sprint("log.segment.bytes=", retainedBytes), "log.retention.ms=-1",
		"log.initial.task.delay.ms=0", "log.retention.check.interval.ms=200", deleteAtOnce)(o, c.load)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	if _, err := s.driver.Run(2 * int64(c.load.Partitions) * retainedBytes); err != nil {
		return nil, err
	}
	names := []string{"kaas", durableFloor}
	var bouts [2][]bout
	if err := turns(o.Rounds, len(names), func(i int) error {
		if err := errors.Join(rig.SyncVolume(s.dir), o.memory.Warm(2*o.Bytes+256<<20)); err != nil {
			return err
		}
		var b bout
		var err error
		if i == 0 {
			_, b.cpu, err = s.Compiling(func() (err error) { b.Outcome, err = s.driver.Run(o.Bytes); return err })
		} else {
			b, err = rawBout(o, c, o.Bytes, rawSync)
		}
		if bouts[i] = append(bouts[i], b); err == nil {
			sayBout(out, retainedScenario, names[i], b)
		}
		return err
	}); err != nil {
		return nil, err
	}
	rows := func(name, unit string, of func(bout) float64) []figure {
		return quantity{name, unit, known(bouts[0], of), nil, known(bouts[1], of)}.rows(retainedScenario, durableFloor)
	}
	return append(rows(goals.Throughput, "MB/s", bout.rate), rows(goals.CPUPerGB, "s/GB", bout.cpuPerGB)...), nil
}
