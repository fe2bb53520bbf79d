package bench

import (
	"errors"
	"io"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

// headlineContest is a load of the headline with its floor.
type headlineContest struct {
	contest
	about string
	floor string // durableFloor, rawFloor, or empty for none
}

// fourPartitions produces 64 KB batches with 10 in flight.
func fourPartitions() driver.Load {
	l := driver.CostOfAByte(-1)
	l.Partitions, l.Producers, l.Consumers = 4, 2, 0
	return l
}

// smallRequests produces one 100-byte record per request, on a connection for each partition.
func smallRequests() driver.Load {
	l := driver.CostOfAByte(-1)
	l.Partitions, l.Producers, l.Consumers = 100, 100, 0
	l.BatchBytes, l.ValueBytes = 200, 100
	return l
}

// headlineContests use acks=all and leave flush.messages unset, so kaas syncs and Kafka does not.
func headlineContests() []headlineContest {
	sixteen := driver.CostOfAByte(-1)
	sixteen.Consumers = 0
	four := fourPartitions()
	lz4, zstd := four, four
	lz4.Codec, zstd.Codec = "lz4", "zstd"
	hundred := sixteen
	hundred.Partitions, hundred.Producers, hundred.BatchBytes = 100, 100, 16<<10
	readers, backlog := driver.CostOfAByte(-1), driver.CostOfAByte(-1)
	readers.FanOut, readers.Consumers = 8, 1
	backlog.Consumers, backlog.MaxBytes = 2, 1<<20

	of := func(name string, share float64, seconds int, l driver.Load) contest {
		return contest{name: name, defaults: true, bytes: share, seconds: seconds, load: l}
	}
	reread := of("backlog", 0.5, 30, backlog)
	reread.drain, reread.rereads = true, 3
	secure := of("tls-tail", 0.5, 30, driver.CostOfAByte(-1))
	secure.tls = true
	return []headlineContest{
		{of("small-requests", 0.05, 80, smallRequests()), "one 100-byte record per request, 100 partitions and connections", rawFloor},
		{of("produce-4", 1, 40, four), "64 KB batches to 4 partitions, 10 in flight", durableFloor},
		{of("produce-16", 1, 40, sixteen), "64 KB batches to 16 partitions, 20 in flight", durableFloor},
		{of("produce-100", 1, 45, hundred), "16 KB batches to 100 partitions, 500 in flight", durableFloor},
		{of("produce-lz4", 0.5, 35, lz4), "as produce-4, with lz4", durableFloor},
		{of("produce-zstd", 0.3, 30, zstd), "as produce-4, with zstd", durableFloor},
		{of("tail-readers", 0.5, 40, readers), "64 KB batches to 16 partitions, with 8 readers at the tail", rawFloor},
		{reread, "a cached backlog, read with 1 MiB fetches on 2 connections", rawFloor},
		{secure, "64 KB batches to 16 partitions, produced and read at the tail over TLS", ""},
	}
}

// contest runs a load on kaas, on Kafka and on its floor in turn.
func (h *headline) contest(c headlineContest, out io.Writer) ([]figure, error) {
	floor := cheaperRawLoop(h.o.options, c.contest)
	if c.floor == durableFloor {
		floor = func(bytes int64) (bout, error) { return rawBout(h.o.options, c.contest, bytes, rawSync) }
	}
	var settled runner
	if c.floor != "" {
		settled = func(bytes int64) (bout, error) {
			if err := settle(h.sides); err != nil {
				return bout{}, err
			}
			return floor(bytes)
		}
	}
	r, err := alternate(h.o, c.contest, h.sides, out, settled)
	if err != nil {
		return nil, err
	}
	if compilersSettled(r.bouts[1]) {
		r.warmUp.Note = ""
	}
	return h.noted(c.rows(r), r.warmUp), nil
}

// compilersSettled reports whether the JIT compilers took less than 5 % of the CPU time of the measured runs.
func compilersSettled(bouts []bout) bool {
	var compilers, other time.Duration
	for _, b := range bouts {
		compilers, other = compilers+b.compilers, other+b.cpu
	}
	return 20*compilers < compilers+other
}

// rows are the results of a contest.
func (c headlineContest) rows(r contestRuns) []figure {
	measure := func(name, unit string, of func(bout) float64) quantity {
		return quantity{name, unit, known(r.bouts[0], of), known(r.bouts[1], of), known(r.floor, of)}
	}
	rate := measure(goals.Throughput, "MB/s", bout.rate)
	rows := append(rate.rows(c.name, c.floor), measure(goals.CPUPerGB, "s/GB", bout.cpuPerGB).rows(c.name, c.floor)...)
	if c.floor == durableFloor {
		rows = append(rows, measure(goals.DeviceBytes, "1", func(b bout) float64 { return float64(b.written) / float64(b.Bytes) }).rows(c.name, c.floor)...)
	} else if c.load.Consumers == 0 {
		rows = append(rows, measure(goals.RequestsRate, "1/s", bout.requestsPerCPU).rows(c.name, c.floor)...)
	}
	for i := range rows {
		rows[i] = rows[i].WithNote(r.caveat)
	}
	return rows
}

// known returns a value for each run, or none if one of them is unknown, which a zero stands for.
func known(bouts []bout, of func(bout) float64) (values []float64) {
	for _, b := range bouts {
		if of(b) <= 0 {
			return nil
		}
		values = append(values, of(b))
	}
	return values
}

// diskBout is one run of the disk loop.
func diskBout(o options, loop rig.DiskLoop, bytes int64) (bout, error) {
	if err := errors.Join(rig.SyncVolume(loop.Dir), o.memory.Warm(2*bytes+256<<20)); err != nil {
		return bout{}, err
	}
	run, err := loop.Run(bytes)
	return bout{Outcome: driver.Outcome{Bytes: run.Bytes, Took: run.Took}, cpu: run.CPU, written: run.DeviceBytes}, err
}

// cheaperRawLoop runs a contest on the raw loop, which syncs nothing. With consumers, its first run
// tries both ways of sending and keeps the cheaper one.
func cheaperRawLoop(o options, c contest) runner {
	modes := []string{rawSendfile}
	if c.load.Consumers > 0 {
		modes = append(modes, rawMapped)
	}
	return func(bytes int64) (best bout, err error) {
		for i, mode := range modes {
			b, err := rawBout(o, c, bytes, mode)
			if err != nil {
				return b, err
			}
			if i == 0 || b.cpu < best.cpu {
				best, modes = b, []string{mode}
			}
		}
		return best, nil
	}
}

func rawBout(o options, c contest, bytes int64, how string) (b bout, err error) {
	s, err := startRaw(how)(o, c.load)
	if err != nil {
		return b, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	side := &contender{process: s.Process, driver: s.driver, memory: o.memory}
	warmUp, warmUpBytes := c, bytes/10
	if c.drain { // the first run writes the backlog
		warmUp.rereads, warmUpBytes = 0, bytes
	}
	if _, err := fight(warmUpBytes, warmUp, side); err != nil {
		return b, err
	}
	before := rig.DeviceWritten(s.dir)
	if b, err = fight(bytes, c, side); how == rawSync {
		b.written = rig.DeviceWritten(s.dir) - before
	}
	return b, err
}

// ackLatency sends 1,000 records per second with acks=all. Short runs alternate, because the disk
// has better and worse seconds.
func ackLatency(h *headline, o options, out io.Writer) (figures []figure, err error) {
	const scenario, batchBytes, length = "ack-latency", 1100, 1500 * time.Millisecond
	var runs [2]func() (driver.Latencies, error)
	for i, side := range present(h.sides) {
		topic := newTopicName(scenario)
		if err := enter(contest{defaults: true, load: driver.Load{Partitions: 1, BatchBytes: batchBytes, ValueBytes: 900}}, topic, side); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, side.driver.DeleteTopic()) }()
		paced := &driver.Paced{Address: side.address, Frames: smallFrames(topic, 1, -1, batchBytes), Check: driver.ProduceAnswer(topic), Connections: 1, Rate: tailRate, WarmUp: length / 20, Length: length}
		runs[i] = paced.Run
	}
	if err := o.memory.WarmSlow(256 << 20); err != nil {
		return nil, err
	}
	var warmUp figure
	if kafka := h.sides[1]; kafka != nil {
		// A closed loop reaches the compiler's thresholds much sooner than the paced one.
		if warmUp, err = h.o.warmFor(scenario, kafka, out, func() (time.Duration, time.Duration, error) {
			return kafka.process.Compiling(func() error {
				_, err := driver.Timed(kafka.address, smallFrames(kafka.driver.Topic, 1, -1, batchBytes), driver.ProduceAnswer(kafka.driver.Topic), time.Second)
				return err
			})
		}); err != nil {
			return nil, err
		}
	}
	if _, err := runs[0](); err != nil {
		return nil, err
	}
	if err := settle(h.sides); err != nil {
		return nil, err
	}
	names := []string{kafkaRival, "kaas", diskFloor}
	order := []func() (driver.Latencies, error){runs[1], runs[0], func() (driver.Latencies, error) { return rig.PacedSyncs(o.DataParent, batchBytes, tailRate, length) }}
	var found [3]quantiles
	err = turns(2*o.Rounds, len(order), func(i int) error {
		if order[i] == nil {
			return nil
		}
		l, err := order[i]()
		if err == nil {
			found[i].add(l)
			sayLatency(out, scenario, names[i], l)
		}
		return naming(names[i], err)
	})
	if err != nil {
		return nil, err
	}
	rows := append(quantity{goals.AckP50, "ms", found[1].p50, found[0].p50, found[2].p50}.rows(scenario, diskFloor),
		quantity{goals.AckP99, "ms", found[1].p99, found[0].p99, found[2].p99}.rows(scenario, diskFloor)...)
	return h.noted(rows, warmUp), nil
}
