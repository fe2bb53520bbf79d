package bench

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

// guardLoad is a timed load of the guard. It is paced if it has a rate, transactional if it has
// commits, and saturated otherwise.
type guardLoad struct {
	name       string
	partitions int
	batchBytes int
	small      bool     // the load of small-requests, which has its own partitions and batches
	tail       bool     // a consumer reads at the tail; a paced load must then have one partition
	unsynced   bool     // acks=1 without syncs, which shows the CPU cost of a byte best
	rate       float64  // requests per second
	bytes      int64    // of a saturated run
	commits    int      // of a run of transactions
	noisy      []string // the quantities that --steady-only only prints
}

var guardLoads = []guardLoad{
	{name: "paced 1 KB, 1 partition, tail", partitions: 1, batchBytes: 1100, tail: true, rate: 1000},
	{name: "paced 1 KB, 100 partitions", partitions: 100, batchBytes: 1100, rate: 2000},
	{name: "paced 64 KB, 4 partitions", partitions: 4, batchBytes: 64 << 10, rate: 300},
	{name: "saturated 100 B, 100 partitions", small: true, bytes: 10e6,
		noisy: []string{"throughput", "device bytes", "device writes"}},
	{name: "saturated 1 KB, 4 partitions", partitions: 4, batchBytes: 1100, bytes: 10e6,
		noisy: []string{"throughput", "device bytes"}},
	{name: "saturated 64 KB, 4 partitions", partitions: 4, batchBytes: 64 << 10, bytes: 80e6},
	{name: "saturated 16 KB, 100 partitions, tail", partitions: 100, batchBytes: 16 << 10, tail: true,
		bytes: 40e6},
	{name: "unsynced 64 KB, 16 partitions, tail", partitions: 16, batchBytes: 64 << 10, tail: true,
		unsynced: true, bytes: 100e6, noisy: []string{"throughput", "CPU"}},
	{name: "transactions of 1 KB, 4 partitions", partitions: 4, batchBytes: 1100, commits: 400},
}

const (
	// guardPacedLength lets every run meet a stall that comes once a second.
	guardPacedLength = time.Second
	// guardWarmUp is the size of the warm-up, as a share of the measured run.
	guardWarmUp = 0.15
)

// guardRun is what one run of a load measured. The device's counts are 0 if the volume has none.
type guardRun struct {
	acks, deliveries          driver.Latencies
	requests, bytes, seconds  float64
	cpuSeconds                float64
	deviceBytes, deviceWrites float64
}

// guardQuantity is a row of each load that measures it.
type guardQuantity struct {
	name, unit     string
	limit          float64
	higherIsBetter bool
	of             func(guardRun) float64
}

func latencyQuantities(name string, of func(guardRun) driver.Latencies) []guardQuantity {
	return []guardQuantity{
		{name: name + " p50", unit: "ms", limit: 1.15,
			of: func(r guardRun) float64 { return of(r).At(0.5) }},
		{name: name + " p99", unit: "ms", limit: 1.5,
			of: func(r guardRun) float64 { return of(r).At(0.99) }},
	}
}

func (l guardLoad) quantities() (all []guardQuantity) {
	if l.commits > 0 {
		all = append(all, guardQuantity{name: "commit p50", unit: "ms", limit: 1.15,
			of: func(r guardRun) float64 { return r.acks.At(0.5) }})
	} else if l.rate == 0 {
		all = append(all, guardQuantity{name: "throughput", unit: "MB/s", limit: 1.1, higherIsBetter: true,
			of: func(r guardRun) float64 { return r.bytes / 1e6 / r.seconds }})
	} else {
		all = latencyQuantities("ack", func(r guardRun) driver.Latencies { return r.acks })
	}
	if l.rate > 0 && l.tail {
		all = append(all, latencyQuantities("delivery", func(r guardRun) driver.Latencies { return r.deliveries })...)
	}
	cpu := guardQuantity{name: "CPU", unit: "s/GB", limit: 1.1,
		of: func(r guardRun) float64 { return r.cpuSeconds / r.bytes * 1e9 }}
	if l.small {
		cpu = guardQuantity{name: "requests per CPU second", unit: "1000/s", limit: 1.1, higherIsBetter: true,
			of: func(r guardRun) float64 { return r.requests / r.cpuSeconds / 1000 }}
	}
	all = append(all, cpu)
	if l.unsynced || l.commits > 0 {
		return all
	}
	return append(all,
		guardQuantity{name: "device bytes", unit: "B/B", limit: 1.1,
			of: func(r guardRun) float64 { return r.deviceBytes / r.bytes }},
		guardQuantity{name: "device writes", unit: "1/MB", limit: 1.15,
			of: func(r guardRun) float64 { return r.deviceWrites / r.bytes * 1e6 }})
}

// against returns the load as a comparison of two builds.
func (l guardLoad) against(base, now guardOptions) timedLoad {
	quantities := l.quantities()
	var rows []*timedRow
	for _, q := range quantities {
		rows = append(rows, &timedRow{Name: q.name + ", " + l.name, Unit: q.unit, Limit: q.limit,
			HigherIsBetter: q.higherIsBetter, Gated: !now.SteadyOnly || !slices.Contains(l.noisy, q.name)})
	}
	return pairedLoad(l.name, rows, base, now, func(o options) (values []float64, err error) {
		run, err := l.run(o)
		if err != nil {
			return nil, err
		}
		for _, q := range quantities {
			values = append(values, q.of(run))
		}
		return values, nil
	})
}

// pairedLoad calls measure for both builds in turn. It must return a value for each row.
func pairedLoad(name string, rows []*timedRow, base, now guardOptions,
	measure func(options) ([]float64, error),
) timedLoad {
	sides := []guardOptions{base, now}
	round := func() error {
		var runs [2][][]float64
		err := turns(1, len(sides), func(side int) error {
			run, err := measure(sides[side].options)
			runs[side] = append(runs[side], run)
			// A run that a signal cut short may have no error, and must not become a pair.
			return naming(guardSideNames[side], cmp.Or(err, now.ctx.Err()))
		})
		if err != nil {
			return err
		}
		for pair := range runs[0] {
			for i, row := range rows {
				row.Add(runs[0][pair][i], runs[1][pair][i])
			}
		}
		return nil
	}
	return timedLoad{Name: name, Usual: runsPerRound * guardPacedLength, Rows: rows, Round: round}
}

// run measures the load on a new broker. Two processes of one binary differ by a few percent, and
// with one process for all runs that difference would count in every pair.
func (l guardLoad) run(o options) (run guardRun, err error) {
	load := driver.CostOfAByte(-1)
	load.Partitions, load.BatchBytes, load.ValueBytes = l.partitions, l.batchBytes, 1000
	if l.small {
		load = smallRequests()
	}
	if !l.tail {
		load.Consumers = 0
	}
	var configs [][2]string
	if l.unsynced {
		load.Acks = 1
		configs = [][2]string{{"flush.messages", neverFlush}}
	}
	s, err := startBroker(o, load)
	if err != nil {
		return run, err
	}
	defer func() {
		s.Kill() // a clean stop would sync files that are about to be removed
		err = errors.Join(err, s.close())
	}()
	if err := s.driver.CreateTopic(configs); err != nil {
		return run, s.explain(err)
	}
	send := l.sender(o.ctx, s)
	if _, err := send(guardWarmUp); err != nil {
		return run, s.explain(err)
	}
	if err := rig.SyncVolume(s.dir); err != nil {
		return run, err
	}
	bytesBefore, writesBefore := rig.DeviceWritten(s.dir), rig.DeviceWrites(s.dir)
	cpuSeconds, err := cpuOf(s, func() (err error) {
		run, err = send(1)
		return err
	})
	run.cpuSeconds = cpuSeconds
	if err != nil || l.unsynced {
		return run, err
	}
	// What is durable only in the journal has yet to be written to its log.
	err = rig.SyncVolume(s.dir)
	run.deviceBytes = float64(rig.DeviceWritten(s.dir) - bytesBefore)
	run.deviceWrites = float64(rig.DeviceWrites(s.dir) - writesBefore)
	return run, err
}

// sender returns a function that sends a share of one run.
func (l guardLoad) sender(ctx context.Context, s *subject) func(share float64) (guardRun, error) {
	d := s.driver
	if l.commits > 0 {
		return func(share float64) (guardRun, error) {
			return l.sendTransactions(ctx, s, int(share*float64(l.commits)))
		}
	}
	if l.rate == 0 {
		return func(share float64) (guardRun, error) {
			moved, err := d.Run(int64(share * float64(l.bytes)))
			return guardRun{requests: float64(moved.Produces), bytes: float64(moved.Bytes),
				seconds: moved.Took.Seconds()}, err
		}
	}
	p := &driver.Paced{Address: s.address, Frames: d.Frames(), Check: driver.ProduceAnswer(d.Topic),
		Connections: min(l.partitions, d.Producers), Rate: l.rate}
	if l.tail {
		p.Follow = d.Topic
	}
	return func(share float64) (guardRun, error) {
		p.Length = time.Duration(share * float64(guardPacedLength))
		acks, err := p.Run()
		return guardRun{acks: acks, deliveries: p.Delivered, bytes: float64(len(acks) * d.BatchLen())}, err
	}
}
