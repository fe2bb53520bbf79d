package bench

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"kaas/bench/driver"
	"kaas/bench/generator"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

// sustainedLoad makes a topic with the given settings, leaves its driver in the subject, and
// measures one run.
type sustainedLoad func(o options, s *subject, topicConfig [][2]string) ([]reading, error)

// onKaas runs a load on a new broker with an empty directory.
func onKaas(side string, load sustainedLoad, topicConfig ...[2]string) entrant {
	return entrant{side, func(o options) (readings []reading, err error) {
		var settings []string
		if slices.ContainsFunc(topicConfig, func(c [2]string) bool { return c[0] == "retention.bytes" }) {
			settings = []string{deleteAtOnce, "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=1000"}
		}
		s, err := startBroker(o, fourPartitions(), settings...)
		if err != nil {
			return nil, err
		}
		defer func() {
			if s.Process != nil {
				s.Kill() // a clean stop would sync what is about to be removed
			}
			err = errors.Join(s.explain(err), s.close())
		}()
		return load(o, s, topicConfig)
	}}
}

// retaining keeps between one and two segments of each partition.
func retaining(segmentBytes int) [][2]string {
	size := strconv.Itoa(segmentBytes)
	return [][2]string{{"segment.bytes", size}, {"retention.bytes", size}}
}

func (s *subject) newTopic(partitions int, config [][2]string) error {
	l := fourPartitions()
	l.Topic, l.Partitions = newTopicName("load"), partitions
	s.driver = driver.NewDriver(l, s.address)
	return s.driver.CreateTopic(config)
}

// clientLoad is a load of `kaas bench load`, with records of 1 KB.
type clientLoad struct {
	partitions int
	rate       float64 // records per second
	keyed      bool
	producers  int // of a keyed load; 0 means 4
	progress   func(generator.Point)
}

var (
	steadyLoad    = clientLoad{partitions: steadyPartitions, rate: steadyRate}
	wideLoad      = clientLoad{partitions: 1000, rate: 20_000, keyed: true}
	producersLoad = clientLoad{partitions: 100, rate: 10_000, keyed: true, producers: 50}
)

func (l clientLoad) plan(o options, s *subject) generator.Plan {
	plan := generator.DefaultPlan()
	plan.Bootstrap, plan.Topic, plan.Rate = []string{s.address}, s.driver.Topic, l.rate
	plan.Duration, plan.Interval = o.Volume.LoadTime, 500*time.Millisecond
	if l.keyed {
		plan.Keys, plan.Linger, plan.Producers = 100_000, 5*time.Millisecond, cmp.Or(l.producers, 4)
	}
	return plan
}

func (l clientLoad) warmMemory(o options) error {
	return o.memory.WarmSlow(min(int64(l.rate*o.Volume.LoadTime.Seconds())*loopRecordBytes, 2<<30) + 128<<20)
}

// latency runs the open loop. Its device bytes include the topic's creation.
func (l clientLoad) latency(o options, s *subject, config [][2]string) ([]reading, error) {
	if err := errors.Join(l.warmMemory(o), rig.SyncVolume(s.dir)); err != nil {
		return nil, err
	}
	before := rig.DeviceWritten(s.dir)
	if err := s.newTopic(l.partitions, config); err != nil {
		return nil, err
	}
	var run watchedRun
	compilers, cpu, err := s.Compiling(func() (err error) {
		run, err = runWatched(o, l.plan(o, s), l.progress)
		return err
	})
	if err := errors.Join(err, rig.SyncVolume(s.dir)); err != nil {
		return nil, err
	}
	note, err := overloadNote(run.Summary, run.shortfall)
	if err != nil {
		return nil, err
	}
	readings := []reading{
		{goals.AckP50, "ms", run.Summary.Produce.P50Ms, note},
		{goals.AckP99, "ms", run.Summary.Produce.P99Ms, note},
		{goals.CPUShare, "% of a core", 100 * cpu.Seconds() / run.Summary.Elapsed, note},
		{"acknowledged", "records/s", run.Summary.ProducedPS, ""},
	}
	written := rig.DeviceWritten(s.dir) - before - int64(run.probes)*probeBytes
	return slices.Concat(readings, writtenPerByte(written, run.Summary.Acked*recordValueBytes),
		stallReadings(run.stalls), compilerReadings(bout{cpu: cpu, compilers: compilers})), nil
}

const recordValueBytes = 1024

// overloadNote tells a broker that did not keep up, which is a result, from a run that failed.
func overloadNote(s generator.Summary, shortfall error) (string, error) {
	timedOut := errors.Is(shortfall, kgo.ErrRecordTimeout) || errors.Is(shortfall, kerr.RequestTimedOut)
	late := timedOut || s.Failed == 0 && s.Unsent+s.Unanswered > 0
	switch {
	case shortfall != nil && (!late || s.Acked == 0 || s.Interrupted):
		return "", shortfall
	case late || s.ProducedPS < 0.9*s.Plan.Rate:
		return goals.Overloaded, nil
	}
	return "", nil
}

// writtenPerByte is empty on a volume without a device.
func writtenPerByte(written, produced int64) []reading {
	if written <= 0 {
		return nil
	}
	return []reading{{goals.DeviceBytes, "1", float64(written) / float64(produced), ""}}
}

// compilerReadings is empty unless a JVM was still compiling.
func compilerReadings(b bout) []reading {
	if b.compilers == 0 || compilersSettled([]bout{b}) {
		return nil
	}
	return []reading{{goals.Compiling, "s", b.compilers.Seconds(), ""}}
}

// floor is the journal loop with the load's rate, and a file for each partition.
func (l clientLoad) floor() entrant {
	return entrant{goals.LoopSide, func(o options) ([]reading, error) {
		if err := l.warmMemory(o); err != nil {
			return nil, err
		}
		waits, written, err := runJournalLoop(o.ctx, o.DataParent, l.partitions, l.rate, o.Volume.LoadTime)
		if err != nil {
			return nil, err
		}
		readings := []reading{{goals.AckP50, "ms", waits.At(0.5), ""}, {goals.AckP99, "ms", waits.At(0.99), ""}}
		return append(readings, writtenPerByte(written, int64(len(waits))*recordValueBytes)...), nil
	}}
}

// prepareThroughput returns the most that a run may write: what fits on the volume, and on the
// simulated disk what that can take in the run's time.
func prepareThroughput(o options) (mostBytes int64, err error) {
	var volume unix.Statfs_t
	if err := unix.Statfs(o.DataParent, &volume); err != nil {
		return 0, err
	}
	mostBytes = int64(volume.Bavail) * volume.Bsize * 3 / 4
	if o.onCloud {
		mostBytes = min(mostBytes, int64(o.Volume.Disk.MegabytesPerSecond*1e6*o.Volume.LoadTime.Seconds()))
	}
	return mostBytes, errors.Join(o.memory.Warm(min(mostBytes, 2<<30)), rig.SyncVolume(o.DataParent))
}

// throughputOf measures produce until its bytes are on the disk.
func throughputOf(o options, s *subject, produce func(mostBytes int64) (driver.Outcome, error)) ([]reading, error) {
	mostBytes, err := prepareThroughput(o)
	if err != nil {
		return nil, err
	}
	b, err := untilOnDisk(s.dir, func() (b bout, err error) {
		b.compilers, b.cpu, err = s.Compiling(func() (err error) {
			b.Outcome, err = produce(mostBytes)
			return err
		})
		return b, err
	})
	return append(throughputReadings(b), compilerReadings(b)...), err
}

func throughputReadings(b bout) []reading {
	return append([]reading{
		{goals.Throughput, "MB/s", b.rate(), ""},
		{goals.CPUPerGB, "s/GB", b.cpuPerGB(), ""},
		{goals.RunLength, "s", b.Took.Seconds(), ""},
	}, writtenPerByte(b.written, b.Bytes)...)
}

// largeBatches is the load of produce-4.
func largeBatches(o options, s *subject, config [][2]string) ([]reading, error) {
	if err := s.newTopic(4, config); err != nil {
		return nil, err
	}
	return throughputOf(o, s, func(mostBytes int64) (sum driver.Outcome, err error) {
		// The driver takes a number of bytes. Each step asks for at most a tenth of the run.
		step, began := int64(4<<20), time.Now()
		for sum.Took < o.Volume.LoadTime && sum.Bytes < mostBytes {
			moved, err := s.driver.Run(min(step, mostBytes-sum.Bytes))
			if err != nil {
				return sum, err
			}
			sum.Bytes, sum.Took = sum.Bytes+moved.Bytes, time.Since(began)
			step = 1 + int64(float64(moved.Bytes)*o.Volume.LoadTime.Seconds()/10/moved.Took.Seconds())
		}
		return sum, nil
	})
}
