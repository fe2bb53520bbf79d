package goals

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestReadmeShowsItsLosses(t *testing.T) {
	t.Parallel()
	lines := samplePages()
	for _, scenario := range []string{ReadmeCloud, ReadmeOwn} {
		lineOf(lines, scenario, SyncedKafkaSide, OfLoad(WideLoad, AckP50)).Note = Overloaded
	}
	text, err := readmeBlock(lines)
	wantAll(t, text, err,
		"| p99 latency | 2.00 ms | 8.00 ms | 1.00 ms |\n",
		"| median latency | 2.00 ms | overloaded | 1.00 ms |\n",
		"kaas is ahead.**\nkaas has lower median latency, lower p99 latency,",
		"1,000 partitions.\nKafka has more throughput.\nWithout",
		"**Against Kafka as shipped, Kafka is ahead.**\nkaas has more throughput.\nKafka has lower median latency,")
	svg, err := readmePlot(lines)
	if err != nil || strings.Count(svg, `class="worse"`) != 10 || strings.Count(svg, "Kafka is overloaded") != 2 {
		t.Errorf("%v\n%s", err, svg)
	}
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
	wantAll(t, text, err, "guarantee, neither is clearly ahead.**\n"+
		"kaas is clearly better in none of these figures.\nKafka is clearly better in none")

	cpu := lineOf(lines, ReadmeCloud, SyncedKafkaSide, OfLoad(SteadyLoad, CPUShare))
	cpu.Median, cpu.High = 1, 1
	lineOf(lines, ReadmeOwn, SyncedKafkaSide, OfLoad(SteadyLoad, AckP99)).Low = 7
	text, err = readmeBlock(lines)
	wantAll(t, text, err, "guarantee, neither is clearly ahead.**\n"+
		"kaas has lower p99 latency on a local disk.\nKafka has lower CPU use on a cloud disk.\n")

	for _, scenario := range []string{ReadmeCloud, ReadmeOwn} {
		lineOf(lines, scenario, SyncedKafkaSide, OfLoad(SteadyLoad, AckP50)).Low = 7
	}
	text, err = readmeBlock(lines)
	wantAll(t, text, err, "kaas has lower median latency, and also lower p99 latency on a local disk.\n")
}

func TestReadmeRefusesTrialsAndParts(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(*Line){
		"30s or more":      func(l *Line) { l.Settings[LoadTimeSetting] = "29s" },
		"failed":           func(l *Line) { l.Verdict = Failed },
		"several machines": func(l *Line) { l.Host.CPU = "other" },
		"has no":           func(l *Line) { l.Name = "other" },
		"filled":           func(l *Line) { l.Name = RunLength },
	} {
		lines := samplePages()
		spoil(lineOf(lines, ReadmeOwn, "kafka", OfLoad(BatchesLoad, Throughput)))
		if _, err := readmeBlock(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := readmeBlock(without(samplePages(), ReadmeOwn)); err == nil {
		t.Error("one disk gave a conclusion")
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
