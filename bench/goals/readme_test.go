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

func sustainedLine(scenario, side, name string, value float64) Line {
	h := Header{Commit: "c0ffee", Settings: map[string]string{LoadTimeSetting: "30s", DiskSetting: "xfs, 9 MB/s"}}
	f := Figure{Scenario: scenario, Side: side, Name: name, Median: value, Low: value, High: value, Values: []float64{value}}
	return Line{h, f.Judged()}
}

// In sampleReadme each figure of kaas is 2, of Kafka 1, and of Kafka with syncs 8.
func sampleReadme() (lines []Line) {
	for _, scenario := range []string{ReadmeCloud, ReadmeOwn} {
		for _, name := range []string{
			OfLoad(SteadyLoad, AckP99), OfLoad(SteadyLoad, CPUShare), OfLoad(WideLoad, AckP50), OfLoad(BatchesLoad, Throughput),
		} {
			synced := sustainedLine(scenario, SyncedKafkaSide, name, 8)
			if name == OfLoad(WideLoad, AckP50) {
				synced.Note = Overloaded
			}
			lines = append(lines, sustainedLine(scenario, "kaas", name, 2), sustainedLine(scenario, "kafka", name, 1), synced,
				sustainedLine(scenario, "kaas", RatioTo(name, "kafka"), 2),
				sustainedLine(scenario, "kaas", RatioTo(name, SyncedKafkaSide), 0.25))
		}
	}
	return lines
}

func TestReadmeHasEightRowsWithItsLosses(t *testing.T) {
	t.Parallel()
	lines := append(sampleHeadline(), sampleReadme()...)
	text, err := summaryBlock(lines)
	if err != nil || strings.Count(text, "\n| ") != 1+8 || strings.Count(text, "![") != 1 {
		t.Fatalf("%v\n%s", err, text)
	}
	for _, want := range []string{
		"| ack p99 | 2.00 | 8.00 | 1.00 | kaas, 4.0× | **Kafka**, 2.0× |",
		"| throughput | 2.00 | 8.00 | 1.00 | **Kafka**, 4.0× | kaas, 2.0× |",
		"| ack p50 | 2.00 | overloaded | 1.00 | kaas | **Kafka**, 2.0× |",
		"simulated** (xfs, 9 MB/s)", "from one run",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	plots, err := plotsOf("images/headline.svg", lines)
	svg := plots["images/"+readmePlotName]
	if err != nil || strings.Count(svg, `class="worse"`) != 8 || strings.Count(svg, "Kafka is overloaded") != 2 {
		t.Errorf("%v\n%s", err, svg)
	}
}

func TestReadmeRefusesTrialsAndParts(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(*Line){
		"30s or more":      func(l *Line) { l.Settings[LoadTimeSetting] = "29s" },
		"failed":           func(l *Line) { l.Verdict = Failed },
		"several machines": func(l *Line) { l.Host.CPU = "other" },
		"no comparison":    func(l *Line) { l.Name = "other" },
		"filled":           func(l *Line) { l.Name = RunLength },
	} {
		lines := sampleReadme()
		slices.Reverse(lines)
		spoil(&lines[0])
		if _, err := summaryBlock(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestVolumesBlockShowsBothFiguresAndNoTarget(t *testing.T) {
	t.Parallel()
	const scenario = "cloud-batches, xfs"
	text, err := volumesBlock([]Line{
		sustainedLine(scenario, "kaas", Throughput, 40), sustainedLine(scenario, LoopSide, Throughput, 80),
		sustainedLine(scenario, "kaas", RatioTo(Throughput, LoopSide), 0.5),
	})
	if err != nil || !strings.Contains(text, "| bare-loop | 40.0 | 80.0 | 1 | c0ffee |\n") {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestFigureOfTheReadmeIsPublishedOnce(t *testing.T) {
	t.Parallel()
	lines := append(sampleReadme(),
		sustainedLine("cloud-steady", "kaas", AckP99, 111), sustainedLine("cloud-steady, xfs", "kaas", AckP99, 222))
	text, err := volumesBlock(lines)
	if err != nil || strings.Contains(text, "111") || !strings.Contains(text, "222") {
		t.Errorf("%v\n%s", err, text)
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
	for _, l := range sampleReadme() {
		l.Time = "2027-01-01T00:00:00Z"
		add(l)
		if l.Scenario == ReadmeCloud && strings.HasPrefix(l.Name, SteadyLoad) {
			l.Time, l.Commit = "2027-01-02T00:00:00Z", "decade"
			l.Values, l.Low, l.Median, l.High = []float64{3, 4, 9}, 3, 4, 9
			add(l)
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "readme.ndjson"), file, 0o600); err != nil {
		t.Fatal(err)
	}
	lines, err := readResults(dir, "", time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	text, err := summaryBlock(lines)
	for _, want := range []string{
		"| ack p99 | 4.00 (3.00–9.00) |",
		"Rows 1 to 2 are the median and range of 3 runs at commit decade.",
		"Rows 3 to 8 are from one run at commit c0ffee.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%v: no %q in\n%s", err, want, text)
		}
	}
}
