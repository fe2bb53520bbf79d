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
		if l.revision() != lines[0].revision() || l.Host.CPU != lines[0].Host.CPU {
			return nil, errors.New("the README's results are from several commits or machines; run make bench ROWS=readme")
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
	runs := len(rows[0].synced.kaas.Values)
	for _, r := range rows {
		runs = min(runs, len(r.synced.kaas.Values))
		cells = append(cells, []string{
			r.disk, r.synced.load, r.synced.label(), medianCell(r.synced.kaas), medianCell(r.synced.kafka),
			medianCell(r.shipped.kafka), r.synced.better(), r.shipped.better(),
		})
	}
	first := func(scenario string) Line {
		return lines[slices.IndexFunc(lines, func(l Line) bool { return l.Scenario == scenario })]
	}
	host, basis := first(ReadmeOwn).Host, "from one run"
	if runs > 1 {
		basis = fmt.Sprintf("the median of %d runs", runs)
	}
	text := "With `flush.messages=1`, Kafka syncs too and gives the same guarantee.\n\n" +
		"![kaas against Kafka, with the same guarantee and as shipped](docs/images/" + readmePlotName + ")\n\n" +
		markdown(cells, 3, 5) + fmt.Sprintf(`
**The cloud disk is simulated** (%s). The local one is the machine's own, with %s.
One broker, the load and the simulation share %d cores (%s). Records have 1 KB.
Each figure is %s of %.0f s or more, at commit %s. Throughput counts until the bytes are on the disk.
That understates Kafka as shipped, for which the kernel begins to write late in the run.
`, first(ReadmeCloud).Settings[DiskSetting], host.FileSystem, host.Cores, host.CPU, basis, SustainedTime.Seconds(), lines[0].revision())
	if strings.Contains(text, Overloaded) {
		text += "An overloaded broker acknowledged less than 90 % of the offered rate, or let records time out.\n"
	}
	if slices.ContainsFunc(lines, func(l Line) bool { return strings.HasSuffix(l.Name, Compiling) }) {
		text += "Kafka's JIT compiler had not settled in some runs, which may flatter kaas.\n"
	}
	return text + "\nAs root, with Java 17 and Maven, `make bench ROWS=readme` repeats this in about 20 minutes.\n", nil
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
