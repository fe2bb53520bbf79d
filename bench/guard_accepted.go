package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"kaas/bench/goals"
)

// acceptedRows are regressions that are meant. The value of each is its increase over the base:
// a difference for a count, and a share for a timed row. They only raise limits, so a committed
// one cannot fail the guard on another machine.
type acceptedRows []guardRow

// readAccepted returns the regressions that were accepted against this base.
func readAccepted(o guardOptions) (acceptedRows, error) {
	rows, err := goals.ReadLines[guardRow](o.Accepted)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w; correct or remove that file of accepted regressions", err)
	}
	return slices.DeleteFunc(rows, func(r guardRow) bool { return r.Commit != o.BaseName }), nil
}

func (a acceptedRows) increase(name string) float64 {
	for _, r := range a {
		if r.Row == name {
			return max(r.Value, 0)
		}
	}
	return 0
}

// regressions returns the rows that are above their limits. That includes unclear ones, which
// another run may find worse.
func (r guardResult) regressions() (rows acceptedRows, err error) {
	for i, verdict := range judgeCounts(r.counts, r.baseCounts) {
		now := r.counts[i]
		if now.Most > 0 && now.Value > now.Most {
			return nil, fmt.Errorf("a ceiling cannot be raised this way: %s", verdict.Why())
		}
		if verdict.Worse() {
			rows = append(rows, guardRow{Row: now.Row, Unit: now.Unit, Value: now.Value - r.baseCounts[i].Value})
		}
	}
	for _, row := range r.timed {
		if verdict := row.Verdict(); verdict == aboveLimit || verdict == withinSpread {
			rows = append(rows, guardRow{Row: row.Name, Unit: "of the base", Value: row.Ratio() - 1})
		}
	}
	return rows, nil
}

// acceptRegressions measures, and records the rows that are worse than those of the base.
func acceptRegressions(ctx context.Context, o guardOptions, out io.Writer) error {
	accepted, err := readAccepted(o)
	if err != nil {
		return err
	}
	result, err := measureAgainstBase(ctx, o, accepted, out)
	worse := result.print(out)
	if err != nil {
		return fmt.Errorf("%w\nnothing was written to %s", err, o.Accepted)
	}
	if len(worse) == 0 {
		fmt.Fprintf(out, "no row is worse than at %s, so there is nothing to accept\n", o.BaseName)
		return nil
	}
	rows, err := result.regressions()
	if err != nil {
		return err
	}
	for i := range rows {
		rows[i].Commit, rows[i].Reason = o.BaseName, o.Reason
	}
	if err := writeBaseline(o.Accepted, rows); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d rows were written to %s: commit it with the change\n", len(rows), o.Accepted)
	return nil
}
