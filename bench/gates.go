package bench

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

// sizeGate is the binary as it is shipped.
func sizeGate(o guardOptions) ([]guardRow, error) {
	info, err := os.Stat(o.Broker)
	if err != nil {
		return nil, err
	}
	// With the ceiling as its tolerance too, no growth below the ceiling fails.
	const ceilingMB = 60
	size := float64(info.Size()) / 1e6
	return []guardRow{{Row: "binary", Unit: "MB", Value: size, Absolute: ceilingMB, Most: ceilingMB}}, nil
}

// memoryGate is the resident memory of a broker that has served one produce, the least of several starts: a busy machine makes the
// runtime start more threads, each of which has memory of its own, and never fewer.
func memoryGate(o guardOptions) ([]guardRow, error) {
	o.Starts = 5
	figures, err := startUp(o.options, io.Discard)
	if err != nil {
		return nil, err
	}
	var rows []guardRow
	for _, f := range figures {
		if f.Unit == "MiB" {
			rows = append(rows, guardRow{Row: f.Name, Unit: f.Unit, Value: f.Low, Relative: 0.05, Absolute: 2, Note: f.Note + ", the least of 5 starts"})
		}
	}
	return rows, nil
}

// paced is a load of the exact gates, one request at a time.
type paced struct {
	name                   string
	acks                   int16
	flush                  string
	batchBytes, valueBytes int
}

var pacedLoads = []paced{
	{"small", 1, neverFlush, 200, 100},
	{"64 KB", 1, neverFlush, 64 << 10, 1 << 10},
	{"small, durable", -1, "1", 200, 100},
}

func (p paced) connect(s *subject, number int) (*driver.PingPong, error) {
	return driver.NewPingPong(s.address, fmt.Sprintf("paced-%d", number), p.acks, p.batchBytes, p.valueBytes, [][2]string{{"flush.messages", p.flush}})
}

// withPaced starts a broker and hands over the connection of each paced load,
// warmed up.
func withPaced(o guardOptions, use func(s *subject, p paced, c *driver.PingPong) error) (err error) {
	s, err := startBroker(o.options, driver.CostOfAByte(1))
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, s.Output)
		}
		err = errors.Join(err, s.close())
	}()
	for number, p := range pacedLoads {
		c, err := p.connect(s, number)
		if err != nil {
			return err
		}
		if err = c.Both(500); err == nil {
			err = use(s, p, c)
		}
		if err := errors.Join(err, c.Close()); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// allocationGate counts the objects that the broker's runtime allocates.
// Timers and a collection that empties a pool cost some, whatever the number
// of requests: the bound lies far below one object a request.
func allocationGate(o guardOptions) (rows []guardRow, err error) {
	err = withPaced(o, func(s *subject, p paced, c *driver.PingPong) error {
		times, most := 5_000, 0.1
		if p.acks == -1 {
			times, most = 1_000, 0.5 // each waits for the disk, and timers fire meanwhile
		}
		for _, kind := range []struct {
			name string
			run  func(int) error
		}{{"produce", c.Produce}, {"fetch", c.Fetch}} {
			objects, err := leastAllocatedBy(s, func() error { return kind.run(times) })
			if err != nil {
				return err
			}
			rows = append(rows, guardRow{Row: fmt.Sprintf("allocations, %s, %s", kind.name, p.name), Unit: "objects/request",
				Value: float64(objects) / float64(times), Absolute: most, Most: most})
		}
		return nil
	})
	return rows, err
}

// leastAllocatedBy does the work twice: timers and collections only add, and more on a busy machine.
func leastAllocatedBy(s *subject, work func() error) (least int64, err error) {
	for i := range 2 {
		objects, err := allocatedBy(s, work)
		if err != nil {
			return 0, err
		}
		if i == 0 || objects < least {
			least = objects
		}
	}
	return least, nil
}

// allocatedBy counts the broker's allocations while work runs, without those
// that the question costs.
func allocatedBy(s *subject, work func() error) (int64, error) {
	first, err := rig.Mallocs(s.httpAddress)
	if err != nil {
		return 0, err
	}
	before, err := rig.Mallocs(s.httpAddress)
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}
	after, err := rig.Mallocs(s.httpAddress)
	return max(after-before-(before-first), 0), err
}

// syscallGate counts system calls: exactly for one request at a time, and for
// a gigabyte in flight, where the count depends on how the requests meet.
func syscallGate(o guardOptions) (rows []guardRow, err error) {
	err = withPaced(o, func(s *subject, p paced, c *driver.PingPong) error {
		const times = 1_000
		calls, err := p.traced(s, func() error { return c.Produce(times) })
		if err != nil {
			return err
		}
		rows = append(rows, callsPerRequest("produce, "+p.name, calls, times)...)
		if err := c.Fetch(times); err != nil { // what is left: the next ones are fetched while they are young
			return err
		}
		if calls, err = p.traced(s, func() error { return bothInParts(c, times) }); err != nil {
			return err
		}
		rows = append(rows, callsPerRequest("produce and fetch, "+p.name, calls, times)...)
		return nil
	})
	if err != nil {
		return rows, err
	}
	l := driver.CostOfAByte(1)
	s, err := startKaas(neverFlush)(o.options, l)
	if err != nil {
		return rows, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if _, err = s.driver.Run(warmUpBytes); err != nil {
		return rows, err
	}
	moved := driver.Outcome{}
	calls, err := s.Traced(s.dir, func() (err error) { moved, err = s.driver.Run(200_000_000); return err })
	if err != nil {
		return rows, err
	}
	return append(rows, callsPerGB("produce and follow, 64 KB batches, 16 partitions", calls, float64(moved.Bytes)/1e9)...), nil
}

// traced counts the system calls of the broker while work runs. A commit
// wakes a loop only if that is not asleep yet: those calls are told apart by its own counts.
func (p paced) traced(s *subject, work func() error) (map[string]int64, error) {
	apart := map[string][]string{}
	if p.acks == -1 {
		apart[wakesMetric] = []string{"write", "read"}
	}
	before := map[string]float64{}
	for metric := range apart {
		var err error
		if before[metric], err = rig.Metric(s.httpAddress, metric); err != nil {
			return nil, err
		}
	}
	calls, err := s.Traced(s.dir, work)
	if err != nil {
		return nil, err
	}
	for metric, names := range apart {
		after, err := rig.Metric(s.httpAddress, metric)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			calls[name] -= int64(after - before[metric])
			calls[metric] += int64(after - before[metric])
		}
	}
	return calls, nil
}

// bothInParts produces and fetches so many in turn, some at a time: a fetch asks the system whether pages are in memory when they were
// written half a minute ago, so on a slow machine it would depend on the time when all were produced first.
func bothInParts(c *driver.PingPong, times int) error {
	const part = 20
	for range times / part {
		if err := errors.Join(c.Produce(part), c.Fetch(part)); err != nil {
			return err
		}
	}
	return nil
}

// timeGate is the cost of a byte as a ratio to the raw loop, which runs in
// turn with the broker. The interval is a percentile bootstrap over the
// rounds' ratios; a row is worse only when even its low end is.
func timeGate(o guardOptions) (_ []guardRow, err error) {
	o.memory = new(rig.Memory)
	defer func() { err = errors.Join(err, o.memory.Close()) }()
	kaas := side{name: "kaas", start: startKaas(neverFlush), acks: 1}
	raw := side{name: "raw-mmap", start: startRaw(rawMapped), acks: 1}
	o.Bytes = 200_000_000
	sides := []side{kaas, raw}
	var costs [2][]float64
	err = turns(o.Rounds, len(sides), func(i int) error {
		cost, err := cpuPerGB(o.options, sides[i])
		costs[i] = append(costs[i], cost)
		return naming(sides[i].name, err)
	})
	if err != nil {
		return nil, err
	}
	pairs := ratios(costs[0], costs[1])
	const confidence = 0.95
	low, high := bootstrap(pairs, confidence)
	middle := median(pairs)
	return []guardRow{{Row: "CPU of a byte, ratio to the raw loop", Unit: "1", Value: low, Relative: 0.15, Typical: middle,
		Note: fmt.Sprintf("median %.3f, %.0f %% of bootstrapped medians of %d pairs lie in %.3f to %.3f; the low end is compared", middle, 100*confidence, len(pairs), low, high)}}, nil
}

// bootstrap returns the interval that holds the given share of the medians of
// resampled values. The seed is fixed: the same values give the same interval.
func bootstrap(values []float64, share float64) (low, high float64) {
	const resamples = 10_000
	random := rand.New(rand.NewPCG(1, 2))
	medians := make([]float64, resamples)
	again := make([]float64, len(values))
	for i := range medians {
		for j := range again {
			again[j] = values[random.IntN(len(values))]
		}
		medians[i] = median(again)
	}
	slices.Sort(medians)
	tail := (1 - share) / 2
	return medians[int(tail*resamples)], medians[int((1-tail)*resamples)-1]
}

// warmUpBytes go through a side before it is measured, to fill its pools, create its segments and
// open the TCP windows.
const warmUpBytes = 64_000_000

// cpuPerGB measures one run of a side, in a new process with an empty directory.
func cpuPerGB(o options, sd side) (seconds float64, err error) {
	if err := o.memory.Warm(o.Bytes + warmUpBytes + 256<<20); err != nil {
		return 0, err
	}
	s, err := sd.start(o, driver.CostOfAByte(sd.acks))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if _, err := s.driver.Run(warmUpBytes); err != nil {
		return 0, s.explain(err)
	}
	var moved driver.Outcome
	seconds, err = cpuOf(s, func() (err error) {
		moved, err = s.driver.Run(o.Bytes)
		return err
	})
	return seconds / (float64(moved.Bytes) / 1e9), err
}
