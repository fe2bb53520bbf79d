package goals

import (
	"cmp"
	"encoding/xml"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func runs(unit string, low, median, high float64) Figure {
	return Figure{Unit: unit, Low: low, Median: median, High: high, Values: []float64{low, median, high}}
}

// samplePages has every figure of the pages. That of kaas is 2, without syncs 0.5, of Kafka with
// syncs 8, and of each other side 1. Throughputs are in MB/s, and all else in ms.
func samplePages() (lines []Line) {
	for _, table := range PageTables {
		for _, row := range table.Rows {
			sides := []string{cmp.Or(row.Side, "kaas")}
			for _, rival := range table.otherColumns() {
				sides = append(sides, rival.Side)
			}
			if row.Floor != "" {
				sides = append(sides, row.Floor)
			}
			unit := "ms"
			if strings.Contains(row.Figure, Throughput) {
				unit = "MB/s"
			}
			for _, side := range sides {
				value := cmp.Or(map[string]float64{"kaas": 2, SyncedKafkaSide: 8, UnsyncedSide: 0.5}[side], 1)
				f := runs(unit, value*0.9, value, value*1.1)
				f.Scenario, f.Side, f.Name = row.Scenario, side, row.Figure
				lines = append(lines, Line{Header{
					Time: "2027-01-01T00:00:00Z", Commit: "c0ffee", Host: Host{CPU: "a CPU", Cores: 2},
					Settings: map[string]string{LoadTimeSetting: "30s", DiskSetting: "xfs, 9 MB/s"},
				}, f})
			}
		}
	}
	return append(lines, sampleJob("a step", 1, 2, 1, 1)...)
}

func sampleJob(step string, cpu, kafkasCPU, time, kafkasTime float64) (lines []Line) {
	add := func(side, suffix string, value float64) {
		f := runs("s", value*0.9, value, value*1.1)
		f.Scenario, f.Side, f.Name = Jobs+", sample", side, step+suffix
		header := Header{Time: "2027-01-01T00:00:00Z", Commit: "c0ffee", Host: Host{CPU: "a CPU", Cores: 2}}
		lines = append(lines, Line{header, f})
	}
	add("kaas", JobCPU, cpu)
	add("kaas", JobTime, time)
	add("kaas", JobCPU+ToATenth, 9)
	if kafkasCPU > 0 {
		add("kafka", JobCPU, kafkasCPU)
		add("kafka", JobTime, kafkasTime)
	}
	return lines
}

func lineOf(lines []Line, scenario, side, name string) *Line {
	return &lines[slices.IndexFunc(lines, func(l Line) bool {
		return l.Scenario == scenario && l.Side == side && l.Name == name
	})]
}

func without(lines []Line, scenario string) []Line {
	return slices.DeleteFunc(lines, func(l Line) bool { return l.Scenario == scenario })
}

func wantAll(t *testing.T, text string, err error, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if err != nil || !strings.Contains(text, want) {
			t.Errorf("%v: no %q in\n%s", err, want, text)
		}
	}
}

func TestEachFigureHasOneRow(t *testing.T) {
	t.Parallel()
	type figure struct{ scenario, name, side string }
	tableOf := map[figure]string{}
	for _, table := range PageTables {
		for _, row := range table.Rows {
			f := figure{row.Scenario, row.Figure, cmp.Or(row.Side, "kaas")}
			if first, found := tableOf[f]; found {
				t.Errorf("%v is in the table %s and again in %s", f, first, table.Name)
			}
			tableOf[f] = table.Name
		}
	}
}

func TestVerdictFollowsFromThePrintedCells(t *testing.T) {
	t.Parallel()
	slow := runs("ms", 90, 100, 110)
	overloaded := runs("ms", 1, 1, 1)
	overloaded.Note = Overloaded
	for _, c := range []struct {
		kaas, kafka Figure
		want        string
	}{
		{runs("ms", 6.09, 7.92, 10.7), runs("ms", 84.5, 96.3, 106), "kaas, 12.2×"},
		{runs("ms", 1, 1.004, 1.1), slow, "kaas, 100.0×"}, // 1.004 is printed as 1.00
		{runs("MB/s", 60, 63.7, 70), runs("MB/s", 96, 101, 106), "**Kafka**, 1.6×"},
		{runs("s/GB", 60, 63.7, 70), runs("s/GB", 96, 101, 106), "kaas, 1.6×"},
		{runs("ms", 10, 20, 95), slow, withinSpread},
		{runs("ms", 10, 20, 89.99), slow, withinSpread}, // printed as 90.0
		{runs("ms", 101, 101, 101), runs("ms", 100, 100, 100), withinSpread},
		{slow, overloaded, "kaas"},
		{overloaded, slow, "**Kafka**"},
		{overloaded, overloaded, "neither"},
	} {
		if got := (comparison{c.kaas, c.kafka}).verdict(); got != c.want {
			t.Errorf("%v against %v: got %q, want %q", c.kaas.Values, c.kafka.Values, got, c.want)
		}
	}
}

func TestTablesHaveLabelsUnitsAndRanges(t *testing.T) {
	t.Parallel()
	lines := samplePages()
	text, err := tableBlock(defaultsTable, lines)
	wantAll(t, text, err,
		"| load | figure | kaas | Kafka | better | floor |\n|---|---|--:|--:|---|--:|\n",
		"| throughput | 2.00 MB/s (1.80–2.20) | 1.00 MB/s (0.900–1.10) | kaas, 2.0× | 1.00 MB/s (0.900–1.10) |\n",
		"| 2.00 requests (1.80–2.20) |")

	lineOf(lines, MirrorLag, SourceSide, LagP99).Values = []float64{1}
	text, err = blocks()["mirror"](lines)
	wantAll(t, text, err, "| figure | value |\n|---|--:|\n", "| p99 time to a reader of the source | 1.00 ms |\n")
}

func TestPublishChangesAllOrNothing(t *testing.T) {
	t.Parallel()
	block := func(name string) string {
		return "a\n<!-- " + name + ": make -->\nstale\n<!-- " + name + " end -->\nb\n"
	}
	withoutKafka := slices.DeleteFunc(samplePages(), func(l Line) bool {
		return l.Scenario == "backlog" && l.Side == "kafka"
	})
	for _, c := range []struct {
		second, plot string
		lines        []Line
		want         string
	}{
		{block("summary"), "a.svg", samplePages(), ""},
		{block("summary"), "", nil, "no results"},
		{block("summary"), "", without(samplePages(), SharePerf), "no results for its share table"},
		{block("summary") + "<!-- link end -->\n", "", samplePages(), "link: make bench-docs"},
		{block("headline"), "", withoutKafka, `backlog has no "CPU per GB" of kafka`},
		{block("summary"), "a.svg", without(samplePages(), "produce-16"), "produce-16 has no"},
		{block("mirror"), "", without(samplePages(), MirrorLag), MirrorLag + " has no"},
		{"<!-- summary: make -->\nprose\n" + block("summary"), "", samplePages(), "more than one line"},
		{"<!-- summary: make -->\n", "", samplePages(), "summary end"},
		{block("summary"), "second.md", samplePages(), "must end with .svg"},
	} {
		dir := t.TempDir()
		paths := []string{filepath.Join(dir, "first.md"), filepath.Join(dir, "second.md")}
		texts := []string{block("share"), c.second}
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
			text := readText(t, path)
			replaced := strings.Contains(text, "| 2.00 ms") && !strings.Contains(text, "stale")
			if err != nil && text != texts[i] || err == nil && (!replaced || !strings.HasSuffix(text, " end -->\nb\n")) {
				t.Errorf("after %v:\n%s", err, text)
			}
		}
	}
}

func TestOriginIsNamedOnceOrListed(t *testing.T) {
	t.Parallel()
	lines := append(samplePages(), Line{Header{Commit: "not shown"}, echo(1)})
	text, err := originBlock(lines)
	wantAll(t, text, err, "All figures were measured at commit c0ffee, on a CPU, 2 cores", "xfs, 9 MB/s")
	if strings.Count(text, "\n") != 2 || originWarnings(lines) != "" {
		t.Errorf("want no further note or warning:\n%s%s", text, originWarnings(lines))
	}

	lag := lineOf(lines, MirrorLag, "kaas", LagP99)
	lag.Dirty, lag.Values = true, lag.Values[:2]
	cold := *lineOf(lines, MirrorCPU, MirrorMakerSide, CPUPerGB)
	cold.Name, cold.Note = WarmUp, "not known to be warm"
	lines = append(lines, cold)
	const listed = "- `mirror-lag`: commit c0ffee+, on a CPU"
	text, err = originBlock(lines)
	wantAll(t, text, err, "several commits", listed, "`mirror-lag` are from fewer than three runs",
		"not settled in some runs of `mirror-cpu`")
	wantAll(t, originWarnings(lines), nil, "warning: the figures come from several commits", listed)
}

// Twice as bad and twice as good are bars of the same length, on opposite sides of the axis.
func TestPlotShowsLossesAsLargeAsWins(t *testing.T) {
	t.Parallel()
	svg, err := defaultsPlot(samplePages())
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
	if err := xml.Unmarshal([]byte(svg), &image); err != nil || len(image.Rects) != 1+len(defaultsTable.Rows) {
		t.Fatalf("want the page and a bar for each row: %v\n%s", err, svg)
	}
	win, loss := image.Rects[1], image.Rects[len(image.Rects)-1]
	if loss.Class != "worse" || win.Class != "better" || loss.Width != win.Width ||
		math.Abs(loss.X+loss.Width-win.X) > 0.2 || !strings.Contains(svg, "2.0× worse") {
		t.Errorf("loss %+v, win %+v\n%s", loss, win, svg)
	}
	if _, err := defaultsPlot([]Line{{Figure: echo(0.6)}}); err == nil {
		t.Error("results without Kafka gave a plot")
	}
}
