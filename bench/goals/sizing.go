package goals

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// cpuExampleBlock applies the rule for CPU to a measured cost.
func cpuExampleBlock(lines []Line) (string, error) {
	table := PageTable{Name: "cpu-example", Rows: []PageRow{cpuExampleRow}}
	rows, err := measuredRows(table, lines)
	if err != nil {
		return "", err
	}
	const megabytesPerSecond = 400
	cost := printed(rows[0].value.Median)
	return fmt.Sprintf("For example, with the row \"%[2]s\", %[1]d MB/s need %[1]d / 1,000 × %[3]s + 1 = %.1[4]f cores.\n",
		megabytesPerSecond, rows[0].Load, rounded(cost), megabytesPerSecond*cost/1000+1), nil
}

// capacityCores are the sizes of machine for which a capacity is derived.
var capacityCores = []float64{4, 16, 64}

// rateOfOneCore has, for the unit of a cost, the unit of the rate and that rate at a cost of 1.
var rateOfOneCore = map[string]struct {
	unit string
	rate float64
}{
	"µs/request": {"requests/s", 1_000_000},
	"s/GB":       {"MB/s", 1000},
}

// capacity is what the measured costs of one load allow.
type capacity struct {
	load        string
	cost, share Figure
}

// usableCores are those with which the busiest goroutine fills one core.
func (c capacity) usableCores() float64 { return 100 / printed(c.share.Median) }

// busyCores leave one core free.
func (c capacity) busyCores(cores float64) float64 { return min(cores-1, c.usableCores()) }

// rate has two significant digits, since it is only derived.
func (c capacity) rate(cores float64) string {
	one := rateOfOneCore[c.cost.Unit]
	rate := c.busyCores(cores) * one.rate / printed(c.cost.Median)
	step := math.Pow10(int(math.Floor(math.Log10(rate))) - 1)
	return strings.TrimSuffix(rounded(math.Round(rate/step)*step), ".0") + " " + one.unit
}

func capacities(lines []Line) (all []capacity, err error) {
	rows, err := measuredRows(stagesTable, lines)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		if r.Label != wholeCostLabel {
			continue
		}
		if _, known := rateOfOneCore[r.value.Unit]; !known {
			return nil, fmt.Errorf("%s: no rate can be derived from a cost in %q", r.Scenario, r.value.Unit)
		}
		share := slices.IndexFunc(rows, func(other measuredRow) bool {
			return other.Load == r.Load && other.Label == largestShareLabel
		})
		if err := checkPositive(r.value, rows[share].value); err != nil {
			return nil, err
		}
		all = append(all, capacity{r.Load, r.value, rows[share].value})
	}
	return all, nil
}

// capacityBlock derives what one broker carries on larger machines, with one cell as an example.
func capacityBlock(lines []Line) (string, error) {
	all, err := capacities(lines)
	if err != nil {
		return "", err
	}
	cells := [][]string{{"load", "can keep busy"}}
	for _, cores := range capacityCores {
		cells[0] = append(cells[0], fmt.Sprintf("derived for %.0f cores", cores))
	}
	for _, c := range all {
		row := []string{c.load, rounded(c.usableCores()) + " cores"}
		for _, cores := range capacityCores {
			row = append(row, c.rate(cores))
		}
		cells = append(cells, row)
	}
	c, cores := all[0], capacityCores[1]
	example := fmt.Sprintf("For example, the first load on %.0f cores: min(%.0[1]f − 1, 100 / %s) / %s %s is about %s.\n",
		cores, rounded(c.share.Median), rounded(c.cost.Median), c.cost.Unit, c.rate(cores))
	return markdown(cells, 1, len(cells[0])-1) + "\n" + example, nil
}
