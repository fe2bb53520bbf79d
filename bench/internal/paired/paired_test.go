package paired

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// rowOf has pairs in which the value doubled, and pairs in which it stayed.
func rowOf(doubled, same int) *Row {
	r := &Row{Name: "ack p99", Unit: "ms", Limit: 1.1, Gated: true}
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
		want          Verdict
	}{
		{0, 0, NotMeasured}, {0, 6, Passed}, {2, 4, Passed}, {4, 2, Unclear},
		{8, 0, Unclear}, {9, 0, Worse}, {11, 1, Unclear}, {13, 1, Worse},
		{16, 4, Unclear}, {17, 3, Worse},
	} {
		if got := rowOf(c.doubled, c.same).Verdict(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyLessThroughputIsWorse(t *testing.T) {
	for now, want := range map[float64]Verdict{200: Passed, 95: Passed, 80: Worse, 0: NotMeasured} {
		r := Row{HigherIsBetter: true, Limit: 1.1}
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
	var out strings.Builder
	failures := Table(&out, []*Row{rowOf(10, 0), printed, rowOf(4, 2), rowOf(0, 0)})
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
func loadOf(first, second float64) Load {
	r := rowOf(0, 0)
	return Load{Rows: []*Row{r}, Round: func() error {
		r.Add(1, first)
		r.Add(1, second)
		return nil
	}}
}

func TestFurtherRoundsGoToUnclearLoads(t *testing.T) {
	for left, want := range map[time.Duration][]int{time.Hour: {6, 10, 24}, -1: {6, 10, 6}} {
		loads := []Load{loadOf(1, 1), loadOf(2, 2), loadOf(1, 2)}
		if err := Measure(loads, 3, time.Now().Add(left)); err != nil {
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
	loads := []Load{{Round: func() error { return failure }}}
	if err := Measure(loads, 1, time.Now()); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
}
