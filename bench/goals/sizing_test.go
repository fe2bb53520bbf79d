package goals

import (
	"strings"
	"testing"
)

func sampleStages() []Line {
	lines := samplePages()
	for scenario, f := range map[string]struct {
		cost  float64
		unit  string
		share float64
	}{
		"busiest, 100 B":   {12, "µs/request", 5},
		"busiest, 16 KB":   {4, "s/GB", 1},
		"busiest, clients": {30, "s/GB", 50},
	} {
		cost := lineOf(lines, scenario, "kaas", "CPU of the broker")
		cost.Median, cost.Unit = f.cost, f.unit
		share := lineOf(lines, scenario, "kaas", LargestShare)
		share.Median, share.Unit = f.share, "%"
	}
	return lines
}

func TestCapacityIsBoundByTheCoresOrTheBusiestGoroutine(t *testing.T) {
	t.Parallel()
	text, err := capacityBlock(sampleStages())
	wantAll(t, text, err,
		"| 20.0 cores | 250,000 requests/s | 1,300,000 requests/s | 1,700,000 requests/s |\n",
		"| 100 cores | 750 MB/s | 3,800 MB/s | 16,000 MB/s |\n",
		"| 2.00 cores | 67 MB/s | 67 MB/s | 67 MB/s |\n",
		"on 16 cores: min(16 − 1, 100 / 5.00) / 12.0 µs/request is about 1,300,000 requests/s.")

	text, err = tableBlock(stagesTable, sampleStages())
	wantAll(t, text, err, "| load | whole broker | event loops |", "request | 12.0 µs/request (1.80–2.20) | 2.00 ms")
	if strings.Count(text, "\n") != 2+3 {
		t.Errorf("want a line for each load:\n%s", text)
	}
}

func TestCapacityRefusesWhatItCannotDeriveFrom(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(*Line){
		"is 0":           func(l *Line) { l.Median = 0 },
		`in "ms"`:        func(l *Line) { l.Unit = "ms" },
		"busiest failed": func(l *Line) { l.Scenario, l.Verdict = Busiest, Failed },
	} {
		lines := sampleStages()
		spoil(lineOf(lines, "busiest, 16 KB", "kaas", "CPU of the broker"))
		if _, err := capacityBlock(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestCPUExampleAppliesTheRule(t *testing.T) {
	t.Parallel()
	text, err := cpuExampleBlock(samplePages())
	wantAll(t, text, err, "400 MB/s need 400 / 1,000 × 2.00 + 1 = 1.8 cores.")
}
