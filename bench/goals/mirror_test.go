package goals

import (
	"strings"
	"testing"
)

func TestMirrorTargets(t *testing.T) {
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
	pair(MirrorLag, SourceSide, LagP99, "ms", 200, 100)
	pair(MirrorMemory, SmallBacklogSide, MirrorPeakMemory, "MB", 240, 200)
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
