package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"time"

	"kaas/bench/generator"
	"kaas/bench/goals"
)

// The regression guard has two kinds of rows. Counts hardly depend on other work on the machine,
// so each is measured once and has a fixed tolerance. Timed rows come from pairs of runs; see
// guard_loads.go. guard_base.go compares both kinds with another build. This file measures the
// counts, and compares them with a file that was written on the same machine.

// guardOptions are what a run of the guard can be told.
type guardOptions struct {
	options
	Instrumented string // the broker linked with its symbols
	Baseline     string
	Only         string // a regular expression over the names of gates, or time/ and a part of a load's name
	Reason       string // of a new baseline
	Rounds       int    // of A B B A, for the ratio of times

	Base             string // the binary to compare with; empty: the file Baseline is used
	BaseInstrumented string
	BaseName         string // its commit
	Accepted         string // the file of regressions that are meant
	SteadyOnly       bool   // the other timed rows are only printed
}

// gate measures some rows.
type gate struct {
	name    string
	usual   time.Duration // of one call of measure
	measure func(guardOptions) ([]guardRow, error)
}

const (
	instructionGateName = "instructions"
	timeGateName        = "time"
)

var gates = []gate{
	{"size", 0, sizeGate},
	{"memory", 2 * time.Second, memoryGate},
	{"allocations", 3 * time.Second, allocationGate},
	{"syscalls", 6 * time.Second, syscallGate},
	{instructionGateName, 20 * time.Second, instructionGate},
	{timeGateName, 10 * time.Second, timeGate},
	{shareGateName, shareRunTime, shareGate},
}

// chosenGates checks the options and returns the gates that --only names.
func (o guardOptions) chosenGates() (chosen []gate, err error) {
	if o.Rounds < 1 {
		return nil, fmt.Errorf("--rounds is %d; it must be at least 1", o.Rounds)
	}
	pattern, loads, _ := strings.Cut(o.Only, "/")
	if loads != "" && (pattern != timeGateName || o.Base == "") {
		return nil, fmt.Errorf("--only %q: only time has loads to select, and only with --base", o.Only)
	}
	only, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("--only: %w", err)
	}
	var names []string
	for _, g := range gates {
		names = append(names, g.name)
		if only.MatchString(g.name) {
			chosen = append(chosen, g)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("--only %q matches none of %s", o.Only, strings.Join(names, ", "))
	}
	return chosen, nil
}

// untilSignal calls measure with a temporary directory of its own. SIGINT and SIGTERM end the
// options' context and kill their children.
func (o guardOptions) untilSignal(ctx context.Context, measure func(guardOptions) error) (err error) {
	ctx, stop := generator.UntilSignal(ctx)
	defer stop()
	// make passes on a SIGTERM that its whole process group got. The copy must not end the cleanup.
	repeated := make(chan os.Signal, 1)
	signal.Notify(repeated, syscall.SIGTERM)
	defer signal.Stop(repeated)
	o.ctx = ctx
	o.Children = new(children)
	context.AfterFunc(ctx, o.Children.killAll)
	if o.DataParent, err = os.MkdirTemp(o.DataParent, "kaas-bench-guard-"); err != nil {
		return fmt.Errorf("--data: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.DataParent)) }()
	return measure(o)
}

// measureGates prints the rows of each gate against the baseline. With an error, it returns those
// of the finished gates.
func measureGates(ctx context.Context, o guardOptions, baseline []guardRow, out io.Writer) (
	rows []guardRow, err error,
) {
	chosen, err := o.chosenGates()
	if err != nil {
		return nil, err
	}
	err = o.untilSignal(ctx, func(o guardOptions) error {
		progress := newGuardProgress(o.ctx, out)
		for _, g := range chosen {
			progress.plan(g.name, g.usual, 1)
		}
		progress.announce()
		for _, g := range chosen {
			var measured []guardRow
			err := progress.step(g.name, func() (err error) {
				measured, err = g.measure(o)
				return err
			})
			if err != nil {
				return err
			}
			writeCountTable(out, judgeCounts(measured, baseline))
			rows = append(rows, measured...)
		}
		return nil
	})
	return rows, err
}

// checkAll measures, compares and fails when a row is worse.
func checkAll(ctx context.Context, o guardOptions, out io.Writer) error {
	if o.Base != "" {
		return checkAgainstBase(ctx, o, out)
	}
	base, err := goals.ReadLines[guardRow](o.Baseline)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; run make bench-check, name a binary with --base, "+
			"or write that file with kaas bench baseline", err)
	}
	if err != nil {
		return err
	}
	r, err := newRow(o.DataParent)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "now: "+r.about())
	rows, err := measureGates(ctx, o, base, out)
	worse := guardResult{counts: rows, baseCounts: base}.print(out)
	if err != nil {
		return err
	}
	if len(worse) > 0 {
		return fmt.Errorf("%d rows are worse at %s than their baseline:\n  %s\nif that is meant: kaas bench baseline --reason '…'", len(worse), r.Commit, strings.Join(worse, "\n  "))
	}
	fmt.Fprintln(out, "no row is worse than its baseline")
	return nil
}

// saveBaseline measures and writes the baseline.
func saveBaseline(ctx context.Context, o guardOptions, out io.Writer) error {
	if strings.TrimSpace(o.Reason) == "" {
		return errors.New("a new baseline needs a reason: say with --reason why the results changed")
	}
	if o.Base != "" {
		return acceptRegressions(ctx, o, out)
	}
	r, err := newRow(o.DataParent)
	if err != nil {
		return err
	}
	old, err := goals.ReadLines[guardRow](o.Baseline)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	rows, err := measureGates(ctx, o, old, out)
	if err != nil {
		return fmt.Errorf("%w\nnothing was written to %s", err, o.Baseline)
	}
	for i := range rows {
		rows[i].Commit, rows[i].Time, rows[i].Go, rows[i].Reason = r.Commit, r.Time, r.Host.Go, o.Reason
		if r.Dirty {
			rows[i].Commit += "+"
		}
		if rows[i].Typical != 0 {
			rows[i].Value = rows[i].Typical
		}
	}
	guardResult{counts: rows, baseCounts: old}.print(out)
	if err := writeBaseline(o.Baseline, rows); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d rows were written to %s\n", len(rows), o.Baseline)
	return nil
}
