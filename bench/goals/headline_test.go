package goals

import (
	"strings"
	"testing"
)

// sampleHeadline has a win, a loss, a row without Kafka and a scenario that failed.
func sampleHeadline() (lines []Line) {
	add := func(scenario, side, name, unit string, value float64, verdict string) {
		f := Figure{Scenario: scenario, Side: side, Name: name, Unit: unit, Median: value, Low: value / 2, High: value * 2, Values: []float64{value, value}, Verdict: verdict}
		if verdict == NotMeasured || verdict == Failed {
			f = Figure{Scenario: scenario, Side: side, Name: name, Verdict: verdict}
		}
		lines = append(lines, Line{Header{Commit: "c0ffee", Host: Host{CPU: "a CPU", Cores: 2}}, f})
	}
	add("produce-4", "kaas", Throughput, "MB/s", 300, "")
	add("produce-4", "kafka", Throughput, "MB/s", 1200, "")
	add("produce-4", "raw-durable", Throughput, "MB/s", 500, "")
	add("produce-4", "kaas", Throughput+ToKafka, "1", 0.25, "")
	add("produce-4", "kaas", Throughput+ToFloor, "1", 0.6, "")
	add("produce-4", "kaas", CPUPerGB, "s/GB", 1, "")
	add("produce-4", "kafka", CPUPerGB, "s/GB", 4, "")
	add("produce-4", "kaas", CPUPerGB+ToKafka, "1", 0.25, "")
	add("backlog", "kaas", CPUPerGB, "s/GB", 0.2, "")
	add("backlog", "kafka", "all figures", "", 0, NotMeasured)
	add("produce-lz4", "kaas", "not measured", "", 0, Failed)
	return append(lines, Line{Figure: echo(0.6)})
}

func TestHeadlineOfHasALineForEachRow(t *testing.T) {
	t.Parallel()
	table := HeadlineOf(figuresOf(sampleHeadline()))
	if strings.Count(table, "\n") != 5 {
		t.Errorf("want the head and four rows:\n%s", table)
	}
}
