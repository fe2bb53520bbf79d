package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

// compareOptions are what a comparison can be told.
type compareOptions struct {
	options
	Rival     string        // kafka, or host:port of a broker that runs
	RivalPID  int           // of that broker, for its processor time; 0: not known
	Launcher  string        // starts Apache Kafka from a server.properties
	WarmUp    time.Duration // of the rival, before anything is measured
	RowWarmUp time.Duration // of the rival before each row, at most
	Rows      string        // parts of the contests' names; empty: all
	TLS       bool          // run tlsContests
	Rate      float64       // records a second of the latency rows
	Length    time.Duration // of one latency run
}

// kafkaRival is Apache Kafka, which is started here.
const kafkaRival = "kafka"

// runCompare measures kaas and a rival side by side. A part that fails or takes too long is a row that says so, and the others
// run all the same, on sides that are started again where one has gone. When ctx ends, what runs is given up, and what was
// measured before is kept.
func runCompare(ctx context.Context, o compareOptions, out io.Writer) (err error) {
	r, err := newRow(o.DataParent)
	if err != nil {
		return err
	}
	if r.Host.Load1 > quietLoad {
		fmt.Fprintf(out, "the load average is %.1f: other work on this machine affects every figure\n", r.Host.Load1)
	}
	r.Settings = map[string]string{"megabytes": fmt.Sprint(o.Bytes / 1_000_000), "rounds": fmt.Sprint(o.Rounds), "rival": o.Rival, "warmUp": o.WarmUp.String(), "rowWarmUp": o.RowWarmUp.String()}
	o.memory = new(rig.Memory)
	defer func() { err = errors.Join(err, o.memory.Close()) }()
	if o.TLS {
		if o.keyStore, err = newKeyStore(o.DataParent); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, o.keyStore.remove()) }()
	}
	sides, err := o.startSides(out)
	defer func() { err = errors.Join(err, closeSides(sides)) }()
	if err != nil {
		return err
	}
	// A signal ends the sides, and with them what waits for their answers.
	defer context.AfterFunc(ctx, func() { killSides(sides) })()
	if err := warmRival(o, sides[1], out); err != nil {
		if ctx.Err() != nil {
			return errInterrupted
		}
		return fmt.Errorf("warm-up of %s: %w", o.Rival, err)
	}
	begin, path := time.Now(), ""
	parts := o.parts(sides, out)
	for i, p := range parts {
		fmt.Fprintf(out, "--- %d of %d, after %v, about %v to go: %s\n", i+1, len(parts), time.Since(begin).Round(time.Second), toGo(parts[i:]), p.scenario)
		figures := judged(o.measure(ctx, p, sides, out))
		if ctx.Err() != nil {
			break // what it has is of a part of it
		}
		if shown := ratiosAndFailures(figures); len(shown) > 0 {
			fmt.Fprint(out, goals.TableOf(shown))
		}
		r.Figures = append(r.Figures, figures...)
		// At once: a run that is ended early leaves what it has.
		if path, err = appendResults(o.Results, r.Header, figures); err != nil {
			return fmt.Errorf("save the rows: %w", err)
		}
	}
	fmt.Fprintf(out, "=== %s\n%s\n%s\n%s=== %s, %.0f s in all\n", r.about(), goals.TableOf(r.Figures), goals.NotesOf(r.Figures), goals.TableOf(ratiosAndFailures(r.Figures)), goals.Verdicts(r.Figures), time.Since(begin).Seconds())
	if path != "" {
		fmt.Fprintf(out, "%d rows were added to %s\n", len(r.Figures), path)
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	return failures(r.Figures)
}

// ratiosAndFailures are the rows that sum up a comparison.
func ratiosAndFailures(figures []figure) (shown []figure) {
	for _, f := range figures {
		if f.Verdict == failed || strings.Contains(f.Name, ", ratio to ") {
			shown = append(shown, f)
		}
	}
	return shown
}

// mostOfAPart is when a part of a comparison is given up; usually it takes one or two minutes.
const mostOfAPart = 4 * time.Minute

// measure runs one part within its limit and turns what goes wrong into a row.
func (o compareOptions) measure(ctx context.Context, p part, sides [2]*contender, out io.Writer) (figures []figure) {
	began, most := time.Now(), o.RowWarmUp+mostOfAPart*time.Duration(max(o.Rounds, usualRounds))/usualRounds
	err := o.revive(sides, out)
	if err == nil {
		err = within(ctx, most, func() { killSides(sides) }, func() (err error) { figures, err = p.run(); return err })
	}
	if err != nil { // the others are still worth having
		fmt.Fprintf(out, "%s failed: %v\n", p.scenario, err)
		figures = append(figures, failure(p.scenario, err))
		for _, side := range sides {
			if problem := side.clear(); problem != nil {
				fmt.Fprintf(out, "%s: %v\n", side.name, problem)
			}
		}
	}
	fmt.Fprintf(out, "%s took %.0f s\n", p.name, time.Since(began).Seconds())
	return append(figures, newFigure(p.scenario, loadSide, "duration of the scenario", "s", "", []float64{time.Since(began).Seconds()}))
}

// startSides starts kaas and, unless it runs already, the rival.
func (o compareOptions) startSides(out io.Writer) (sides [2]*contender, err error) {
	if sides[0], err = o.startOurs(); err != nil {
		return sides, err
	}
	fmt.Fprintf(out, "starting %s\n", o.Rival)
	sides[1], err = startRival(o)
	return sides, err
}

func (o compareOptions) startOurs() (*contender, error) {
	ours, err := startBroker(o.options, driver.CostOfAByte(1), append([]string{deleteAtOnce}, o.settings...)...)
	if err != nil {
		return nil, err
	}
	return &contender{name: "kaas", address: ours.address, httpAddress: ours.httpAddress, tls: ours.driver.TLS, process: ours.Process, dir: ours.dir, command: ours.arguments, memory: o.memory}, nil
}

// present are the sides that exist: the headline can run without a rival.
func present(sides [2]*contender) []*contender {
	if sides[1] == nil {
		return sides[:1]
	}
	return sides[:]
}

func killSides(sides [2]*contender) {
	for _, side := range present(sides) {
		side.kill()
	}
}

func closeSides(sides [2]*contender) error {
	var failures []error
	for _, side := range sides {
		if side != nil {
			failures = append(failures, side.close())
		}
	}
	return errors.Join(failures...)
}

// revive starts again what has ended since it was started here.
func (o compareOptions) revive(sides [2]*contender, out io.Writer) error {
	for i, side := range present(sides) {
		if side.process == nil || side.foreign {
			continue
		}
		select {
		case <-side.process.Exited:
		default:
			continue
		}
		fmt.Fprintf(out, "%s has exited and is restarted; its last output:\n%s\n", side.name, side.process.Output)
		if err := side.start(); err != nil {
			return fmt.Errorf("%s: %w", side.name, err)
		}
		if i == 1 {
			if err := warmRival(o, side, out); err != nil {
				return fmt.Errorf("warm-up of %s: %w", side.name, err)
			}
		}
	}
	return nil
}

// part is what --rows of a comparison selects.
type part struct {
	name     string
	scenario string // of its rows, so that one of a failure goes when a later run succeeds
	seconds  int    // that it takes by default
	run      func() ([]figure, error)
}

// toGo is how long parts take by default.
func toGo(parts []part) (left time.Duration) {
	for _, p := range parts {
		left += time.Duration(p.seconds) * time.Second
	}
	return left
}

// parts are those that were chosen, in their order.
func (o compareOptions) parts(sides [2]*contender, out io.Writer) (parts []part) {
	all := []part{{restRows, restRows, 33, func() ([]figure, error) { return atRest(sides, out) }}}
	for _, c := range o.contests() {
		all = append(all, part{c.name, c.name, c.seconds * max(o.Rounds, usualRounds) / usualRounds, func() ([]figure, error) { return hold(o, c, sides, out) }})
	}
	for _, durable := range []bool{false, true} {
		acks := "1"
		if durable {
			acks = "all"
		}
		scenario := fmt.Sprintf("%.0f records/s of 1 KB at intended times, acks=%s", o.Rate, acks)
		all = append(all, part{latencyRows, scenario, 95 * max(o.Rounds, usualRounds) / usualRounds, func() ([]figure, error) { return latencies(o, scenario, sides, durable, out) }})
	}
	all = append(all, part{restRows, restRows, 0, func() ([]figure, error) { return footprints(sides, "after all of it"), nil }})
	wanted := chosen(o.Rows)
	return slices.DeleteFunc(all, func(p part) bool { return !wanted(p.name) || !slices.Contains(o.rowNames(), p.name) })
}

// contender is one side of a comparison. process is nil when its processor
// time is not known.
type contender struct {
	name, address string
	httpAddress   string              // of kaas
	tls           *driver.TLSListener // where the contests with tls connect
	mu            sync.Mutex          // process is written with it, and read with it by kill: all else is of the run's goroutine
	process       *rig.Process
	dir           string        // to be removed
	command       []string      // that starts it; none when it is foreign
	foreign       bool          // the process is not ours to end
	ready         time.Duration // exec to the first connection, when it was started here
	driver        *driver.Driver
	storm         *driver.Storm
	refused       bool // it takes no topic with flush.messages
	memory        *rig.Memory
}

func (c *contender) close() error {
	if c.process != nil && !c.foreign {
		c.process.Stop()
	}
	if c.dir == "" {
		return nil
	}
	return os.RemoveAll(c.dir)
}

// start runs the process, on what an earlier one has left.
func (c *contender) start() error {
	p, err := rig.StartProcess(c.command[0], c.command[1:]...)
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.process = p
	c.mu.Unlock()
	if err := c.process.AwaitListening(c.address); err != nil {
		return err
	}
	c.ready = time.Since(c.process.Started)
	return nil
}

// clear ends the process and removes what it has written: what a part that failed has left, topics and work under way, would
// be in the next part. Whoever runs already keeps it.
func (c *contender) clear() error {
	if c == nil || c.process == nil || c.foreign {
		return nil
	}
	c.kill()
	<-c.process.Exited
	return os.RemoveAll(filepath.Join(c.dir, "data"))
}

// kill ends the process if it is ours; what waits for it then meets an error. A foreign one's clients have time-outs.
func (c *contender) kill() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.process != nil && !c.foreign {
		_ = c.process.Command.Process.Kill() // it may be gone already
	}
}

// startRival starts Apache Kafka, or takes what runs.
func startRival(o compareOptions) (*contender, error) {
	if o.Rival != kafkaRival {
		c := &contender{name: "rival", address: o.Rival, foreign: true, memory: o.memory}
		if o.RivalPID > 0 {
			found, err := os.FindProcess(o.RivalPID)
			if err != nil {
				return nil, err
			}
			c.process = &rig.Process{Output: &rig.LockedBuffer{}, Exited: make(chan struct{})}
			c.process.Watch(found)
		}
		return c, nil
	}
	dir, err := os.MkdirTemp(o.DataParent, "kaas-bench-kafka-")
	if err != nil {
		return nil, err
	}
	c := &contender{name: kafkaRival, dir: dir, memory: o.memory}
	if c.address, err = o.brokerAddress(); err != nil {
		return nil, errors.Join(err, c.close())
	}
	properties := filepath.Join(dir, "server.properties")
	var settings []string
	if settings, c.tls, err = o.listeners(c.address); err != nil {
		return nil, errors.Join(err, c.close())
	}
	if o.keyStore != nil {
		settings = append(settings, kafkaTLSSettings...)
	}
	settings = slices.Concat(settings, o.settings, o.kafkaSettings)
	text := strings.Join(append(settings, "log.dirs="+filepath.Join(dir, "data"), kafkaDeletesSoon), "\n") + "\n"
	if err := os.WriteFile(properties, []byte(text), 0o644); err != nil {
		return nil, errors.Join(err, c.close())
	}
	c.command = append(slices.Clone(o.Prefix), o.Launcher, properties)
	if err := c.start(); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

// footprints are the sides' memory.
func footprints(sides [2]*contender, when string) (figures []figure) {
	for _, side := range sides {
		if side.process == nil {
			continue
		}
		if resident, anonymous, err := side.process.Memory(); err == nil {
			figures = append(figures, newFigure(restRows, side.name, "resident memory, "+when, "MiB", "with the pages of mapped files, which the kernel may take back", []float64{float64(resident) / mib}),
				newFigure(restRows, side.name, "anonymous memory, "+when, "MiB", "", []float64{float64(anonymous) / mib}))
		}
	}
	return figures
}

// atRest measures what the sides cost while nothing is asked of them, and while 1,000 consumers wait.
func atRest(sides [2]*contender, out io.Writer) (figures []figure, err error) {
	if ready := sides[1].ready; ready > 0 {
		figures = append(figures, newFigure(restRows, sides[1].name, "exec to listening", "ms", "", []float64{milliseconds(ready)}))
	}
	figures = append(figures, footprints(sides, "nothing asked of kaas, the rival warmed up")...)
	const partitions, consumers, waitMs, length = 1000, 1000, 5000, 5 * time.Second
	topic := fmt.Sprintf("rest-%d", time.Now().UnixNano())
	for _, side := range sides {
		if side.process == nil {
			continue
		}
		idle := func() (float64, error) {
			before, err := side.cpu()
			if err != nil {
				return 0, err
			}
			time.Sleep(length)
			after, err := side.cpu()
			return 100 * (after - before).Seconds() / length.Seconds(), err
		}
		alone, err := idle()
		if err != nil {
			return figures, err
		}
		d := driver.NewDriver(driver.Load{Topic: topic, Partitions: partitions, BatchBytes: 200, ValueBytes: 100}, side.address)
		if err := d.CreateTopic(nil); err != nil {
			return figures, fmt.Errorf("%s: %w", side.name, err)
		}
		polls, err := driver.StartPolls(side.address, topic, partitions, consumers, waitMs)
		if err != nil {
			return figures, fmt.Errorf("%s: %w", side.name, err)
		}
		time.Sleep(2 * time.Second) // the begin of 1,000 connections is not idle
		waited, err := idle()
		if err := errors.Join(err, polls.Close(), d.DeleteTopic()); err != nil {
			return figures, fmt.Errorf("%s: %w", side.name, err)
		}
		fmt.Fprintf(out, "%-60s %-6s %.3f %% of a processor, %.3f with 1,000 partitions and consumers\n", restRows, side.name, alone, waited)
		figures = append(figures, newFigure(restRows, side.name, "CPU, nothing asked", "% of a processor", "", []float64{alone}),
			newFigure(restRows, side.name, "CPU, 1,000 partitions and consumers, max.wait 5000 ms", "% of a processor", "", []float64{waited}))
	}
	return figures, nil
}

// warmRival gives the rival's just-in-time compiler what it is going to see.
func warmRival(o compareOptions, rival *contender, out io.Writer) (err error) {
	if o.WarmUp <= 0 {
		return nil
	}
	fmt.Fprintf(out, "warming %s up for %v\n", rival.name, o.WarmUp)
	wanted := chosen(o.Rows) // what is going to be measured, or some of all
	all := slices.DeleteFunc(o.contests(), func(c contest) bool { return !wanted(c.name) })
	if len(all) == 0 {
		all = o.contests()
	}
	fakes := make([]*contender, len(all))
	defer func() {
		for _, fake := range fakes {
			if fake != nil {
				err = errors.Join(err, fake.driver.DeleteTopic())
			}
		}
	}()
	for i, begin := 0, time.Now(); time.Since(begin) < o.WarmUp; i++ {
		at := i % len(all)
		if fakes[at] == nil {
			fakes[at] = &contender{name: rival.name, address: rival.address, tls: rival.tls, foreign: rival.foreign, memory: rival.memory}
			if err := enter(all[at], fmt.Sprintf("warm-%d-%d", begin.UnixNano(), at), fakes[at]); err != nil {
				return fmt.Errorf("%s: %w", all[at].name, err)
			}
		}
		if _, err := fight(int64(all[at].bytes*50e6), all[at], fakes[at]); err != nil {
			return fmt.Errorf("%s: %w", all[at].name, err)
		}
	}
	return nil
}

// warmFor repeats a run of the rival as it is going to be measured, until its compilers have little left to do: each load has
// paths of its own, and undoes some of what was compiled for others. The row says how long that took.
func (o compareOptions) warmFor(scenario string, rival *contender, out io.Writer, run func() (compilers, other time.Duration, err error)) (figure, error) {
	began := time.Now()
	warm, err := rig.WarmUp(o.RowWarmUp, func() (compilers, other time.Duration, err error) {
		compilers, other, err = run()
		fmt.Fprintf(out, "%-60s %-6s warms up: %.3f CPU s, and %.3f of compilers\n", scenario, rival.name, other.Seconds(), compilers.Seconds())
		return compilers, other, err
	})
	f := warmUpRow(scenario, rival.name, began, warm)
	if rival.process == nil {
		f.Note = rival.name + " is not known to be warm (--rival-pid): the ratios may flatter kaas"
	}
	return f, naming(rival.name, err)
}

func warmUpRow(scenario, rival string, began time.Time, warm bool) figure {
	f := newFigure(scenario, rival, goals.WarmUp, "s", "", []float64{time.Since(began).Seconds()})
	if !warm {
		f.Note = coldNote(rival)
	}
	return f
}

func coldNote(rival string) string {
	return rival + " is not known to be warm (--row-warm-up): the ratios may flatter kaas"
}

func contestFigures(c contest, sides [2]*contender, bouts [2][]bout) (figures []figure) {
	stable := c.stable(sides[1].refused)
	ratio := func(name, note string, of func(bout) float64) {
		var ratios []float64
		for n := range bouts[0] {
			if rival := of(bouts[1][n]); rival > 0 {
				ratios = append(ratios, of(bouts[0][n])/rival)
			}
		}
		if len(ratios) > 0 {
			low, high := bootstrap(ratios, 0.95)
			figures = append(figures, newFigure(c.name, "kaas", name+", ratio to "+sides[1].name, "1", note, ratios).WithNote(fmt.Sprintf("%s: 95 %% of resampled medians in %.3f to %.3f", name, low, high)))
		}
	}
	rate, perGB, perCPU := bout.rate, bout.cpuPerGB, bout.requestsPerCPU
	compilers := func(b bout) float64 { return b.compilers.Seconds() / (float64(b.Bytes) / 1e9) }
	for i, side := range sides {
		for _, f := range []struct {
			name, unit string
			of         func(bout) float64
		}{{"throughput", "MB/s", rate}, {"CPU", "s/GB", perGB}, {"requests per CPU second", "1/s", perCPU}, {"CPU of compilers, not counted", "s/GB", compilers}} {
			var values []float64
			for _, b := range bouts[i] {
				values = append(values, f.of(b))
			}
			if found := newFigure(c.name, side.name, f.name, f.unit, stable, values); found.High > 0 { // else not known, or not there
				figures = append(figures, found)
			}
		}
		var own, idle []float64
		for _, b := range bouts[i] {
			own, idle = append(own, ownShare(b)), append(idle, b.idle.Seconds()/b.Took.Seconds())
		}
		for _, f := range loadFigures(c.name, side.name, own, idle) {
			f.Note = strings.TrimSuffix(stable+"; "+f.Note, "; ")
			figures = append(figures, f)
		}
	}
	ratio(goals.Throughput, stable, rate)
	ratio(goals.CPUPerGB, stable, perGB)
	ratio(goals.RequestsRate, stable, perCPU)
	return figures
}

// latencies runs the open loop at a fixed rate against both sides in turn.
func latencies(o compareOptions, scenario string, sides [2]*contender, durable bool, out io.Writer) (figures []figure, err error) {
	acks, c := int16(1), contest{durable: durable, load: driver.Load{Partitions: 1, BatchBytes: 1100, ValueBytes: 900}}
	if durable {
		acks = -1
	}
	var paced [2]*driver.Paced
	for i, side := range sides {
		topic := fmt.Sprintf("latency-%d", time.Now().UnixNano())
		if err := enter(c, topic, side); err != nil {
			return nil, err
		}
		made := side.driver
		defer func() { err = errors.Join(err, made.DeleteTopic()) }()
		paced[i] = &driver.Paced{Address: side.address, Frames: smallFrames(topic, 1, acks, 1100), Check: driver.ProduceAnswer(topic), Connections: 1, Rate: o.Rate, WarmUp: 2 * time.Second, Length: o.Length, Follow: topic}
	}
	warmUp, err := o.warmFor(scenario, sides[1], out, func() (time.Duration, time.Duration, error) {
		return sides[1].process.Compiling(func() error { _, err := paced[1].Run(); return err })
	})
	if err := errors.Join(err, sides[0].rest(), sides[1].rest(), o.memory.WarmSlow(512<<20)); err != nil {
		return nil, err
	}
	figures = append(figures, warmUp)
	var found, delivered [2]quantiles
	err = turns(o.Rounds, 2, func(i int) error {
		l, err := paced[i].Run()
		if err != nil {
			return fmt.Errorf("%s: %w", sides[i].name, err)
		}
		found[i].add(l)
		delivered[i].add(paced[i].Delivered)
		sayLatency(out, fmt.Sprintf("latency, acks=%d", acks), sides[i].name, l)
		sayLatency(out, fmt.Sprintf("latency, acks=%d", acks), sides[i].name+", read", paced[i].Delivered)
		return nil
	})
	if err != nil {
		return nil, err
	}
	stable := c.stable(sides[1].refused)
	for i, side := range sides {
		for _, f := range append(found[i].figures(scenario, side.name, "ack"), delivered[i].figures(scenario, side.name, "read at the tail")...) {
			figures = append(figures, f.WithNote(stable))
		}
	}
	for _, f := range []figure{
		newFigure(scenario, "kaas", "ack p99, ratio to "+sides[1].name, "1", stable, ratios(found[0].p99, found[1].p99)),
		newFigure(scenario, "kaas", "read at the tail, p99, ratio to "+sides[1].name, "1", stable, ratios(delivered[0].p99, delivered[1].p99)),
	} {
		figures = append(figures, f.WithNote(warmUp.Note))
	}
	return figures, nil
}

// checkRival says early what a comparison lacks.
func (o *compareOptions) check() error {
	if err := checkRows(o.Rows, o.rowNames()); err != nil {
		return err
	}
	if o.TLS && o.Rival != kafkaRival {
		return errors.New("--tls needs --rival kafka, which is started with the same certificate")
	}
	if o.Rival == kafkaRival {
		if _, err := os.Stat(o.Launcher); err != nil {
			return fmt.Errorf("--launcher: %w; run it in the repository, or name what starts Kafka", err)
		}
		return nil
	}
	if _, _, err := net.SplitHostPort(o.Rival); err != nil || strings.HasPrefix(o.Rival, ":") {
		return fmt.Errorf("--rival %s: allowed is kafka or host:port", o.Rival)
	}
	return nil
}
