package goals

import (
	"strings"
	"testing"
)

func TestShareBlock(t *testing.T) {
	line := func(scenario, side, name, unit string, value float64) Line {
		return Line{Figure: Figure{Scenario: scenario, Side: side, Name: name, Unit: unit, Median: value, Values: []float64{value}}}
	}
	got, err := shareBlock([]Line{
		line("tail", "kaas", "p99", "ms", 1),
		line(SharePerf, "kaas", "CPU", "µs", 300), line(SharePerf, "kafka", "CPU", "µs", 400), line(SharePerf, "kaas", "CPU"+ToKafka, "1", 0.75),
		line(ShareHeartbeats, "kaas", "small", "µs", 100),
		line(ShareHeartbeats, "kaas", "large", "µs", 125), line(ShareHeartbeats, "kaas", "large"+ToATenth, "1", 1.25),
	})
	want := "| CPU, µs | 300 | 400 | 0.750 |\n| small, µs | 100 |  |  |\n| large, µs | 125 |  | 1.25 |\n"
	if err != nil || !strings.Contains(got, want) || strings.Contains(got, "p99") {
		t.Errorf("%v: got\n%swant the rows\n%s", err, got, want)
	}
}
