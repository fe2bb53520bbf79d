package goals

import (
	"strings"
	"testing"
)

func TestMirrorBlock(t *testing.T) {
	t.Parallel()
	var lines []Line
	add := func(scenario, side, name, unit string, value float64) {
		lines = append(lines, Line{Figure: Figure{
			Scenario: scenario, Side: side, Name: name, Unit: unit, Median: value, Values: []float64{value},
		}})
	}
	pair := func(scenario, side, name, unit string, ours, theirs float64) {
		add(scenario, "kaas", name, unit, ours)
		add(scenario, side, name, unit, theirs)
		add(scenario, "kaas", RatioTo(name, side), "1", ours/theirs)
	}
	pair(MirrorCatchUp, ProduceSide, Throughput, "MB/s", 300, 400)
	pair(MirrorCPU, MirrorMakerSide, CPUPerGB, "s/GB", 100, 500)
	if _, err := mirrorBlock(lines); err == nil || !strings.Contains(err.Error(), MirrorLag) {
		t.Errorf("without %s: got the error %v", MirrorLag, err)
	}

	pair(MirrorLag, SourceSide, LagP99, "ms", 200, 100)
	pair(MirrorMemory, SmallBacklogSide, MirrorPeakMemory, "MB", 240, 200)
	got, err := mirrorBlock(lines)
	for _, want := range []string{
		"| 300 | 400 | 0.750 |\n",
		"| 100 | 500 | 0.200 |\n",
		"| 200 | 100 | 2.00 |\n",
		"| 240 | 200 | 1.20 |\n",
		"`mirror-memory` are from fewer than three runs",
	} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("%v: got\n%swant the cells %s", err, got, want)
		}
	}
	var verdicts []string
	for _, l := range lines {
		if f := l.Judged(); f.Target != "" {
			verdicts = append(verdicts, f.Target+" "+f.Verdict)
		}
	}
	const want = "≥ 0.8 missed, ≤ 0.25 met, ≤ 1000 met, ≤ 1.1 missed"
	if got := strings.Join(verdicts, ", "); got != want {
		t.Errorf("got the verdicts %s, want %s", got, want)
	}
}
