package goals

import (
	"fmt"
	"slices"
	"strings"
)

// The scenarios of mirroring.
const (
	MirrorCatchUp = "mirror-catch-up"
	MirrorCPU     = "mirror-cpu"
	MirrorLag     = "mirror-lag"
	MirrorMemory  = "mirror-memory"
)

// Their references.
const (
	ProduceSide      = "kaas-produce"
	MirrorMakerSide  = "mirrormaker"
	SourceSide       = "source"
	SmallBacklogSide = "small-backlog"
)

// Their figures, beside those of the headline.
const (
	LagP50           = "lag p50"
	LagP99           = "lag p99"
	MirrorPeakMemory = "peak resident memory"
)

// mirrorRows are the lines of the published table.
var mirrorRows = []struct{ scenario, name, side, label, against string }{
	{MirrorCatchUp, Throughput, ProduceSide, "catching up a backlog", "producing the same batches"},
	{MirrorCPU, CPUPerGB, MirrorMakerSide, "CPU for zstd batches", "MirrorMaker 2"},
	{MirrorLag, LagP99, SourceSide, "lag p99, 5,000 records/s, 100 partitions", "reading the source"},
	{MirrorMemory, MirrorPeakMemory, SmallBacklogSide, "peak memory, 10 × the backlog", "1 × the backlog"},
}

// mirrorBlock has each figure of mirroring with its reference. It refuses an incomplete set.
func mirrorBlock(lines []Line) (string, error) {
	lines = slices.DeleteFunc(slices.Clone(lines), func(l Line) bool {
		return !strings.HasPrefix(l.Scenario, "mirror-")
	})
	if len(lines) == 0 {
		return "No run is published.\n", nil
	}
	cells := [][]string{{"figure", "against", "mirror", "reference", "ratio"}}
	for _, row := range mirrorRows {
		ours := findFigure(lines, row.scenario, "kaas", row.name)
		if len(ours.Values) == 0 {
			return "", fmt.Errorf("the newest run of %s failed or is missing; run make bench ROWS=mirror",
				row.scenario)
		}
		reference := findFigure(lines, row.scenario, row.side, row.name)
		ratio := findFigure(lines, row.scenario, "kaas", RatioTo(row.name, row.side))
		cells = append(cells, []string{
			row.label + ", " + ours.Unit, row.against,
			rangeCell(ours), rangeCell(reference), rangeCell(ratio),
		})
	}
	notes := ""
	for _, l := range lines {
		if l.Name == WarmUp && l.Side == MirrorMakerSide && l.Note != "" {
			notes = "MirrorMaker's JIT compiler had not settled, so that ratio may flatter kaas.\n"
		}
	}
	origin := "Commit " + commitsOf(lines) + ", " + strings.TrimSpace(hostsOf(lines))
	return markdown(cells, 2, 4) + "\n" + origin + ".\n" + fewRunsNote(lines) + notes, nil
}
