package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"kaas/bench/goals"
	"kaas/bench/jobs"
	"kaas/bench/rig"
)

// scenario is what ROWS selects: it starts what it needs, measures, and ends
// what it has started. The figures that it has are kept even with an error.
type scenario struct {
	name    string
	about   string
	seconds int           // that it takes by default, on two processors
	limit   time.Duration // after which its children are killed; 0: by what it takes
	run     func(o options, out io.Writer) ([]figure, error)
}

// usualRounds are those by which scenarios are said to take what they take.
const usualRounds = 2

// most is when a scenario is given up.
func (s scenario) most(rounds int) time.Duration {
	if s.limit > 0 {
		return s.limit
	}
	return max(4*time.Minute, 3*s.usually(rounds))
}

func (s scenario) usually(rounds int) time.Duration {
	return time.Duration(s.seconds) * time.Second * time.Duration(max(rounds, usualRounds)) / usualRounds
}

// scenarios are those of --rows all, in their order.
func scenarios() []scenario {
	return []scenario{
		{holesScenario, "a backlog of which 0.02 % was evicted, against sendfile", 25, 0, backlogWithHoles},
		{"tail", "latency at a fixed rate, with and without a reader at the tail, quiet and among cold reads, stalled readers and idle polls", 220, 0, tailLatency},
		{"start-up", "exec to ready, to the first acknowledged produce, idle memory", 25, 0, startUp},
		{"pgo", "what the build's profile gains, with a 95 % interval", 140, 0, profileGain},
		{retainedScenario, "64 KB batches to 4 partitions while retention deletes, against the minimal server", 40, 0, produceWithRetention},
		{"recovery", "a start after kill -9", 60, 0, recovery},
	}
}

// knownScenarios adds the headline, and those that run only when they are named, most because they need other programs.
func knownScenarios() []scenario {
	known := append(slices.Concat(headlineScenarios(), scenarios()),
		jobsScenario(jobs.All...),
		scenario{goals.Busiest, "the share of the CPU time that each goroutine takes under three saturating loads", 80, 0, busiest},
		scenario{goals.FirstUse, "an ephemeral broker from exec to a group's first record and a first transaction, against Kafka", 90, 0, firstUses},
		scenario{searchScenario, "kaas consume --grep against kcat and grep, and produce beside a search in the console", 150, 0, searchSpeed},
	)
	return slices.Concat(known, clusterScenarios(), bucketScenarios(), shareScenarios(), mirrorScenarios(), linkScenarios(), sustainedScenarios())
}

func wordsOfRows(rows string) []string {
	return strings.FieldsFunc(rows, func(r rune) bool { return r == ',' || r == ' ' })
}

// selected returns the scenarios that the words name, each once. No words name the headline.
func selected(words string) (chosen []scenario, err error) {
	list := wordsOfRows(words)
	if len(list) == 0 {
		return headlineScenarios(), nil
	}
	for _, word := range list {
		named, err := scenariosNamed(word)
		if err != nil {
			return nil, err
		}
		for _, s := range named {
			if !slices.ContainsFunc(chosen, func(other scenario) bool { return other.name == s.name }) {
				chosen = append(chosen, s)
			}
		}
	}
	return chosen, nil
}

// scenariosNamed resolves the name of a group, or a regular expression for whole names.
func scenariosNamed(word string) (named []scenario, err error) {
	if name, isJob := strings.CutPrefix(word, goals.Jobs+"/"); isJob {
		return oneJob(name)
	}
	if name, load, isPart := strings.Cut(word, "/"); isPart {
		return readmePart(name, load)
	}
	if isPageGroup(word) {
		return pageScenarios(word)
	}
	switch word {
	case "headline":
		return headlineScenarios(), nil
	case "all":
		return scenarios(), nil
	case clusterScenario:
		return clusterScenarios(), nil
	case bucketScenario:
		return bucketScenarios(), nil
	case volumesGroup:
		return volumeScenarios(), nil
	case readmeGroup:
		return readmeScenarios(), nil
	case shareScenario:
		return shareScenarios(), nil
	case linkGroup:
		return linkScenarios(), nil
	case mirrorGroup:
		return mirrorScenarios(), nil
	}
	expression, err := regexp.Compile("^(?:" + word + ")$")
	if err != nil {
		return nil, fmt.Errorf("--rows: %w", err)
	}
	var known []string
	for _, s := range knownScenarios() {
		if known = append(known, s.name); expression.MatchString(s.name) {
			named = append(named, s)
		}
	}
	if len(named) == 0 {
		return nil, fmt.Errorf("--rows %s: there is no such scenario; there are %s, and the groups headline, all, cluster, bucket, share, mirror, link, volumes, readme and page", word, strings.Join(known, " "))
	}
	return named, nil
}

// quietLoad is the load average above which a run is not alone.
const quietLoad = 0.5

// errInterrupted ends a run that a signal has ended early.
var errInterrupted = errors.New("interrupted: the rows of the finished scenarios are kept")

// runAll runs scenarios, prints a table after each and saves the rows. A
// scenario that fails is a row that says so; the others run all the same. When
// ctx ends, what runs is given up, and what was measured before is kept.
func runAll(ctx context.Context, o options, out io.Writer) (err error) {
	chosen, err := selected(o.Rows)
	if err != nil {
		return err
	}
	if err := o.check(); err != nil {
		return err
	}
	r, err := newRow(o.DataParent)
	if err != nil {
		return err
	}
	if r.Host.Load1 > quietLoad {
		fmt.Fprintf(out, "the load average is %.1f: other work on this machine affects every figure\n", r.Host.Load1)
	}
	r.Settings = map[string]string{"megabytes": fmt.Sprint(o.Bytes / 1_000_000), "rounds": fmt.Sprint(o.Rounds), "starts": fmt.Sprint(o.Starts)}
	r.Settings[goals.OnDiskSetting] = "true"
	if err := o.Volume.apply(chosen, r.Settings); err != nil {
		return err
	}
	o.cloud = &cloudVolume{}
	defer func() { err = errors.Join(err, o.cloud.close()) }()
	o.memory = new(rig.Memory)
	defer func() { err = errors.Join(err, o.memory.Close()) }()
	defer func() { err = errors.Join(err, o.headline.close()) }()
	begin, path := time.Now(), ""
	for i, s := range chosen {
		if !usesCloud(s) {
			if err := o.cloud.close(); err != nil {
				return err
			}
		}
		if usesHeadline(s) && o.headline == nil {
			if o.headline, err = startHeadline(ctx, o, out); err != nil {
				return err
			}
		}
		var left time.Duration
		for _, later := range chosen[i:] {
			left += later.usually(o.Rounds)
		}
		fmt.Fprintf(out, "--- %d of %d, after %v, about %v to go: %s: %s\n", i+1, len(chosen), time.Since(begin).Round(time.Second), left, s.name, s.about)
		began := time.Now()
		figures := judged(s.measure(ctx, o, out))
		fmt.Fprint(out, goals.TableOf(figures))
		if ctx.Err() != nil {
			break // what it has is of a part of it
		}
		fmt.Fprintf(out, "%s took %.0f s\n", s.name, time.Since(began).Seconds())
		r.Figures = append(r.Figures, figures...)
		// At once: a run that is ended early leaves what it has.
		if path, err = appendResults(o.Results, r.Header, figures); err != nil {
			return fmt.Errorf("save the rows: %w", err)
		}
		if !slices.ContainsFunc(chosen[i+1:], usesHeadline) { // an idle JVM would disturb the other scenarios
			if err := o.headline.close(); err != nil {
				return err
			}
		}
	}
	fmt.Fprintf(out, "=== %s\n%s%s=== %s, %.0f s in all\n", r.about(), summary(r.Figures), o.headline.notice(), goals.Verdicts(r.Figures), time.Since(begin).Seconds())
	if path != "" {
		fmt.Fprintf(out, "%d rows were added to %s\n", len(r.Figures), path)
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	return failures(r.Figures)
}

// summary is the headline table, the figures that have a target, and the reasons of failures.
func summary(figures []figure) string {
	var text strings.Builder
	if table := goals.HeadlineOf(figures); table != "" {
		text.WriteString("Both brokers have their defaults: kaas syncs before it acknowledges, and Kafka does not.\n" + table)
	}
	text.WriteString(goals.JobsOf(figures))
	if with := targets(figures); len(with) > 0 {
		text.WriteString(goals.TableOf(with))
	}
	for _, f := range figures {
		switch {
		case f.Verdict == failed:
			fmt.Fprintf(&text, "%s failed: %s\n", f.Scenario, f.Note)
		case f.Name == goals.WarmUp && f.Note != "":
			fmt.Fprintf(&text, "%s: %s\n", f.Scenario, f.Note)
		}
	}
	return text.String()
}

// failures is the error of a run in which a scenario failed. A missed target is a result, not an error.
func failures(figures []figure) error {
	var names []string
	for _, f := range figures {
		if f.Verdict == failed {
			names = append(names, f.Scenario)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("these scenarios failed: %s", strings.Join(names, "; "))
}

// targets are the figures that have one.
func targets(figures []figure) (with []figure) {
	for _, f := range figures {
		if f.Target != "" {
			with = append(with, f)
		}
	}
	return with
}

// measure runs one scenario within its limit and until ctx ends, and turns
// what goes wrong into a row.
func (s scenario) measure(ctx context.Context, o options, out io.Writer) (figures []figure) {
	o.Children, o.Meter, o.scenario = &children{}, &meter{}, s.name
	began, limit := time.Now(), s.most(o.Rounds)
	var cancel context.CancelFunc
	o.ctx, cancel = context.WithTimeout(ctx, limit)
	defer cancel()
	defer func() {
		if problem := recover(); problem != nil {
			figures = append(figures, failure(s.name, fmt.Errorf("%v\n%s", problem, debug.Stack())))
		}
		o.Children.killAll()
	}()
	err := within(ctx, limit, o.Children.killAll, func() (err error) { figures, err = s.run(o, out); return err })
	figures = append(append(figures, o.Meter.figures(s.name)...), newFigure(s.name, loadSide, "duration of the scenario", "s", "", []float64{time.Since(began).Seconds()}))
	if err != nil {
		figures = append(figures, failure(s.name, err))
	}
	return figures
}

// within runs something that kill ends. It is killed when ctx ends and when it takes longer than most, and the error says which.
func within(ctx context.Context, most time.Duration, kill func(), run func() error) error {
	limited, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	defer context.AfterFunc(limited, kill)()
	err := run()
	switch {
	case ctx.Err() != nil:
		return errors.Join(errors.New("interrupted"), err)
	case limited.Err() != nil:
		return errors.Join(fmt.Errorf("it took more than %v", most), err)
	}
	return err
}
