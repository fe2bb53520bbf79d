package bench

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"kaas/bench/rig"
)

// deletion is one way in which logs go, and what was measured of it.
type deletion struct {
	name          string
	cached        bool                    // the log is in the page cache, as an old one seldom is
	run           func(*rig.Driver) error // returns when it has gone
	quiet, beside quantiles
	seconds       []float64
}

// deletions is the latency of a durable producer from the request that dooms a log until its bytes are gone, against that just
// before. No quiet time is in the first, however short it is.
func deletions(o options, out io.Writer) (figures []figure, err error) {
	const scenario, firstRetention = "retention", 30 * time.Second
	s, err := startKaas("1", "log.retention.check.interval.ms=50", "log.segment.delete.delay.ms=0")(o, rig.Load{Topic: "live", Partitions: 1, BatchBytes: 1100, ValueBytes: 900})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	data := filepath.Join(s.dir, "data")
	expire := func(d *rig.Driver) error {
		return errors.Join(d.SetConfig("retention.bytes", "0"), rig.AwaitNoBytes(data, d.Topic))
	}
	evict := func(d *rig.Driver) error { return rig.Evict(filepath.Join(data, d.Topic+"-0")) }
	ways := []*deletion{
		{name: "retention", run: expire},
		{name: "the deletion of a topic", run: func(d *rig.Driver) error { return errors.Join(d.DeleteTopic(), rig.AwaitNoBytes(data, d.Topic)) }},
		// A host that takes freed memory back stalls the disk. The last way shows what of the one before it is that.
		{name: "retention of a cached log", cached: true, run: expire},
		{name: "an eviction that deletes nothing", cached: true, run: func(d *rig.Driver) error { defer time.Sleep(4 * time.Second); return evict(d) }},
	}
	order := append(slices.Repeat(ways[:2], 3*o.Rounds), slices.Repeat(ways[2:], o.Rounds)...)
	logs := make([]*rig.Driver, len(order))
	for i, w := range order {
		if logs[i], err = writeOld(s, fmt.Sprint("old", i), o.Bytes); err == nil && !w.cached {
			err = evict(logs[i])
		}
		if err != nil {
			return nil, err
		}
	}
	live := rig.Paced{Address: s.address, Frames: smallFrames("live", 1, -1, 1100), Check: rig.ProduceAnswer("live"), Connections: 1, Rate: tailRate}
	live.Length = max(firstRetention-time.Since(s.Started), 15*time.Second) // and until the journal of commits has its size
	if _, err := live.Run(); err != nil {
		return nil, err
	}
	for i, w := range order {
		if w.cached { // it was written minutes ago
			kept, err := rig.KeepLogs(filepath.Join(data, logs[i].Topic+"-0"))
			if err := errors.Join(err, kept.Release()); err != nil {
				return nil, err
			}
		}
		if i == 0 || w.cached {
			err = rig.SyncVolume(s.dir)
		}
		if err := errors.Join(err, w.measure(live, logs[i], out)); err != nil {
			return nil, err
		}
	}
	const what = "1,000 requests of 1 KB a second at intended times, acks=all after fdatasync"
	for _, w := range ways {
		figures = slices.Concat(figures, w.quiet.figures(scenario, "kaas", "ack before "+w.name), w.beside.figures(scenario, "kaas", "ack beside "+w.name), []figure{
			newFigure(scenario, "kaas", "length of "+w.name, "s", fmt.Sprintf("%d MB", o.Bytes/1e6), w.seconds),
			newFigure(scenario, "kaas", "ack p50 beside "+w.name+" against before", "1", what, ratios(w.beside.p50, w.quiet.p50)),
			newFigure(scenario, "kaas", "ack p99 beside "+w.name+" against before", "1", what, ratios(w.beside.p99, w.quiet.p99))})
	}
	return figures, nil
}

// writeOld makes a topic of one partition with so many bytes on the disk.
func writeOld(s *subject, topic string, bytes int64) (*rig.Driver, error) {
	l := rig.CostOfAByte(1)
	l.Topic, l.Partitions, l.Producers, l.Consumers = topic, 1, 1, 0
	d := rig.NewDriver(l, s.address)
	if err := d.CreateTopic([][2]string{{"flush.messages", neverFlush}}); err != nil {
		return nil, err
	}
	_, err := d.Run(bytes)
	return d, errors.Join(err, rig.SyncVolume(s.dir))
}

// measure runs the live producer alone, and then while the log goes.
func (w *deletion) measure(live rig.Paced, log *rig.Driver, out io.Writer) error {
	live.Length = 3 * time.Second
	quiet, err := live.Run()
	if err != nil {
		return err
	}
	gone, began := make(chan struct{}), time.Now()
	var failure error
	go func() {
		defer close(gone)
		failure = w.run(log)
		w.seconds = append(w.seconds, time.Since(began).Seconds())
	}()
	live.Length, live.Stop = rig.Patience, gone
	beside, err := live.Run()
	if <-gone; err != nil || failure != nil {
		return errors.Join(err, failure)
	}
	w.quiet.add(quiet)
	w.beside.add(beside)
	sayLatency(out, w.name, "before", quiet)
	sayLatency(out, w.name, "beside", beside)
	return nil
}
