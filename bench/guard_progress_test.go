package bench

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/testkit/testutil"
)

// wantInOrder checks that each text follows the one before it. Runs of white space count as one.
func wantInOrder(t *testing.T, output string, texts ...string) {
	t.Helper()
	rest := strings.Join(strings.Fields(output), " ")
	for _, text := range texts {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			t.Fatalf("%q is missing or too early in:\n%s", text, output)
		}
	}
}

func TestGuardEstimateFollowsTheMachine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := newGuardProgress(t.Context(), &out)
		p.plan("count", 10*time.Second, 1)
		p.plan("load", 10*time.Second, 2)
		p.announce()
		for _, name := range []string{"count", "load", "load", "load"} {
			testutil.Must(t, p.step(name, func() error {
				time.Sleep(30 * time.Second)
				return nil
			}))
		}
		wantInOrder(t, out.String(), "to be measured", "count load: 2 rounds",
			"1 of 3, after 0s, about 30s to go: count",
			"2 of 3, after 30s, about 40s to go: load, round 1",
			"3 of 3, after 1m0s, about 30s to go: load, round 2",
			"4 of 4, after 1m30s, about 30s to go: load, one more round")
	})
}

func TestGuardPrintsEachRowOnceItIsKnown(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	_, err := measureLoads(t.Context(), &out, 3, -time.Hour,
		loadOf("same", 1, 1), loadOf("unclear", 1, 2), loadOf("worse", 2, 2))
	testutil.Must(t, err)
	wantInOrder(t, out.String(), "same, round 3", "row of same", " 6 ok", "unclear, round 3",
		"11 of 11", "row of worse", " 10 WORSE", "row of unclear", " 6 within the spread")
	if rows := strings.Count(out.String(), "row of "); rows != 3 {
		t.Errorf("%d rows were printed, want 3:\n%s", rows, &out)
	}
}

func TestInterruptedGuardPassesNoUnfinishedRow(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	side := guardOptions{options: options{ctx: ctx}}
	runs := 0
	rows := []*timedRow{{Name: "row of cut", Limit: 1.1, Gated: true}}
	cut := pairedLoad("cut", rows, side, side, func(options) ([]float64, error) {
		runs++
		if runs == 2*runsPerRound {
			interrupt()
		}
		return []float64{1}, nil
	})
	result, err := measureLoads(ctx, io.Discard, 2, time.Hour, loadOf("first", 1, 1), cut, loadOf("last", 1, 1))
	wantGuardError(t, err, "the run is incomplete: step 5 of 6 (cut, round 2): interrupted")
	var out strings.Builder
	result.print(&out)
	wantInOrder(t, out.String(), "row of first", " 4 ok", "row of cut", " 2 undecided", "row of last", " 2 undecided")
}

// interruptingWriter interrupts a run when that prints the text.
type interruptingWriter struct {
	strings.Builder
	text      string
	interrupt func()
}

func (w *interruptingWriter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.interrupt()
	}
	return w.Builder.Write(line)
}

// The run is interrupted after the size, before it starts a broker.
func TestInterruptedGuardKeepsItsRowsAndWritesNoFile(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command  func(context.Context, guardOptions, io.Writer) error
		withFile bool
	}{
		"check":                 {checkAll, false},
		"baseline":              {saveBaseline, false},
		"check against a file":  {checkAll, true},
		"baseline without base": {saveBaseline, true},
	} {
		t.Run(name, func(t *testing.T) {
			o := sizeCheck(t, 1)
			o.Only = "size|share"
			o.Baseline = filepath.Join(o.DataParent, "guard.ndjson")
			testutil.Must(t, writeBaseline(o.Baseline, []guardRow{{Row: "binary", Value: 7}}))
			if c.withFile {
				o.Base = ""
			}
			before := filesIn(t, o.DataParent)
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			out := &interruptingWriter{text: " MB ", interrupt: interrupt}
			err := c.command(ctx, o, out)
			if !errors.Is(err, errGuardInterrupted) {
				t.Errorf("got %v, want an interruption", err)
			}
			wantInOrder(t, out.String(), "to go: size", "binary", " ok")
			if after := filesIn(t, o.DataParent); !slices.Equal(after, before) {
				t.Errorf("the files changed from %q to %q", before, after)
			}
		})
	}
}

// filesIn returns the name and the content of each file. It fails on a directory.
func filesIn(t *testing.T, dir string) (files []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	testutil.Must(t, err)
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		testutil.Must(t, err)
		files = append(files, entry.Name(), string(content))
	}
	return files
}
