package goals

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestReadmeShowsItsLosses(t *testing.T) {
	t.Parallel()
	lines := samplePages()
	lineOf(lines, ReadmeCloud, SyncedKafkaSide, OfLoad(WideLoad, AckP50)).Note = Overloaded
	text, err := readmeBlock(lines)
	wantAll(t, text, err,
		"| kaas | Kafka, synced | kaas, unsynced | Kafka, as shipped |\n",
		"| p99 latency | 2.00 ms | 8.00 ms | 0.500 ms | 1.00 ms |\n",
		"| median latency | 2.00 ms | overloaded | 0.500 ms | 1.00 ms |\n",
		"When both sync, kaas is ahead.** kaas has lower median latency, lower p99 latency,",
		"When neither syncs, kaas is ahead.**",
		"1,000 partitions. Kafka has more throughput.\n",
		"**Durability costs** kaas 4.0 times the median latency, 4.0 times the p99 latency,",
		"defaults, Kafka has lower median latency,", "and kaas has more throughput.\n")
}

func TestConclusionFollowsTheResults(t *testing.T) {
	t.Parallel()
	lines := samplePages()
	for i, l := range lines {
		if l.Side == SyncedKafkaSide {
			lines[i].Low = 0.1 // the ranges overlap
		}
	}
	text, err := readmeBlock(lines)
	wantAll(t, text, err,
		"both sync, neither is clearly ahead.** kaas has no clear advantage. Kafka has no clear advantage.\n")

	cpu := lineOf(lines, ReadmeCloud, SyncedKafkaSide, OfLoad(SteadyLoad, CPUShare))
	cpu.Median, cpu.High = 1, 1
	lineOf(lines, ReadmeCloud, SyncedKafkaSide, OfLoad(SteadyLoad, AckP99)).Low = 7
	text, err = readmeBlock(lines)
	wantAll(t, text, err,
		"both sync, neither is clearly ahead.** kaas has lower p99 latency. Kafka has lower CPU use.\n")
}

func TestJobsAreJudgedAndLossesNamed(t *testing.T) {
	t.Parallel()
	lines := slices.Concat(samplePages(), sampleJob("slow", 1, 4, 3, 1), sampleJob("costly", 2, 1, 1, 1),
		sampleJob("close", 1, 1.5, 1, 2), sampleJob("alone", 1, 0, 1, 0))
	text, err := jobsBlock(lines)
	wantAll(t, text, err, "| a step | 1.00 s (0.900–1.10) | 2.00 s (1.80–2.20) |", "| 9.0× | met |\n| slow",
		"| **Kafka is faster** |\n| costly", "| **Kafka takes less CPU** |\n| close",
		"| **more than half the CPU** |\n| alone | 1.00 s (0.900–1.10) |  |")
	text, err = readmeBlock(lines)
	wantAll(t, text, err, "In 1 of 4 ", "\n- slow: 3.0× Kafka's time\n- costly: 2.0× Kafka's CPU time\n")

	failed := Line{Figure: Figure{Scenario: Jobs, Verdict: Failed}}
	for _, refused := range [][]Line{append(lines, failed), sampleJob("alone", 1, 0, 1, 0)} {
		if _, err := jobsBlock(refused); err == nil {
			t.Error("a failed run, or one without Kafka, was published")
		}
	}
}

func TestReadmeRefusesTrialsAndParts(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(*Line){
		"30s or more":     func(l *Line) { l.Settings[LoadTimeSetting] = "29s" },
		"failed":          func(l *Line) { l.Verdict = Failed },
		"several commits": func(l *Line) { l.Commit = "other" },
		"or machines":     func(l *Line) { l.Host.CPU = "other" },
		"has no":          func(l *Line) { l.Name = "other" },
		"filled":          func(l *Line) { l.Name = RunLength },
	} {
		lines := samplePages()
		spoil(lineOf(lines, ReadmeCloud, "kafka", OfLoad(BatchesLoad, Throughput)))
		if _, err := readmeBlock(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := readmeBlock(without(samplePages(), Jobs+", sample")); err == nil {
		t.Error("the conclusion left out the jobs")
	}
}

func TestNewerRunOfOneLoadReplacesOnlyItsRows(t *testing.T) {
	t.Parallel()
	var file []byte
	add := func(l Line) {
		encoded, err := json.Marshal(l)
		if err != nil {
			t.Fatal(err)
		}
		file = append(append(file, encoded...), '\n')
	}
	for _, l := range samplePages() {
		add(l)
		if l.Scenario == ReadmeCloud && strings.HasPrefix(l.Name, SteadyLoad) {
			l.Time, l.Commit = "2027-01-02T00:00:00Z", "decade"
			l.Values, l.Low, l.Median, l.High = []float64{3, 4, 9}, 3, 4, 9
			add(l)
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "page.ndjson"), file, 0o600); err != nil {
		t.Fatal(err)
	}
	lines, err := readResults(dir, "", time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	text, err := tableBlock(cloudDiskTable, lines)
	wantAll(t, text, err, "12 partitions | p99 latency | 4.00 ms (3.00–9.00) |", "| throughput | 2.00 MB/s (1.80–2.20) |")
	text, err = originBlock(lines)
	wantAll(t, text, err, "- `readme-cloud`: commit decade")
}
