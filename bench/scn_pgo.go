package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"kaas/bench/driver"
)

// pgoStarts is the number of processes per build and round. Two processes of one binary differ by
// a few percent, so the interval must be over processes and not only over runs.
const pgoStarts = 8

// pgoRounds is the number of A B B A rounds of one pair of processes. The machine's speed changes
// within a second, so both sides see the same machine only if a run is much shorter than that.
const pgoRounds = 10

// profileGain compares the broker with a build of the same tree without the profile. Each value is
// the ratio of two new processes, over many short runs in turn.
func profileGain(o options, out io.Writer) (figures []figure, err error) {
	const scenario = "pgo"
	if _, err := os.Stat(o.WithoutProfile); err != nil {
		return nil, fmt.Errorf("--without-profile: %w; make bench ROWS=pgo builds it", err)
	}
	small := driver.Load{Partitions: 16, Producers: 16, InFlight: 5, Acks: 1, BatchBytes: 200, ValueBytes: 100}
	loads := []struct {
		name, note string
		contest
	}{
		{"CPU per request", "one 100-byte record per request, acks=1", contest{bytes: 0.001, load: small}},
		{"CPU per GB", "durable produce of 64 KB batches to 4 partitions", contest{defaults: true, bytes: 0.012, load: fourPartitions()}},
	}
	found := make([][]float64, len(loads))
	for pair := range pgoStarts * o.Rounds {
		err := withBuilds(o, pair%2 == 1, func(sides [2]*contender) error {
			for k, l := range loads {
				ratio, err := cpuRatioOfPair(o, l.contest, sides, pair%2)
				if err != nil {
					return err
				}
				found[k] = append(found[k], ratio)
				fmt.Fprintf(out, "%-24s %-16s %.3f of the build without the profile\n", scenario, l.name, ratio)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	for k, l := range loads {
		figures = append(figures, withInterval(newFigure(scenario, "kaas", l.name+", ratio to a build without the profile", "1", l.note, found[k]))...)
	}
	return figures, nil
}

// withInterval adds a row whose min and max are the 95 % interval of a figure's median.
func withInterval(f figure) []figure {
	low, high := bootstrap(f.Values, 0.95)
	interval := f
	interval.Name, interval.Low, interval.High = f.Name+", 95 % interval", low, high
	return []figure{f, interval.WithNote("min and max are the bootstrap interval of the median")}
}

// withBuilds runs work on new processes of the builds with and without the profile.
func withBuilds(o options, plainFirst bool, work func([2]*contender) error) (err error) {
	var sides [2]*contender
	defer func() { err = errors.Join(err, closeSides(sides)) }()
	binaries, order := []string{o.Broker, o.WithoutProfile}, []int{0, 1}
	if plainFirst {
		slices.Reverse(order)
	}
	for _, i := range order {
		o.Broker = binaries[i]
		if sides[i], err = (compareOptions{options: o}).startOurs(); err != nil {
			return err
		}
	}
	return work(sides)
}

// cpuRatioOfPair warms up both sides, and divides their CPU times over runs that begin with side first.
// The time of each is taken over all runs, so that it includes work that a run leaves for later.
func cpuRatioOfPair(o options, c contest, sides [2]*contender, first int) (float64, error) {
	bytes := int64(c.bytes * float64(o.Bytes))
	if err := o.memory.Warm(5 * pgoRounds * bytes); err != nil {
		return 0, err
	}
	for _, side := range []*contender{sides[first], sides[1-first]} {
		if err := enter(c, newTopicName("pgo"), side); err != nil {
			return 0, err
		}
		if _, err := side.driver.Run(pgoRounds / 2 * bytes); err != nil {
			return 0, err
		}
	}
	var without time.Duration
	_, with, err := sides[0].process.Compiling(func() (err error) {
		_, without, err = sides[1].process.Compiling(func() error {
			return turns(pgoRounds, 2, func(turn int) error { _, err := sides[turn^first].driver.Run(bytes); return err })
		})
		return err
	})
	return with.Seconds() / without.Seconds(), err
}
