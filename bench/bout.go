package bench

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/bench/driver"
	"kaas/bench/generator"
	"kaas/bench/rig"
)

// enter makes the topic of a contest on one side.
func enter(c contest, topic string, side *contender) error {
	flush := neverFlush
	if c.durable {
		flush = "1"
	}
	l := c.load
	l.Topic = topic
	side.driver, side.storm = driver.NewDriver(l, side.address), nil
	if c.tls {
		side.driver.TLS = side.tls
	}
	if c.storm {
		side.storm = stormOf(side.address, topic)
	}
	if !side.refused && !c.defaults {
		err := side.driver.CreateTopic([][2]string{{"flush.messages", flush}})
		if err == nil || !side.foreign || !errors.Is(err, kerr.InvalidConfig) {
			return naming(side.name, err)
		}
		side.refused = true // not every broker knows it: the rows say so
	}
	return naming(side.name, side.driver.CreateTopic(nil))
}

func naming(side string, err error) error {
	if err != nil {
		err = fmt.Errorf("%s: %w", side, err)
	}
	return err
}

// bout is one measured run of one side.
type bout struct {
	driver.Outcome
	cpu       time.Duration // without that of compilers
	compilers time.Duration // of a Java machine
	own       time.Duration // of the load itself, which shares the machine with both sides
	idle      time.Duration // of all processors together
	written   int64         // bytes that the device wrote until nothing was dirty; 0 if that is unknown
	stalls    []stall       // of a run beside the sync loop
}

func (b bout) rate() float64     { return float64(b.Bytes) / 1e6 / b.Took.Seconds() }
func (b bout) cpuPerGB() float64 { return b.cpu.Seconds() / (float64(b.Bytes) / 1e9) }

func (b bout) requestsPerCPU() float64 {
	if b.cpu == 0 {
		return 0
	}
	return float64(b.Produces+b.Fetches) / b.cpu.Seconds()
}

func sayBout(out io.Writer, scenario, side string, b bout) {
	line := fmt.Sprintf("%-24s %-14s %8.1f MB/s %8.0f requests/s %7.3f CPU s/GB", scenario, side, b.rate(), float64(b.Produces+b.Fetches)/b.Took.Seconds(), b.cpuPerGB())
	if b.written > 0 {
		line += fmt.Sprintf(", %.2f bytes written per byte", float64(b.written)/float64(b.Bytes))
	}
	if b.own > 0 {
		line += fmt.Sprintf(", the load's own CPU %.2f", ownShare(b))
	}
	fmt.Fprintln(out, line)
}

// deleteAtOnce: what a run has written is gone before the next one. Otherwise the kernel writes it back meanwhile, and
// pages of the host, which cost more at their first write, come to whoever runs then.
const deleteAtOnce = "log.segment.delete.delay.ms=0"

// kafkaDeletesSoon does the same for Kafka. With a delay of 0, its deletion task would run every
// millisecond and add to its CPU time.
const kafkaDeletesSoon = "log.segment.delete.delay.ms=100\nlog.initial.task.delay.ms=100"

func newTopicName(prefix string) string { return fmt.Sprintf("%s-%d", prefix, time.Now().UnixNano()) }

// contestRuns are the measured runs of a contest. Runs with the same index were neighbours.
type contestRuns struct {
	bouts  [2][]bout
	floor  []bout
	warmUp figure // of the rival, if there is one
	caveat string
}

// runner is one side of a contest. It moves about the given number of bytes.
type runner func(bytes int64) (bout, error)

// alternate warms up the sides and runs a contest in the order rival, kaas, floor, and back. floor may be nil.
func alternate(o compareOptions, c contest, sides [2]*contender, out io.Writer, floor runner) (r contestRuns, err error) {
	bytes := int64(float64(o.Bytes) * c.bytes)
	var kept [2]rig.Kept
	for i, side := range present(sides) {
		if !c.keepsTopic() {
			break
		}
		if err := enter(c, newTopicName("contest"), side); err != nil {
			return r, err
		}
		defer func() { err = errors.Join(err, side.driver.DeleteTopic(), kept[i].Release()) }()
		if c.drain { // written once, and read again and again
			if kept[i], err = writeBacklog(bytes, c, side); err != nil {
				return r, naming(side.name, err)
			}
		}
	}
	r.caveat = kept[0].Caveat
	next := func(run runner) func() (bout, error) {
		if c.defaults && !c.drain {
			return timeBounded(run, bytes, o.Headline.RunTime)
		}
		return func() (bout, error) { return run(bytes) }
	}
	if rival := sides[1]; rival != nil {
		warm := &warmUpLoad{contest: c, sides: sides}
		run := next(warm.run)
		r.warmUp, err = o.warmFor(c.name, rival, out, func() (time.Duration, time.Duration, error) {
			b, err := run()
			return b.compilers, b.cpu, err
		})
		if err := errors.Join(err, warm.deleteTopic()); err != nil {
			return r, err
		}
	}
	if c.defaults && !c.drain { // the commit journal grows to its size for this load
		if _, err := next(func(bytes int64) (bout, error) { return fight(bytes, c, sides[0]) })(); err != nil {
			return r, naming(sides[0].name, err)
		}
	}
	var order []func() error
	add := func(name string, into *[]bout, run runner) {
		measure := next(run)
		order = append(order, func() error {
			b, err := measure()
			if err == nil {
				*into = append(*into, b)
				sayBout(out, c.name, name, b)
			}
			return naming(name, err)
		})
	}
	for i, side := range slices.Backward(present(sides)) {
		add(side.name, &r.bouts[i], func(bytes int64) (bout, error) { return bring(bytes, c, sides, i) })
	}
	if floor != nil {
		add("floor", &r.floor, floor)
	}
	err = turns(o.Rounds, len(order), func(i int) error { return order[i]() })
	return r, err
}

// keepsTopic reports whether all runs of a side use one topic.
func (c contest) keepsTopic() bool { return c.drain || c.defaults }

// timeBounded sizes each run by the rate of the one before, so that it takes about length on any
// machine, and moves at most mostBytes. Before the first run comes a short one that is not returned.
func timeBounded(run runner, mostBytes int64, length time.Duration) func() (bout, error) {
	var last bout
	return func() (_ bout, err error) {
		if last.Bytes == 0 {
			if last, err = run(max(mostBytes/10, 1)); err != nil {
				return last, err
			}
		}
		last, err = run(max(min(int64(last.rate()*1e6*length.Seconds()), mostBytes), 1))
		return last, err
	}
}

func writeBacklog(bytes int64, c contest, side *contender) (kept rig.Kept, err error) {
	if err := side.memory.Warm(2 * bytes); err != nil {
		return kept, err
	}
	if kept, err = rig.KeepBacklog(side.driver, bytes, side.dir); err == nil {
		c.rereads = 0
		_, err = fight(bytes, c, side)
	}
	return kept, err
}

// warmUpLoad makes the rival's runs that are not measured. Those of the headline follow each other
// without a pause, on a topic that is replaced before it takes much memory or disk.
type warmUpLoad struct {
	contest
	sides   [2]*contender
	scratch *contender // the rival with the current topic
	written int64      // to that topic
}

func (w *warmUpLoad) run(bytes int64) (bout, error) {
	if !w.defaults || w.drain {
		return bring(bytes, w.contest, w.sides, 1)
	}
	if rival := w.sides[1]; w.scratch == nil {
		scratch := &contender{name: rival.name, address: rival.address, tls: rival.tls, process: rival.process, memory: rival.memory}
		if err := enter(w.contest, newTopicName("warm"), scratch); err != nil {
			return bout{}, err
		}
		w.scratch, w.written = scratch, 0
	}
	const mostBytes = 1e9
	b, err := fight(bytes, w.contest, w.scratch)
	if w.written += b.Bytes; w.written > mostBytes {
		err = errors.Join(err, w.deleteTopic())
	}
	return b, err
}

func (w *warmUpLoad) deleteTopic() error {
	if w.scratch == nil {
		return nil
	}
	driver := w.scratch.driver
	w.scratch = nil
	return driver.DeleteTopic()
}

// hold runs one contest of a comparison.
func hold(o compareOptions, c contest, sides [2]*contender, out io.Writer) ([]figure, error) {
	r, err := alternate(o, c, sides, out, nil)
	if err != nil {
		return nil, err
	}
	figures := contestFigures(c, sides, r.bouts)
	for i := range figures {
		figures[i] = figures[i].WithNote(r.warmUp.Note).WithNote(r.caveat)
	}
	return append(figures, r.warmUp), nil
}

// bring measures one run of side i while the other side rests. Unless the contest keeps its topic, the
// run has its own, which is filled a little before and removed afterwards.
func bring(bytes int64, c contest, sides [2]*contender, i int) (b bout, err error) {
	side := sides[i]
	if !c.keepsTopic() {
		if err := enter(c, newTopicName("contest"), side); err != nil {
			return b, err
		}
		defer func() { err = errors.Join(err, side.driver.DeleteTopic()) }()
		if _, err := fight(bytes/10, c, side); err != nil {
			return b, err
		}
	}
	if err := settle(sides); err != nil {
		return b, err
	}
	if !c.defaults || c.drain {
		return fight(bytes, c, side)
	}
	return untilOnDisk(side.dir, func() (bout, error) { return fight(bytes, c, side) })
}

// untilOnDisk adds to a run, in bytes and in time, the writing of what kaas has only in its
// journal and Kafka only in the page cache.
func untilOnDisk(dir string, run func() (bout, error)) (bout, error) {
	before := rig.DeviceWritten(dir)
	b, err := run()
	if err != nil {
		return b, err
	}
	began := time.Now()
	err = rig.SyncVolume(dir)
	b.Took, b.written = b.Took+time.Since(began), rig.DeviceWritten(dir)-before
	return b, err
}

// settle waits until the sides are idle and nothing is dirty, so that earlier work is not in the next run.
func settle(sides [2]*contender) (err error) {
	for _, side := range present(sides) {
		err = errors.Join(err, side.rest())
	}
	unix.Sync()
	return err
}

// rest waits until a side has nothing to do (a just-in-time compiler, files that it removes) and for a while at most.
func (c *contender) rest() error {
	const step, most, busy = 50 * time.Millisecond, 5 * time.Second, 0.1
	for begin := time.Now(); c.process != nil && time.Since(begin) < most; {
		before, err := c.cpu()
		if err != nil {
			return err
		}
		time.Sleep(step)
		after, err := c.cpu()
		aside, _ := filepath.Glob(filepath.Join(c.dir, "data", "*-delete")) // the pattern is well formed
		removing := !c.foreign && len(aside) > 0                            // in steps that take little of a processor
		if err != nil || !removing && (after-before).Seconds() < busy*step.Seconds() {
			return err
		}
	}
	return nil
}

// stormBytes is about what one request of a storm carries, to make a number
// of requests of a number of bytes.
const stormBytes = 750

// fight measures one run of one side.
func fight(bytes int64, c contest, side *contender) (b bout, err error) {
	if err := side.memory.Warm(2*bytes + 256<<20); err != nil {
		return b, err
	}
	d := side.driver
	if c.drain && !d.Written() { // of a warm-up or a profile
		kept, err := rig.KeepBacklog(d, bytes, "")
		if err := errors.Join(err, kept.Release()); err != nil {
			return b, err
		}
	}
	b.compilers, b.cpu, err = side.process.Compiling(func() (err error) {
		own, idle := generator.OwnCPU(), rig.IdleTime()
		switch {
		case c.drain:
			b.Outcome, err = reread(d, 1+c.rereads)
		case c.storm:
			b.Produces = bytes / stormBytes
			b.Bytes = b.Produces * stormBytes
			b.Took, err = side.storm.Run(b.Produces)
		default:
			b.Outcome, err = d.Run(bytes)
		}
		b.own, b.idle = generator.OwnCPU()-own, rig.IdleTime()-idle
		return err
	})
	return b, err
}

func reread(d *driver.Driver, times int) (sum driver.Outcome, err error) {
	for range times {
		moved, err := d.Reread()
		if err != nil {
			return sum, err
		}
		sum.Bytes, sum.Fetches, sum.Took = sum.Bytes+moved.Bytes, sum.Fetches+moved.Fetches, sum.Took+moved.Took
	}
	return sum, nil
}

func (c *contender) cpu() (time.Duration, error) {
	if c.process == nil {
		return 0, nil
	}
	used, err := c.process.CPU()
	return used.Total, err
}

// ownShare is how many processors the load itself kept busy.
func ownShare(b bout) float64 { return b.own.Seconds() / b.Took.Seconds() }
