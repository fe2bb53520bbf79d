package bench

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/generator"
	"kaas/bench/goals"
)

func TestStallIsSharedOnlyWithALongProbeOfItsTime(t *testing.T) {
	t.Parallel()
	result, began := &generator.Result{}, time.Unix(100, 0)
	for i, ms := range []float64{5, 200, 5, 200, 200} {
		result.Points = append(result.Points, generator.Point{Second: float64(i + 1), Produce: generator.Latency{MaxMs: ms}})
	}
	at := func(start, took time.Duration) probe { return probe{began.Add(start * 1e6), took * 1e6} }
	got := findStalls(result, began, []probe{at(850, 125), at(2100, 500), at(4500, 1)})
	if want := []stall{{2, 200, 125}, {4, 200, 0}, {5, 200, 1}}; !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	if r := stallReadings(got); r[0].value != 3 || r[1].value != 1 {
		t.Errorf("%+v", r)
	}
}

func TestRunsAlternateAndAllAreKept(t *testing.T) {
	t.Parallel()
	next := 0.0
	run := func(options) ([]reading, error) {
		next++
		return []reading{{goals.AckP99, "ms", next, ""}}, nil
	}
	o := options{ctx: t.Context(), scenario: "cloud-steady, xfs", DataParent: "/proc", Volume: volumeOptions{Runs: 2}}
	figures, err := runInTurn(o, io.Discard, []string{goals.AckP99}, entrant{goals.LoopSide, run}, entrant{"kaas", run})
	ratio := targets(judged(figures))
	if err != nil || len(ratio) != 1 || !slices.Equal(ratio[0].Values, []float64{2, 0.75}) || ratio[0].Verdict != goals.Met {
		t.Errorf("%+v, %v", figures, err)
	}
}

func TestOverloadIsAResultAndARejectionIsNot(t *testing.T) {
	t.Parallel()
	other := errors.New("other")
	for _, c := range []struct {
		summary   generator.Summary
		shortfall error
		note      string
		err       error
	}{
		{generator.Summary{Acked: 1, ProducedPS: 99}, nil, "", nil},
		{generator.Summary{Acked: 1, ProducedPS: 80}, nil, goals.Overloaded, nil},
		{generator.Summary{Acked: 1, Unsent: 1}, other, goals.Overloaded, nil},
		{generator.Summary{Acked: 1, Failed: 1}, kgo.ErrRecordTimeout, goals.Overloaded, nil},
		{generator.Summary{Acked: 1, Failed: 1}, other, "", other},
		{generator.Summary{Unanswered: 1}, other, "", other},
	} {
		c.summary.Plan.Rate = 100
		if note, err := overloadNote(c.summary, c.shortfall); note != c.note || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %q, %v", c, note, err)
		}
	}
}

func TestDriftLeavesOutTheFirstTenth(t *testing.T) {
	t.Parallel()
	rows := soakSeries{values: []float64{1, 4, 4, 4, 4, 4, 4, 4, 5, 6}}.drift(soakScenario)
	if rows[1].Median != 1.5 {
		t.Errorf("%+v", rows)
	}
}

func TestVolumeFlags(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{
		"--disk-fs=xfs":   "cloud-steady, xfs, 125 MB/s",
		"--disk-fs=zfs":   "allowed is ext4 or xfs",
		"--load-time=0s":  "--load-time 0s",
		"--load-runs=0":   "--load-runs 0",
		"--soak-time=1s":  "--soak-time 1s",
		"--base=/nowhere": "make bench-base",
	} {
		var v volumeOptions
		command, chosen := &cobra.Command{}, sustainedScenarios()
		v.addFlags(command)
		if err := command.ParseFlags([]string{"--base=.", flag}); err != nil {
			t.Fatal(err)
		}
		err := v.apply(chosen, map[string]string{})
		got := chosen[0].name
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", flag, got, want)
		}
	}
}

func TestLoadSidesRunTwoBinariesInTurn(t *testing.T) {
	t.Parallel()
	var binaries []string
	run := func(o options) ([]reading, error) {
		binaries = append(binaries, o.Broker)
		return nil, nil
	}
	measure := comparing(nil, entrant{"kaas", run}, entrant{goals.LoopSide, run})
	o := options{ctx: t.Context(), Broker: "new", DataParent: "/proc"}
	o.Volume = volumeOptions{Runs: 2, Base: "old", Sides: []string{"base", "kaas"}}
	_, err := measure(o, io.Discard)
	if err != nil || !slices.Equal(binaries, []string{"old", "new", "new", "old"}) {
		t.Errorf("ran %v: %v", binaries, err)
	}
	for _, o.Volume.Sides = range [][]string{{"kafka"}, {"kaas", "kaas"}} {
		_, err := measure(o, io.Discard)
		wantGuardError(t, err, "bare-loop, base, kaas")
	}
}

func TestPartsOfTheReadmeKeepTheirScenario(t *testing.T) {
	t.Parallel()
	var v volumeOptions
	v.addFlags(&cobra.Command{})
	chosen, err := selected("readme-cloud/steady,readme-cloud/wide")
	err = errors.Join(err, v.apply(chosen, map[string]string{}))
	if err != nil || len(chosen) != 2 || chosen[0].name != goals.ReadmeCloud {
		t.Errorf("%+v: %v", chosen, err)
	}
	for _, rows := range []string{"readme-cloud/narrow", "cloud-wide/wide"} {
		_, err := selected(rows)
		wantGuardError(t, err, "steady, batches, wide")
	}
}
