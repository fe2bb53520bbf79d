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
		"| 300 | 400 | 0.750 | ≥ 0.8 ×, missed |",
		"| 100 | 500 | 0.200 | ≤ 0.25 ×, met |",
		"| 200 | 100 | 2.00 | ≤ 1000 ms, met |",
		"| 240 | 200 | 1.20 | ≤ 1.1 ×, missed |",
	} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("%v: got\n%swant the cells %s", err, got, want)
		}
	}
}
