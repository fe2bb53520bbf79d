package goals

import (
	"encoding/xml"
	"math"
	"os"
	"path/filepath"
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

func TestHeadlineInDocuments(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "doc.md")
	if err := os.WriteFile(path, []byte("a\n<!-- headline: make -->\nstale\n<!-- headline end -->\nb\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	var texts [2]string
	for i := range texts {
		if err := publish([]string{path}, "", sampleHeadline()); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts[i] = string(text)
	}
	if texts[0] != texts[1] || strings.Contains(texts[0], "stale") || strings.Contains(texts[0], "16 partitions") {
		t.Errorf("first:\n%s\nsecond:\n%s", texts[0], texts[1])
	}
	for _, want := range []string{
		"| throughput, MB/s | 300 (150–600) | 1,200 (600–2,400) | 500 (250–1,000) | 0.250 (0.125–0.500) | 0.600 (0.300–1.20) |\n",
		"| 0.200 (0.100–0.400) | not measured |  |  |  |\n",
		"| lz4 batches, 4 partitions | CPU per GB | failed |",
		"Commit c0ffee, measured on a CPU",
		"<!-- headline end -->\nb\n",
	} {
		if !strings.Contains(texts[0], want) {
			t.Errorf("no %q in\n%s", want, texts[0])
		}
	}
	if err := os.WriteFile(path, []byte("<!-- headline: make -->\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := publish([]string{path}, "", nil); err == nil || !strings.Contains(err.Error(), "headline end") {
		t.Errorf("a block without an end: %v", err)
	}
}

func TestHeadlineOfHasALineForEachRow(t *testing.T) {
	t.Parallel()
	table := HeadlineOf(figuresOf(sampleHeadline()))
	if strings.Count(table, "\n") != 5 {
		t.Errorf("want the head and four rows:\n%s", table)
	}
}

func TestPublishChangesAllOrNothing(t *testing.T) {
	t.Parallel()
	var complete []Line
	for _, row := range headlineRows() {
		for _, f := range []Figure{{Side: "kaas", Name: row.name, Median: 1}, {Side: "kafka", Name: row.name, Median: 4}, {Side: "kaas", Name: row.name + ToKafka, Median: 0.25}} {
			f.Scenario, f.Values = row.scenario, []float64{f.Median}
			complete = append(complete, Line{Figure: f})
		}
	}
	const headline, summary = "<!-- headline: make -->\nold\n<!-- headline end -->\n", "<!-- summary: make -->\nold\n<!-- summary end -->\n"
	for _, c := range []struct {
		second, plot string
		lines        []Line
		want         string
	}{
		{summary, "a.svg", complete, ""},
		{summary, "", nil, "no results"},
		{summary, "", sampleHeadline(), "produce-16 has no comparison with Kafka"},
		{headline, "a.svg", sampleHeadline(), "produce-16 has no comparison with Kafka"},
		{"<!-- summary: make -->\nprose\n" + summary, "", complete, "more than one line"},
		{summary, "second.md", complete, "must end with .svg"},
	} {
		dir := t.TempDir()
		paths := []string{filepath.Join(dir, "first.md"), filepath.Join(dir, "second.md")}
		texts := []string{headline, c.second}
		for i, path := range paths {
			if err := os.WriteFile(path, []byte(texts[i]), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if c.plot != "" {
			c.plot = filepath.Join(dir, c.plot)
		}
		err := publish(paths, c.plot, c.lines)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
		for i, path := range paths {
			text, readErr := os.ReadFile(path)
			if readErr != nil || err != nil && string(text) != texts[i] || err == nil && !strings.Contains(string(text), "| 1.00 | 4.00 |") {
				t.Errorf("after %v: %v\n%s", err, readErr, text)
			}
		}
	}
}

// Four times worse and four times better are bars of the same length, on opposite sides of the axis.
func TestPlotShowsLossesAsLargeAsWins(t *testing.T) {
	t.Parallel()
	svg, err := plotOf(figuresOf(sampleHeadline()))
	if err != nil {
		t.Fatal(err)
	}
	var image struct {
		Rects []struct {
			X     float64 `xml:"x,attr"`
			Width float64 `xml:"width,attr"`
			Class string  `xml:"class,attr"`
		} `xml:"rect"`
	}
	if err := xml.Unmarshal([]byte(svg), &image); err != nil || len(image.Rects) != 3 {
		t.Fatalf("want the page and two bars: %v\n%s", err, svg)
	}
	loss, win := image.Rects[1], image.Rects[2]
	if loss.Class != "worse" || win.Class != "better" || loss.Width != win.Width || math.Abs(loss.X+loss.Width-win.X) > 0.2 || !strings.Contains(svg, "4.0× worse") {
		t.Errorf("loss %+v, win %+v\n%s", loss, win, svg)
	}
	if _, err := plotOf([]Figure{echo(0.6)}); err == nil {
		t.Error("results without Kafka gave a plot")
	}
}
