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

// sustainedRows are the results from which the README concludes. Both disks have the same rows.
type sustainedRows struct{ cloud, local []measuredRow }

func sustainedRowsOf(lines []Line) (s sustainedRows, err error) {
	if s.cloud, err = measuredRows(cloudDiskTable, lines); err != nil {
		return s, err
	}
	if s.local, err = measuredRows(localDiskTable, lines); err != nil {
		return s, err
	}
	lines = linesOf(slices.Concat(cloudDiskTable.Rows, localDiskTable.Rows), lines)
	if len(distinct(lines, func(l Line) string { return l.Host.CPU })) > 1 {
		return s, errors.New("the README's results are from several machines; run make bench ROWS=readme")
	}
	return s, nil
}

// readmeBlock is the README's conclusion, its plot, and the medians of the cloud disk.
func readmeBlock(lines []Line) (string, error) {
	s, err := sustainedRowsOf(lines)
	if err != nil {
		return "", err
	}
	claimed := slices.DeleteFunc(slices.Clone(s.cloud), func(r measuredRow) bool { return r.Claim == "" })
	columns := append(labelColumns(), valueColumns(cloudDiskTable, measuredRow.medianWithUnit)...)
	cores := linesOf(cloudDiskTable.Rows, lines)[0].Host.Cores
	return s.conclusion() +
		"\n![kaas against Kafka, with the same guarantee and as shipped](docs/images/" + readmePlotName + ")\n\n" +
		fmt.Sprintf("Medians with `acks=all`, on %d cores and a simulated cloud disk:\n\n", cores) +
		markdownOf(columns, claimed), nil
}

func readmePlot(lines []Line) (string, error) {
	s, err := sustainedRowsOf(lines)
	if err != nil {
		return "", err
	}
	var bars []bar
	add := func(group string, rival Rival, disk string, rows []measuredRow) {
		for _, r := range rows {
			if r.Short != "" {
				bars = append(bars, bar{r.against(rival), group, disk + ", " + r.Short})
			}
		}
	}
	const synced, shipped = "Same guarantee: both sync", "As shipped: only kaas syncs"
	add(synced, syncedKafka, "cloud", s.cloud)
	add(synced, syncedKafka, "local", s.local)
	add(shipped, shippedKafka, "cloud", s.cloud)
	add(shipped, shippedKafka, "local", s.local)
	return drawPlot(bars, "kaas and Apache Kafka under sustained loads, with acks=all",
		"The cloud disk is simulated. Throughput counts until the bytes are on the disk."), nil
}
