package goals

import "testing"

func TestMedianDecidesTheVerdict(t *testing.T) {
	t.Parallel()
	two := Figure{Median: 2, Low: 1, High: 3, Values: []float64{1, 2, 3}}
	for _, c := range []struct {
		target target
		figure Figure
		want   string
	}{
		{target{bound: 2}, two, "≤ 2 met"},
		{target{bound: 1.9}, two, "≤ 1.9 missed"},
		{target{bound: 2, atLeast: true}, two, "≥ 2 met"},
		{target{bound: 2.1, atLeast: true}, two, "≥ 2.1 missed"},
		{target{bound: 1}, Figure{}, "≤ 1 not measured"},
	} {
		f := c.target.judge(c.figure)
		if got := f.Target + " " + f.Verdict; got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestStoredRowsGetTheTargetsInForce(t *testing.T) {
	t.Parallel()
	changed := largestShare(8)
	changed.Target, changed.Verdict = "≤ 10", Met
	if f := changed.Judged(); f.Target != "≤ 6" || f.Verdict != Missed {
		t.Errorf("under another bound: %+v", f)
	}
	for stored, want := range map[string]string{Met: "", Missed: "", Failed: Failed, NotMeasured: NotMeasured} {
		old := echo(0.4)
		old.Target, old.Verdict = "≥ 0.5", stored
		if f := old.Judged(); f.Target != "" || f.Verdict != want {
			t.Errorf("%s, without a target in force: %+v", stored, f)
		}
	}
}
