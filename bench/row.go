package bench

import (
	"fmt"
	"slices"

	"kaas/bench/goals"
)

// row is a run of the tool: each of its figures is a line of a results file.
type row struct {
	goals.Header
	Figures []figure
}

// figure is one measured quantity.
type figure = goals.Figure

// failed is the verdict of a scenario that has not come to its end.
const failed = goals.Failed

func newFigure(scenario, side, name, unit, note string, values []float64) figure {
	f := figure{Scenario: scenario, Side: side, Name: name, Unit: unit, Median: median(values), Values: values, Note: note}
	if len(values) > 0 {
		f.Low, f.High = slices.Min(values), slices.Max(values)
	}
	return f
}

// judged gives the figures that have a target in bench/goals their verdicts.
func judged(figures []figure) []figure {
	for i, f := range figures {
		figures[i] = f.Judged()
	}
	return figures
}

// notMeasured is the row of a figure for which the machine lacks something, such as Apache Kafka.
func notMeasured(scenario, side, name, unit, why string) figure {
	f := newFigure(scenario, side, name, unit, why, nil)
	f.Verdict = goals.NotMeasured
	return f
}

// failure is the row of a scenario that has not come to its end.
func failure(scenario string, err error) figure {
	return figure{Scenario: scenario, Side: "kaas", Name: "not measured", Verdict: failed, Note: err.Error()}
}

// ratios divides two sides' values, turn by turn: both saw the same machine.
func ratios(ours, theirs []float64) (values []float64) {
	for i := range min(len(ours), len(theirs)) {
		if theirs[i] != 0 {
			values = append(values, ours[i]/theirs[i])
		}
	}
	return values
}

func newRow(dataDir string) (row, error) {
	h, err := newHeader(dataDir)
	return row{Header: h}, err
}

// about says of what and where the figures are.
func (r row) about() string {
	dirty := ""
	if r.Dirty {
		dirty = " (with uncommitted changes)"
	}
	return fmt.Sprintf("commit %s%s, %s, %d cores, Linux %s, %s, load %.1f", r.Commit, dirty, r.Host.CPU, r.Host.Cores, r.Host.Kernel, r.Host.FileSystem, r.Host.Load1)
}

const mib = 1 << 20
