package bench

import (
	"fmt"
	"io"
	"math"
	"slices"
)

// This file decides from pairs of neighbouring runs whether a build is worse than its base.
//
// A shared machine changes its speed within minutes, and single runs meet stalls of any length.
// So only the ratio within each pair counts, and the ratios are judged by a sign test, which
// assumes nothing about their distribution: a row is worse if more of its pairs exceed the limit
// than chance explains.

// falseAlarm is the highest probability that one test fails a row whose median is at its limit.
const falseAlarm = 0.002

// timedRow is one quantity of one load.
type timedRow struct {
	Name           string
	Unit           string
	HigherIsBetter bool
	// Limit is the highest ratio that passes, such as 1.1.
	Limit float64
	// Gated says whether the row can fail the check. Other rows are only printed.
	Gated bool

	base, now, ratios []float64
	decided           bool // the row has all its pairs
}

// timedVerdict is what the pairs of a row show.
type timedVerdict int

const (
	noPairs      timedVerdict = iota // there is no pair
	withinLimit                      // the median is within the limit
	withinSpread                     // the median is above the limit, but within the spread
	aboveLimit                       // more pairs are above the limit than chance explains
)

// Add records a pair. A value that is not positive is unknown, and its pair is left out.
func (r *timedRow) Add(base, now float64) {
	if base <= 0 || now <= 0 {
		return
	}
	ratio := now / base
	if r.HigherIsBetter {
		ratio = base / now
	}
	r.base = append(r.base, base)
	r.now = append(r.now, now)
	r.ratios = append(r.ratios, ratio)
}

// Ratio is the median ratio of the pairs. Above 1 is worse, whatever the quantity.
func (r *timedRow) Ratio() float64 { return median(r.ratios) }

func (r *timedRow) pairsAboveLimit() int {
	count := 0
	for _, ratio := range r.ratios {
		if ratio > r.Limit {
			count++
		}
	}
	return count
}

// Chance is the probability of at least this many pairs above the limit, if each were a coin toss.
func (r *timedRow) Chance() float64 {
	pairs := len(r.ratios)
	term := math.Pow(0.5, float64(pairs))
	sum := 0.0
	for within := range pairs - r.pairsAboveLimit() + 1 {
		sum += term
		term *= float64(pairs-within) / float64(within+1)
	}
	return sum
}

// Verdict judges the pairs so far. It takes nine or more to find a row worse.
func (r *timedRow) Verdict() timedVerdict {
	switch {
	case len(r.ratios) == 0:
		return noPairs
	case r.Chance() <= falseAlarm:
		return aboveLimit
	case r.Ratio() > r.Limit:
		return withinSpread
	default:
		return withinLimit
	}
}

// Fails reports whether the row fails the check.
func (r *timedRow) Fails() bool { return r.Gated && r.Verdict() == aboveLimit }

// writeTimedTable prints the rows, and returns a sentence for each one that fails.
func writeTimedTable(out io.Writer, rows []*timedRow) (failures []string) {
	fmt.Fprintf(out, "%-62s %9s %9s %-6s %6s %13s %6s %5s\n",
		"row (a ratio above 1 is worse)", "now", "base", "unit", "ratio", "range", "limit", "pairs")
	marks := map[timedVerdict]string{withinLimit: "  ok", withinSpread: "  within the spread", aboveLimit: "  WORSE"}
	for _, r := range rows {
		if r.Verdict() == noPairs {
			fmt.Fprintf(out, "%-62s not measured\n", r.Name)
			continue
		}
		mark := marks[r.Verdict()]
		if !r.decided {
			mark = "  undecided"
		}
		if !r.Gated {
			mark += "  (not gated)"
		}
		now, base := median(r.now), median(r.base)
		spread := fmt.Sprintf("%.2f-%.2f", slices.Min(r.ratios), slices.Max(r.ratios))
		fmt.Fprintf(out, "%-62s %9.4g %9.4g %-6s %6.2f %13s %6.2f %5d%s\n",
			r.Name, now, base, r.Unit, r.Ratio(), spread, r.Limit, len(r.ratios), mark)
		if r.Fails() {
			failures = append(failures, fmt.Sprintf(
				"%s: %.4g %s against %.4g; %d of %d pairs are worse by more than a factor of %.2f",
				r.Name, now, r.Unit, base, r.pairsAboveLimit(), len(r.ratios), r.Limit))
		}
	}
	return failures
}

// median returns the middle of the values, or 0 if there are none.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}
