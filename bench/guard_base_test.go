package bench

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// sizeCheck compares the sizes of two files.
func sizeCheck(t *testing.T, nowBytes int64) guardOptions {
	dir := t.TempDir()
	o := guardOptions{Only: "size", Rounds: 1, BaseName: "c0ffee", Reason: "a test",
		Base: filepath.Join(dir, "old"), Accepted: filepath.Join(dir, "accepted.ndjson"),
		options: options{Broker: filepath.Join(dir, "new"), DataParent: dir}}
	testutil.Must(t, os.WriteFile(o.Base, []byte("small"), 0o600))
	testutil.Must(t, os.WriteFile(o.Broker, nil, 0o600))
	testutil.Must(t, os.Truncate(o.Broker, nowBytes))
	return o
}

func wantGuardError(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want an error with %q", err, words)
	}
}

func TestBinaryHasOnlyACeiling(t *testing.T) {
	t.Parallel()
	testutil.Must(t, checkAll(t.Context(), sizeCheck(t, 60_000_000), io.Discard))
	tooLarge := sizeCheck(t, 60_100_000)
	wantGuardError(t, checkAll(t.Context(), tooLarge, io.Discard), "binary: 60.1 MB")
	wantGuardError(t, saveBaseline(t.Context(), tooLarge, io.Discard), "ceiling")
}

func TestGuardRefusesBadOptions(t *testing.T) {
	t.Parallel()
	for words, change := range map[string]func(*guardOptions){
		"matches none of size": func(o *guardOptions) { o.Only = "latency" },
		"only time has loads":  func(o *guardOptions) { o.Only = "size/cloud" },
		"no load has":          func(o *guardOptions) { o.Only = "time/clouds" },
		"--rounds":             func(o *guardOptions) { o.Rounds = 0 },
		"--base: ":             func(o *guardOptions) { o.Base += "-missing" },
		"--data: ":             func(o *guardOptions) { o.DataParent += "-missing" },
		"run make bench-check": func(o *guardOptions) { o.Base = "" },
	} {
		o := sizeCheck(t, 1)
		change(&o)
		wantGuardError(t, checkAll(t.Context(), o, io.Discard), words)
	}
}

func TestAcceptedRegressionHoldsAgainstItsBaseOnly(t *testing.T) {
	t.Parallel()
	o := sizeCheck(t, 1)
	measure := func(base, now float64) (result guardResult) {
		accepted, err := readAccepted(o)
		testutil.Must(t, err)
		values := map[string]float64{"": base, o.Broker: now}
		calls := gate{measure: func(side guardOptions) ([]guardRow, error) {
			return []guardRow{{Row: "calls", Value: values[side.Broker], Absolute: 0.1}}, nil
		}}
		c := guardComparison{now: o, accepted: accepted, result: &result,
			progress: newGuardProgress(t.Context(), io.Discard)}
		testutil.Must(t, c.run([]gate{calls}))
		return result
	}
	rows, err := measure(2, 3).regressions()
	if err != nil || len(rows) != 1 {
		t.Fatalf("one call more gave %v, %v", rows, err)
	}
	rows[0].Commit = o.BaseName
	testutil.Must(t, writeBaseline(o.Accepted, rows))
	for _, c := range []struct {
		commit    string
		base, now float64
		failures  int
	}{{"c0ffee", 2, 3, 0}, {"c0ffee", 7, 8, 0}, {"c0ffee", 2, 4, 1}, {"decade", 2, 3, 1}} {
		o.BaseName = c.commit
		if worse := measure(c.base, c.now).print(io.Discard); len(worse) != c.failures {
			t.Errorf("%+v: %q", c, worse)
		}
	}
}

func TestCloudLoadsOfTheGuardRunOnlyByName(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]int{"": 0, "paced": 0, "cloud": 2, "cloud-wide": 1} {
		if got := len(cloudGuardLoads(prefix, nil, guardOptions{}, guardOptions{})); got != want {
			t.Errorf("%q selects %d loads, want %d", prefix, got, want)
		}
	}
}
