package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

// TestMain lets the test binary be the raw loop's process, as kaas-bench is.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "bench" {
		command := Command()
		command.SetArgs(os.Args[2:])
		if err := command.Execute(); err != nil {
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// TestRawLoop moves some megabytes through the raw loop, both ways of
// sending, with the driver's own checks of offsets and acknowledgements.
func TestRawLoop(t *testing.T) {
	t.Parallel()
	for _, how := range []string{rawSendfile, rawMapped, rawSync} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s, err := startRaw(how)(options{DataParent: t.TempDir()}, driver.CostOfAByte(1))
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := s.close(); err != nil {
					t.Error(err)
				}
			}()
			for range 2 { // the second goes on where the first has ended
				moved, err := s.driver.Run(8 << 20)
				if err != nil {
					t.Fatalf("%v\n%s", err, s.Output)
				}
				if moved.Bytes < 8<<20 || moved.Produces*int64(s.driver.BatchLen()) != moved.Bytes || moved.Fetches == 0 {
					t.Errorf("moved %+v", moved)
				}
			}
			used, err := s.CPU()
			if err != nil || used.Total <= 0 {
				t.Errorf("the loop has used %v, %v", used, err)
			}
		})
	}
}

func TestCPUPerGB(t *testing.T) {
	t.Parallel()
	o := options{DataParent: t.TempDir(), Bytes: 8 << 20}
	seconds, err := cpuPerGB(o, side{name: "raw", start: startRaw(rawMapped), acks: 1})
	if err != nil || seconds <= 0 || math.IsInf(seconds, 0) {
		t.Errorf("%v s/GB: %v", seconds, err)
	}
}

func TestRow(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r, err := newRow(dir)
	if err != nil {
		t.Fatal(err)
	}
	r.Figures = judged([]figure{
		newFigure("busiest, 100 B", "kaas", goals.LargestShare, "%", "", []float64{30, 10, 20, 100}),
		failure("broken", errors.New("the disk is gone\nand more")),
	})
	for range 2 {
		if _, err := appendResults(filepath.Join(dir, "results"), r.Header, r.Figures); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "results", time.Now().UTC().Format("2006-01-02")+".ndjson"))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if len(lines) != 4 {
		t.Fatalf("two runs of two figures:\n%s", text)
	}
	var back struct {
		goals.Header
		goals.Figure
	}
	if err := json.Unmarshal([]byte(lines[2]), &back); err != nil || back.Median != 25 || back.High != 100 || back.Verdict != goals.Missed || back.Target != "≤ 6" || back.Commit == "" || back.Host.Cores < 1 {
		t.Errorf("%v in %s", err, lines[2])
	}
	if table := goals.TableOf(r.Figures); !strings.Contains(table, "missed") || !strings.Contains(table, "FAILED: the disk is gone\n") {
		t.Error(table)
	}
	if v := goals.Verdicts(r.Figures); v != "0 targets met, 1 missed, 1 scenarios failed" {
		t.Error(v)
	}
}

// A scenario that fails, hangs or panics is a row, and what it has measured
// before is kept.
func TestScenariosThatFail(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(options, io.Writer) ([]figure, error){
		"error": func(options, io.Writer) ([]figure, error) {
			return []figure{newFigure("error", "kaas", "n", "1", "", []float64{1})}, errors.New("no")
		},
		"panic": func(options, io.Writer) ([]figure, error) { panic("no") },
		"late": func(o options, _ io.Writer) ([]figure, error) {
			child, err := rig.StartProcess("sleep", "100")
			if err != nil {
				return nil, err
			}
			o.Children.add(child)
			awaitKilled(t, child)
			return nil, nil
		},
	} {
		s := scenario{name: name, limit: time.Second, run: run}
		figures := s.measure(t.Context(), options{}, io.Discard)
		if len(figures) == 0 || figures[len(figures)-1].Verdict != failed {
			t.Errorf("%s: %+v", name, figures)
		}
		if name == "late" && !strings.Contains(figures[len(figures)-1].Note, "more than 1s") || name == "error" && len(figures) != 3 {
			t.Errorf("%s: %+v", name, figures)
		}
	}
}

// awaitKilled waits for the end of a child, which must not be its own.
func awaitKilled(t *testing.T, child *rig.Process) {
	t.Helper()
	<-child.Exited
	if child.Command.ProcessState.Success() {
		t.Error("it ended by itself")
	}
}

// TestInterruptedScenario: a signal ends what runs, and what a scenario starts after that.
func TestInterruptedScenario(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	s := scenario{name: "long", run: func(o options, _ io.Writer) ([]figure, error) {
		for i := range 2 {
			child, err := rig.StartProcess("sleep", "100")
			if err != nil {
				return nil, err
			}
			o.Children.add(child)
			if i == 0 {
				interrupt()
			}
			awaitKilled(t, child)
		}
		return nil, errors.New("its children are gone")
	}}
	figures := s.measure(ctx, options{}, io.Discard)
	if note := figures[len(figures)-1].Note; !strings.HasPrefix(note, "interrupted") {
		t.Errorf("%q", note)
	}
	dir := t.TempDir()
	var out bytes.Buffer
	if err := runAll(ctx, trialOptions(dir, "jobs"), &out); !errors.Is(err, errInterrupted) {
		t.Errorf("%v\n%s", err, &out)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("rows of an interrupted scenario, or its directory: %v %v", files, err)
	}
}

// TestScenarioPlan: --rows all takes about 10 minutes.
func TestScenarioPlan(t *testing.T) {
	t.Parallel()
	total := 0
	for _, s := range scenarios() {
		total += s.seconds
		if s.seconds <= 0 || s.most(2) < 2*s.usually(2) || s.usually(4) != 2*s.usually(2) || s.usually(1) != s.usually(2) {
			t.Errorf("%s: %d s, at most %v", s.name, s.seconds, s.most(2))
		}
	}
	if total > 12*60 {
		t.Errorf("all scenarios take %d s", total)
	}
	parts := compareOptions{options: options{Rounds: 2}, Rate: 1000}.parts([2]*contender{}, io.Discard)
	for _, p := range parts[:len(parts)-1] { // the last one only looks
		if p.seconds <= 0 || 2*toGo([]part{p}) > mostOfAPart {
			t.Errorf("%s: %d s, at most %v", p.scenario, p.seconds, mostOfAPart)
		}
	}
	if whole := toGo(parts); whole > 25*time.Minute {
		t.Errorf("a comparison takes %v", whole)
	}
}

// TestPartsOfAComparison: a part that fails is a row, one whose sides are gone has them again, and a signal ends the
// sides.
func TestPartsOfAComparison(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var sides [2]*contender
	for i := range sides {
		c := &contender{name: []string{"kaas", "rival"}[i], dir: t.TempDir()}
		left := filepath.Join(c.dir, "data", "left")
		if err := os.MkdirAll(left, 0o755); err != nil {
			t.Fatal(err)
		}
		if c.address, err = rig.FreeAddress(); err != nil {
			t.Fatal(err)
		}
		c.command = []string{self, "bench", "raw-loop", c.address, t.TempDir(), "1", rawSendfile}
		if err := c.start(); err != nil {
			t.Fatal(err)
		}
		sides[i] = c
	}
	defer func() {
		if err := closeSides(sides); err != nil {
			t.Error(err)
		}
	}()
	o := compareOptions{}
	last := func(figures []figure) figure {
		return figures[slices.IndexFunc(figures, func(f figure) bool { return f.Verdict == failed })]
	}
	part := part{"p", "p", 1, func() ([]figure, error) { sides[0].kill(); return nil, errors.New("no answer") }}
	if f := last(o.measure(t.Context(), part, sides, io.Discard)); f.Note != "no answer" {
		t.Errorf("%+v", f)
	}
	for _, side := range sides { // both begin anew
		<-side.process.Exited
		if _, err := os.Stat(filepath.Join(side.dir, "data")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("what the part has left is there: %v", err)
		}
	}
	ctx, interrupt := context.WithCancel(t.Context())
	part.run = func() ([]figure, error) {
		for _, side := range sides {
			conn, err := net.Dial("tcp", side.address)
			if err != nil {
				return nil, err
			}
			_ = conn.Close()
		}
		interrupt()
		for _, side := range sides {
			<-side.process.Exited
		}
		return nil, nil
	}
	if f := last(o.measure(ctx, part, sides, io.Discard)); f.Note != "interrupted" {
		t.Errorf("%+v", f)
	}
}

func TestSelected(t *testing.T) {
	t.Parallel()
	if chosen, err := selected("tail, start.*"); err != nil || len(chosen) != 2 || chosen[0].name != "tail" || chosen[1].name != "start-up" {
		t.Errorf("%v %v", chosen, err)
	}
	for _, rows := range []string{"none", "tail,none", "all none"} {
		if _, err := selected(rows); err == nil || !strings.Contains(err.Error(), "--rows none: ") || !strings.Contains(err.Error(), "backlog-holes tail") {
			t.Errorf("%s: %v", rows, err)
		}
	}
	headline, all := len(headlineScenarios()), len(scenarios())
	for rows, want := range map[string]int{"": headline, "headline": headline, "all": all, "headline,all,tail": headline + all, "produce-4": 1} {
		if chosen, err := selected(rows); err != nil || len(chosen) != want {
			t.Errorf("%q selects %d scenarios, want %d: %v", rows, len(chosen), want, err)
		}
	}
}

func TestTurns(t *testing.T) {
	t.Parallel()
	var order []int
	if err := turns(2, 2, func(i int) error { order = append(order, i); return nil }); err != nil || !slices.Equal(order, []int{0, 1, 1, 0, 0, 1, 1, 0}) {
		t.Errorf("%v %v", order, err)
	}
}

// Each row of a comparison says what an acknowledgement meant, and each contest has its ratios to the rival.
func TestContestFigures(t *testing.T) {
	t.Parallel()
	sides := [2]*contender{{name: "kaas", process: &rig.Process{}}, {name: kafkaRival, process: &rig.Process{}}}
	run := func(cpu time.Duration, took time.Duration) []bout {
		return []bout{{Outcome: driver.Outcome{Bytes: 1e9, Produces: 1000, Fetches: 1000, Took: took}, cpu: cpu}}
	}
	for _, c := range contests() {
		figures := contestFigures(c, sides, [2][]bout{run(time.Second, time.Second), run(5*time.Second, 11*time.Second)})
		var got []float64
		for _, f := range ratiosAndFailures(figures) {
			got = append(got, math.Round(100*f.Median)/100)
		}
		if !slices.Equal(got, []float64{11, 0.2, 5}) {
			t.Errorf("%s: the ratios of throughput, CPU and requests are %v", c.name, got)
		}
		for _, f := range figures {
			word := "not durable on either side"
			if c.durable {
				word = "durable on both sides"
			}
			if !strings.HasPrefix(f.Note, word) {
				t.Errorf("%s, %s: %q", c.name, f.Name, f.Note)
			}
		}
	}
	sides[1].refused = true
	for _, c := range contests() {
		if f := contestFigures(c, sides, [2][]bout{run(time.Second, time.Second), run(time.Second, time.Second)})[0]; !strings.Contains(f.Note, "the rival refuses flush.messages") {
			t.Errorf("%s: %q", c.name, f.Note)
		}
	}
	if err := checkRows("storm;latency;", compareRows()); err != nil {
		t.Error(err)
	}
	if err := checkRows("storm;no such", compareRows()); err == nil || !strings.Contains(err.Error(), "8 readers at the tail") {
		t.Error(err)
	}
	if only := chosen(" storm ;latency"); !only("storm: 1 to 10") || !only(latencyRows) || only(restRows) || !chosen("")(restRows) || chosen("4 KB batches")("64 KB batches") {
		t.Error("rows are chosen by parts of their names")
	}
}

// TestMeter: who loads a full machine says so.
func TestMeter(t *testing.T) {
	t.Parallel()
	var none *meter
	m := &meter{}
	for _, m := range []*meter{none, m} {
		if err := m.during(func() error { time.Sleep(20 * time.Millisecond); return errors.New("no") }); err == nil {
			t.Error("an error is lost")
		}
	}
	if f := m.figures("s"); len(f) != 2 || f[0].Side != loadSide || len(f[0].Values) != 1 || f[0].Median < 0 || f[1].Median < 0 {
		t.Errorf("%+v", f)
	}
	if f := (&meter{}).figures("s"); f != nil {
		t.Errorf("nothing was metered: %+v", f)
	}
	processors := float64(runtime.NumCPU())
	if !saturated(processors/2, 0) || saturated(processors/2, processors/4) || saturated(processors/10, 0) {
		t.Error("saturated is a full machine of which the load has a large part")
	}
}
