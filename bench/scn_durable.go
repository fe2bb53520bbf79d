package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/bench/rig"
)

// durableAcks is how long a producer waits for it.
func durableAcks(o options, out io.Writer) ([]figure, error) {
	return allOf(o, out, durableLatency, durablePartitions)
}

// allOf runs the parts of a scenario, also those after one that fails.
func allOf(o options, out io.Writer, parts ...func(options, io.Writer) ([]figure, error)) (figures []figure, err error) {
	for _, part := range parts {
		found, failure := part(o, out)
		figures, err = append(figures, found...), errors.Join(err, failure)
	}
	return figures, err
}

// durableWarmUpBytes let the broker's journal of commits grow to the size that it has under a load.
const durableWarmUpBytes = 300_000_000

// durable measures the throughput of acks=all with consumers, by the number of batches in flight: one
// batch per request (20), the bytes of Java producers with four partitions each (80), and requests as
// Java producers of all partitions send them, up to max.request.size (320). The unsynced side still has
// all that it wrote in memory at the end of a run, so the ratio compares a disk with memory.
func durable(o options, out io.Writer) (figures []figure, err error) {
	const scenario = "durable"
	sides := []side{{"kaas", startKaas("1"), -1}, {"kaas-unsynced", startKaas(neverFlush), -1}}
	o.warmUpBytes = durableWarmUpBytes
	narrow := rig.CostOfAByte(-1)
	middle, wide := narrow, narrow
	middle.InFlight *= narrow.Partitions / narrow.Producers
	wide.Wide = true
	for _, l := range []rig.Load{narrow, middle, wide} {
		what := inFlight(l)
		samples, err := measureInTurn(o, scenario+what, l, o.Rounds, sides, out)
		if err != nil {
			return figures, err
		}
		for i, sd := range sides {
			figures = append(figures, newFigure(scenario, sd.name, "throughput"+what, "MB/s", "produce and follow, 64 KB batches, 16 partitions, acks=all", each(samples[i], megabytesPerSecond)),
				newFigure(scenario, sd.name, "CPU"+what, "s/GB", "", each(samples[i], cpuPerGB)))
		}
		figures = append(figures, newFigure(scenario, "kaas", "throughput"+what+", ratio to its own unsynced mode", "1", "a burst: what the unsynced side wrote is in memory at the end",
			ratios(each(samples[0], megabytesPerSecond), each(samples[1], megabytesPerSecond))))
	}
	return figures, nil
}

func inFlight(l rig.Load) string {
	batches := l.InFlight * l.Producers
	if l.Wide {
		batches *= l.Partitions
	}
	return fmt.Sprintf(", %d in flight", batches)
}

func megabytesPerSecond(s sample) float64 { return s.gigabytes() * 1000 / s.Took.Seconds() }

// durableLatency compares an acknowledged 4 KB with a bare 4 KB append and fdatasync, one at a time, in short blocks that take
// turns: the disk has better and worse seconds.
func durableLatency(o options, out io.Writer) (figures []figure, err error) {
	const scenario, length = "durable-acks", time.Second
	s, err := startKaas("1")(o, rig.Load{Topic: "one", Partitions: 1, BatchBytes: 4096, ValueBytes: 900})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := errors.Join(o.memory.WarmSlow(1<<30), rig.SyncVolume(s.dir)); err != nil {
		return nil, err
	}
	frames := smallFrames("one", 1, -1, 4096)
	// Until the journal of commits has its size, for a load that does not end.
	if _, err := rig.Timed(s.address, frames, rig.ProduceAnswer("one"), 10*time.Second); err != nil {
		return nil, s.explain(err)
	}
	var sides [2]quantiles
	err = turns(8*o.Rounds, 2, func(i int) error {
		name, run := "kaas", func() (rig.Latencies, error) {
			return rig.Timed(s.address, frames, rig.ProduceAnswer("one"), length)
		}
		if i == 1 {
			name, run = "bare-fdatasync", func() (rig.Latencies, error) { return rig.Synced(s.dir, length) }
		}
		l, err := run()
		if err == nil {
			sides[i].add(l)
			sayLatency(out, scenario, name+", one at a time", l)
		}
		return s.explain(err)
	})
	if err != nil {
		return nil, err
	}
	figures = append(sides[0].figures(scenario, "kaas", "ack, one at a time"), sides[1].figures(scenario, "bare-fdatasync", "4 KB append and fdatasync")...)
	return append(figures, newFigure(scenario, "kaas", "ack p99, ratio to a bare append and fdatasync", "1", "acks=all, 4 KB, one at a time, blocks of a second in turn", ratios(sides[0].p99, sides[1].p99))), nil
}

// durableRun is long enough to fill a half of the journal of commits. A run is twice as long and its second half counts, which so
// has the write-back of a whole half of its own load in it.
const durableRun = 17 * time.Second

// durablePartitions offers the same number of requests a second to more and
// more partitions: a commit must serve all that wait, whatever their files. At twice the rate a virtual
// machine of two processors meets its host's quota (docs/dev/benchmarking.md).
func durablePartitions(o options, out io.Writer) (figures []figure, err error) {
	const scenario, rate = "durable-acks", 1000
	counts := []int{1, 10, 100, 1000}
	s, err := startBroker(o, rig.CostOfAByte(-1))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := errors.Join(o.memory.WarmSlow(0), rig.SyncVolume(s.dir)); err != nil {
		return nil, err
	}
	found := make([]quantiles, len(counts))
	paced := make([]*rig.Paced, len(counts))
	run := func(i int) (rig.Latencies, error) {
		if err := o.memory.WarmSlow(rate * 4096 * int64(2*durableRun/time.Second)); err != nil {
			return nil, err
		}
		l, err := paced[i].Run()
		if err != nil {
			err = s.explain(fmt.Errorf("%d partitions: %w", counts[i], err))
		}
		return l, err
	}
	for i, n := range counts {
		topic := fmt.Sprintf("spread-%d", n)
		d := rig.NewDriver(rig.Load{Topic: topic, Partitions: n, BatchBytes: 4096, ValueBytes: 900}, s.address)
		if err := d.CreateTopic([][2]string{{"flush.messages", "1"}}); err != nil {
			return nil, s.explain(err)
		}
		paced[i] = &rig.Paced{Address: s.address, Frames: smallFrames(topic, n, -1, 4096), Check: rig.ProduceAnswer(topic), Connections: 8, Rate: rate, Length: durableRun / 2}
		if _, err := run(i); err != nil { // the files are made, and the journal of commits has its size
			return nil, err
		}
		paced[i].WarmUp, paced[i].Length = durableRun, durableRun
	}
	var order []int // 1 and 100 are compared, so they take turns
	for range o.Rounds {
		order = append(order, 0, 2, 2, 0)
	}
	var late []float64
	for _, i := range append(order, 1, 3) {
		l, err := run(i)
		if err != nil {
			return nil, err
		}
		found[i].add(l)
		if i == 2 {
			late = append(late, paced[i].Late.At(0.99))
		}
		sayLatency(out, scenario, fmt.Sprintf("kaas, %d partitions", counts[i]), l)
	}
	for i, n := range counts {
		figures = append(figures, found[i].figures(scenario, "kaas", fmt.Sprintf("ack, %d/s over %d partitions", rate, n))[1:]...)
		if n == 100 {
			figures = append(figures, newFigure(scenario, "bare", "lateness of the sender, 100 partitions, p99", "ms", "in the latencies beside it: it had no processor", late))
			figures = append(figures, newFigure(scenario, "kaas", "ack p99, 100 partitions against 1", "1", fmt.Sprintf("%d requests of 4 KB a second in all, at intended times, 8 connections", rate), ratios(found[i].p99, found[0].p99)))
		}
	}
	return figures, nil
}
