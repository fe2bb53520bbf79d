package bench

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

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
	side.driver, side.storm = rig.NewDriver(l, side.address), nil
	side.driver.TLS = side.tls
	if c.storm {
		side.storm = stormOf(side.address, topic, rig.ProduceAnswer(topic))
	}
	if !side.refused && !c.defaults {
		err := side.driver.CreateTopic([][2]string{{"flush.messages", flush}})
		if err == nil || !side.foreign || !errors.Is(err, rig.ErrInvalidConfig) {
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
	rig.Outcome
	cpu       time.Duration // without that of compilers
	compilers time.Duration // of a Java machine
	own       time.Duration // of the load itself, which shares the machine with both sides
	idle      time.Duration // of all processors together
	written   int64         // bytes that the device wrote until nothing was dirty; 0 if that is unknown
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

// alternate warms up the sides and runs a contest in the order rival, kaas, floor, and back. floor may be nil.
func alternate(o compareOptions, c contest, sides [2]*contender, out io.Writer, floor func() (bout, error)) (r contestRuns, err error) {
	bytes := int64(float64(o.Bytes) * c.bytes)
	if c.drain { // written once, and read again and again
		var kept [2]rig.Kept
		for i, side := range present(sides) {
			if err := enter(c, newTopicName("contest"), side); err != nil {
				return r, err
			}
			defer func() { err = errors.Join(err, side.driver.DeleteTopic()) }()
			if err := side.memory.Warm(2 * bytes); err != nil {
				return r, err
			}
			kept[i], err = side.driver.Backlog(bytes, side.dir)
			defer func() { err = errors.Join(err, kept[i].Release()) }()
			if err == nil {
				_, err = fight(bytes, c, side)
			}
			if err != nil {
				return r, naming(side.name, err)
			}
		}
		r.caveat = kept[0].Caveat
	}
	run := func(i int) (bout, error) { return bring(bytes, c, newTopicName("contest"), sides, i) }
	if sides[1] != nil {
		if r.warmUp, err = o.warmFor(c.name, sides[1], out, func() (time.Duration, time.Duration, error) {
			b, err := run(1)
			return b.compilers, b.cpu, err
		}); err != nil {
			return r, err
		}
	}
	if c.defaults && !c.drain { // the commit journal grows to its size for this load
		if _, err := run(0); err != nil {
			return r, naming(sides[0].name, err)
		}
	}
	return r, r.measure(o.Rounds, c.name, sides, out, run, floor)
}

func (r *contestRuns) measure(rounds int, scenario string, sides [2]*contender, out io.Writer, run func(side int) (bout, error), floor func() (bout, error)) error {
	return turns(rounds, 3, func(turn int) error {
		switch i := 1 - turn; {
		case i >= 0 && sides[i] != nil:
			b, err := run(i)
			if err != nil {
				return naming(sides[i].name, err)
			}
			r.bouts[i] = append(r.bouts[i], b)
			sayBout(out, scenario, sides[i].name, b)
		case i < 0 && floor != nil:
			b, err := floor()
			r.floor = append(r.floor, b)
			return err
		}
		return nil
	})
}

// hold runs one contest of a comparison.
func hold(o compareOptions, c contest, sides [2]*contender, out io.Writer) ([]figure, error) {
	r, err := alternate(o, c, sides, out, nil)
	if err != nil {
		return nil, err
	}
	figures := contestFigures(c, sides, r.bouts)
	if sides[1].name == kafkaRival {
		figures = judged(c, figures)
	}
	for i := range figures {
		figures[i] = figures[i].noting(r.warmUp.Note).noting(r.caveat)
	}
	return append(figures, r.warmUp), nil
}

// judged gives the ratios to Apache Kafka their targets.
func judged(c contest, figures []figure) []figure {
	if c.judge == nil {
		return figures
	}
	for i := range figures {
		figures[i] = c.judge(figures[i])
	}
	return figures
}

// bring measures one run of side i on a topic of its own, which is filled a little before and removed afterwards, while the
// other side rests.
func bring(bytes int64, c contest, topic string, sides [2]*contender, i int) (b bout, err error) {
	side := sides[i]
	if !c.drain {
		if err := enter(c, topic, side); err != nil {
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
	if i != 0 || !c.defaults || c.drain {
		return fight(bytes, c, side)
	}
	before := rig.DeviceWritten(side.dir)
	if b, err = fight(bytes, c, side); err != nil {
		return b, err
	}
	err = rig.SyncVolume(side.dir) // what is only in the journal so far is still written to the log
	b.written = rig.DeviceWritten(side.dir) - before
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
	const step, most, busy = 100 * time.Millisecond, 5 * time.Second, 0.1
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
		kept, err := d.Backlog(bytes, "")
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

func reread(d *rig.Driver, times int) (sum rig.Outcome, err error) {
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
