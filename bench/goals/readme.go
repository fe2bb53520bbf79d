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

// readmeBlock is the README's conclusion, the medians of the cloud disk, and the jobs that Kafka wins.
func readmeBlock(lines []Line) (string, error) {
	rows, err := measuredRows(cloudDiskTable, lines)
	if err != nil {
		return "", err
	}
	steps, err := publishedJobs(lines)
	if err != nil {
		return "", err
	}
	lines = linesOf(cloudDiskTable.Rows, lines)
	if len(distinct(lines, Line.origin)) > 1 {
		return "", errors.New("the README's results are from several commits or machines; " +
			"run make bench ROWS=" + ReadmeCloud)
	}
	rows = slices.DeleteFunc(rows, func(r measuredRow) bool { return r.Claim == "" })
	columns := append(labelColumns(), valueColumns(cloudDiskTable, measuredRow.medianWithUnit)...)
	return conclusion(rows) +
		fmt.Sprintf("\nMedians with `acks=all`, on %d cores and a simulated cloud disk:\n\n", lines[0].Host.Cores) +
		markdownOf(columns, rows) + "\n" + jobsConclusion(steps), nil
}
