package goals

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The scenarios of the README, and their loads.
const (
	ReadmeCloud = "readme-cloud"
	ReadmeOwn   = "readme-own"

	SteadyLoad  = "steady"
	WideLoad    = "wide"
	BatchesLoad = "batches"
)

// readmePlotName is written beside the plot of the headline.
const readmePlotName = "sustained.svg"

// OfLoad names a figure of one of the README's loads.
func OfLoad(load, name string) string { return load + ": " + name }

// part names the rows that a newer run replaces together: a scenario, or a load of the README.
func (f Figure) part() string {
	load, _, hasLoad := strings.Cut(f.Name, ": ")
	if hasLoad && (f.Scenario == ReadmeCloud || f.Scenario == ReadmeOwn) {
		return f.Scenario + "/" + load
	}
	return f.Scenario
}

// readmeFigures are those of other scenarios that the README has for the same load and disk.
var readmeFigures = map[string][]string{
	"cloud-steady":  {AckP99, CPUShare},
	"cloud-wide":    {AckP50},
	"cloud-batches": {Throughput},
	"own-steady":    {AckP99, CPUShare},
	"produce-4":     {Throughput},
}

// withoutReadmeFigures leaves out what the README shows, so that each figure is published once.
func withoutReadmeFigures(lines []Line) []Line {
	if len(readmeLines(lines)) == 0 {
		return lines
	}
	return slices.DeleteFunc(slices.Clone(lines), func(l Line) bool {
		name, _, _ := strings.Cut(l.Name, ratioTo)
		// The README has all figures of steady, so its warm-up and its commit say nothing either.
		return l.Scenario == "steady" || slices.Contains(readmeFigures[l.Scenario], name)
	})
}

// readmeRow compares kaas with Kafka that syncs, and with Kafka as shipped.
type readmeRow struct {
	disk, shortLabel string
	synced, shipped  headlineResult
}

func readmeLines(lines []Line) []Line {
	return slices.DeleteFunc(slices.Clone(lines), func(l Line) bool { return l.Scenario != ReadmeCloud && l.Scenario != ReadmeOwn })
}

// readmeRows returns all eight rows or an error, so that no loss can be left out.
func readmeRows(lines []Line) (rows []readmeRow, err error) {
	for _, l := range lines {
		if err := checkSustained(l); err != nil {
			return nil, err
		}
		if l.Host.CPU != lines[0].Host.CPU {
			return nil, errors.New("the README's results are from several machines; run make bench ROWS=readme")
		}
		if strings.HasSuffix(l.Name, RunLength) && l.Low < SustainedTime.Seconds() {
			return nil, fmt.Errorf("%s filled the volume of %s in %.0f s; use a larger one", l.Side, l.Scenario, l.Low)
		}
	}
	for _, disk := range [][2]string{{ReadmeCloud, "cloud"}, {ReadmeOwn, "local"}} {
		for _, f := range []struct{ load, name, words, short string }{
			{SteadyLoad, AckP99, "5,000 records/s, 12 partitions", "5,000 records/s: ack p99, ms"},
			{SteadyLoad, CPUShare, "5,000 records/s, 12 partitions", "5,000 records/s: CPU, %"},
			{WideLoad, AckP50, "20,000 keyed records/s, 1,000 partitions", "1,000 partitions: ack p50, ms"},
			{BatchesLoad, Throughput, "64 KB batches, 4 partitions", "64 KB batches: MB/s"},
		} {
			scenario, name := disk[0], OfLoad(f.load, f.name)
			against := func(side string) headlineResult {
				kaas := findFigure(lines, scenario, "kaas", name)
				return headlineResult{
					headlineRow: headlineRow{scenario, f.name, f.words}, unit: kaas.Unit, kaas: kaas,
					kafka:   findFigure(lines, scenario, side, name),
					toKafka: findFigure(lines, scenario, "kaas", RatioTo(name, side)),
				}
			}
			row := readmeRow{disk[1], f.short, against(SyncedKafkaSide), against("kafka")}
			if !row.synced.compared() || !row.shipped.compared() {
				return nil, fmt.Errorf("%s has no comparison with Kafka for %q; run make bench ROWS=readme", scenario, name)
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func (r headlineResult) compared() bool { return r.toKafka.Median > 0 || r.overload() != "" }

// overload names the sides that did not keep up. Their latency grows with the length of the run,
// so a factor would mean nothing.
func (r headlineResult) overload() string {
	switch {
	case r.kaas.overloaded() && r.kafka.overloaded():
		return "both are overloaded"
	case r.kaas.overloaded():
		return "kaas is overloaded"
	case r.kafka.overloaded():
		return "Kafka is overloaded"
	}
	return ""
}

func (r headlineResult) better() string {
	switch factor := r.advantage(); {
	case r.kaas.overloaded() && r.kafka.overloaded():
		return "neither"
	case r.kaas.overloaded():
		return "**Kafka**"
	case r.kafka.overloaded():
		return "kaas"
	case max(factor, 1/factor) < 1.05:
		return "equal"
	}
	return r.winner()
}

// readmeBlock is the README's plot and table, with all that a reader must know about them.
func readmeBlock(lines []Line) (string, error) {
	rows, err := readmeRows(lines)
	if err != nil {
		return "", err
	}
	cells := [][]string{{"Disk", "Load", "Figure", "kaas", "Kafka, synced", "Kafka, as shipped", "Better, same guarantee", "Better, as shipped"}}
	var origins []string
	for _, r := range rows {
		cells = append(cells, []string{
			r.disk, r.synced.load, r.synced.label(), rangeCell(r.synced.kaas), rangeCell(r.synced.kafka),
			rangeCell(r.shipped.kafka), r.synced.better(), r.shipped.better(),
		})
		origins = append(origins, originOf(lines, r.synced.kaas))
	}
	first := func(scenario string) Line {
		return lines[slices.IndexFunc(lines, func(l Line) bool { return l.Scenario == scenario })]
	}
	host := first(ReadmeOwn).Host
	text := "With `flush.messages=1`, Kafka syncs too and gives the same guarantee.\n\n" +
		"![kaas against Kafka, with the same guarantee and as shipped](docs/images/" + readmePlotName + ")\n\n" +
		markdown(cells, 3, 5) + fmt.Sprintf(`
**The cloud disk is simulated** (%s). The local one is the machine's own, with %s.
One broker, the load and the simulation share %d cores (%s). Records have 1 KB.
%sA run takes %.0f s or more. Throughput counts until the bytes are on the disk.
That understates Kafka as shipped, for which the kernel begins to write late in the run.
`, first(ReadmeCloud).Settings[DiskSetting], host.FileSystem, host.Cores, host.CPU, originsText(origins), SustainedTime.Seconds())
	if strings.Contains(text, Overloaded) {
		text += "An overloaded broker acknowledged less than 90 % of the offered rate, or let records time out.\n"
	}
	if slices.ContainsFunc(lines, func(l Line) bool { return strings.HasSuffix(l.Name, Compiling) }) {
		text += "Kafka's JIT compiler had not settled in some runs, which may flatter kaas.\n"
	}
	return text + "\nAs root, with Java 17 and Maven, " +
		"`make bench ROWS=readme BENCHFLAGS='--load-runs 3'` measures this in about 45 minutes.\n", nil
}

// originOf says how often and at which commit a figure of the lines was measured.
func originOf(lines []Line, f Figure) string {
	at := slices.IndexFunc(lines, func(l Line) bool { return l.part() == f.part() })
	basis := "from one run"
	if len(f.Values) > 1 {
		basis = fmt.Sprintf("the median and range of %d runs", len(f.Values))
	}
	return basis + " at commit " + lines[at].revision()
}

// originsText has a sentence for each sequence of rows with the same origin.
func originsText(origins []string) string {
	var text strings.Builder
	for first := 0; first < len(origins); {
		end := first + 1
		for end < len(origins) && origins[end] == origins[first] {
			end++
		}
		subject := fmt.Sprintf("Rows %d to %d are", first+1, end)
		switch end - first {
		case len(origins):
			subject = "Each figure is"
		case 1:
			subject = fmt.Sprintf("Row %d is", end)
		}
		fmt.Fprintf(&text, "%s %s.\n", subject, origins[first])
		first = end
	}
	return text.String()
}

func readmePlot(lines []Line) (string, error) {
	rows, err := readmeRows(lines)
	if err != nil {
		return "", err
	}
	var synced, shipped []headlineResult
	for _, r := range rows {
		label := r.disk + ", " + r.shortLabel
		r.synced.load, r.synced.group = label, "Same guarantee: both sync"
		r.shipped.load, r.shipped.group = label, "As shipped: only kaas syncs"
		synced, shipped = append(synced, r.synced), append(shipped, r.shipped)
	}
	return drawPlot(append(synced, shipped...), "kaas and Apache Kafka under sustained loads, with acks=all",
		"The cloud disk is simulated. Throughput counts until the bytes are on the disk."), nil
}
