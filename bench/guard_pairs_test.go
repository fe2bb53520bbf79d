package bench

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

// rowOf has pairs in which the value doubled, and pairs in which it stayed.
func rowOf(doubled, same int) *timedRow {
	r := &timedRow{Name: "ack p99", Unit: "ms", Limit: 1.1, Gated: true}
	for range doubled {
		r.Add(1, 2)
	}
	for range same {
		r.Add(1, 1)
	}
	return r
}

func TestVerdict(t *testing.T) {
	for _, c := range []struct {
		doubled, same int
		want          timedVerdict
	}{
		{0, 0, noPairs}, {0, 6, withinLimit}, {2, 4, withinLimit}, {4, 2, withinSpread},
		{8, 0, withinSpread}, {9, 0, aboveLimit}, {11, 1, withinSpread}, {13, 1, aboveLimit},
		{16, 4, withinSpread}, {17, 3, aboveLimit},
	} {
		if got := rowOf(c.doubled, c.same).Verdict(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyLessThroughputIsWorse(t *testing.T) {
	for now, want := range map[float64]timedVerdict{200: withinLimit, 95: withinLimit, 80: aboveLimit, 0: noPairs} {
		r := timedRow{HigherIsBetter: true, Limit: 1.1}
		for range 10 {
			r.Add(100, now)
		}
		if got := r.Verdict(); got != want {
			t.Errorf("%v against 100: got %v, want %v", now, got, want)
		}
	}
}

func TestTableFailsOnlyGatedRows(t *testing.T) {
	printed := rowOf(10, 0)
	printed.Gated = false
	rows := []*timedRow{rowOf(10, 0), printed, rowOf(4, 2), rowOf(0, 0)}
	for _, r := range rows {
		r.decided = true
	}
	var out strings.Builder
	failures := writeTimedTable(&out, rows)
	if len(failures) != 1 || !strings.HasPrefix(failures[0], "ack p99: 2 ms against 1; 10 of 10") {
		t.Errorf("failures: %q", failures)
	}
	for _, want := range []string{"WORSE  (not gated)", "within the spread", "not measured"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
}

// loadOf measures the two ratios in each round.
func loadOf(name string, first, second float64) timedLoad {
	r := rowOf(0, 0)
	r.Name = "row of " + name
	return timedLoad{Name: name, Rows: []*timedRow{r}, Round: func() error {
		r.Add(1, first)
		r.Add(1, second)
		return nil
	}}
}

// measureLoads runs the loads as one stage of the guard.
func measureLoads(ctx context.Context, out io.Writer, rounds int, left time.Duration, loads ...timedLoad) (
	result guardResult, err error,
) {
	c := guardComparison{result: &result, progress: newGuardProgress(ctx, out)}
	c.planPairs(loads, rounds, func() time.Time { return time.Now().Add(left) })
	err = c.run(nil)
	return result, err
}

func TestFurtherRoundsGoToUnclearLoads(t *testing.T) {
	for left, want := range map[time.Duration][]int{time.Hour: {6, 10, 24}, -1: {6, 10, 6}} {
		loads := []timedLoad{loadOf("same", 1, 1), loadOf("worse", 2, 2), loadOf("unclear", 1, 2)}
		if _, err := measureLoads(t.Context(), io.Discard, 3, left, loads...); err != nil {
			t.Fatal(err)
		}
		for i, load := range loads {
			if got := len(load.Rows[0].ratios); got != want[i] {
				t.Errorf("with %v left, load %d has %d pairs, want %d", left, i, got, want[i])
			}
		}
	}
}

func TestFailedRoundEndsTheMeasurement(t *testing.T) {
	failure := errors.New("the broker ended")
	loads := []timedLoad{{Round: func() error { return failure }}}
	if _, err := measureLoads(t.Context(), io.Discard, 1, 0, loads...); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
}
