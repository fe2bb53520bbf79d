package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kaas/bench/generator"
	"kaas/internal/parallel"
)

// guardTime is how long after its start the guard begins further rounds for unclear rows.
const guardTime = 270 * time.Second

var guardSideNames = [2]string{"the base", "this build"}

// guardResult holds the rows of a build and of its base.
type guardResult struct {
	counts, baseCounts []guardRow
	timed              []*timedRow
}

// checkAgainstBase fails if a row is worse than that of the base.
func checkAgainstBase(ctx context.Context, o guardOptions, out io.Writer) error {
	accepted, err := readAccepted(o)
	if err != nil {
		return err
	}
	for _, r := range accepted {
		fmt.Fprintf(out, "accepted against %s: %s, %+.3g %s: %q\n", r.Commit, r.Row, r.Value, r.Unit, r.Reason)
	}
	result, err := measureAgainstBase(ctx, o, accepted, out)
	if err != nil {
		return err
	}
	if worse := result.print(out); len(worse) > 0 {
		return fmt.Errorf("these rows are worse than at %s:\n  %s\n"+
			"if that is meant, and no ceiling: make bench-baseline REASON='…', with the same BASE",
			o.BaseName, strings.Join(worse, "\n  "))
	}
	fmt.Fprintf(out, "no gated row is worse than at %s\n", o.BaseName)
	return nil
}

// print writes the tables and returns a sentence for each row that fails.
func (r guardResult) print(out io.Writer) (worse []string) {
	if len(r.counts) > 0 {
		worse = writeCountTable(out, judgeCounts(r.counts, r.baseCounts))
	}
	if len(r.timed) > 0 {
		worse = append(worse, writeTimedTable(out, r.timed)...)
	}
	return worse
}

func measureAgainstBase(ctx context.Context, o guardOptions, accepted acceptedRows, out io.Writer) (
	result guardResult, err error,
) {
	deadline := time.Now().Add(guardTime)
	chosen, err := o.chosenGates()
	if err != nil {
		return result, err
	}
	ctx, stop := generator.UntilSignal(ctx)
	defer stop()
	o.ctx = ctx
	o.Children = new(children)
	context.AfterFunc(ctx, o.Children.killAll)
	if o.DataParent, err = os.MkdirTemp(o.DataParent, "kaas-bench-guard-"); err != nil {
		return result, fmt.Errorf("--data: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.DataParent)) }()
	base := o
	base.Broker, base.Instrumented = o.Base, o.BaseInstrumented
	if err := errors.Join(base.copyBroker("base"), o.copyBroker("broker")); err != nil {
		return result, err
	}
	r, err := newRow(o.DataParent)
	if err != nil {
		return result, err
	}
	fmt.Fprintf(out, "base: %s\nnow: %s\n", o.BaseName, r.about())
	for _, g := range chosen {
		begin := time.Now()
		switch g.name {
		case timeGateName:
			err = result.measureTimed(base, o, accepted, deadline, out)
		case shareGateName:
			err = result.measureShare(base, o, accepted)
		default:
			err = result.measureCounts(base, o, accepted, g)
		}
		if ctx.Err() != nil {
			return result, errors.New("interrupted")
		}
		if err != nil {
			return result, fmt.Errorf("%s: %w", g.name, err)
		}
		fmt.Fprintf(out, "measured %s in %.1f s\n", g.name, time.Since(begin).Seconds())
	}
	return result, nil
}

// copyBroker replaces the binary that the flag named by a new copy. A process's resident memory
// depends on how its file came into the page cache, so both sides must get there in the same way.
func (o *guardOptions) copyBroker(flag string) error {
	program, err := os.ReadFile(o.Broker)
	if err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	o.Broker = filepath.Join(o.DataParent, flag)
	return os.WriteFile(o.Broker, program, 0o700)
}

func (r *guardResult) measureCounts(base, now guardOptions, accepted acceptedRows, g gate) error {
	sides := []guardOptions{base, now}
	atOnce := 1
	if g.name == instructionGateName {
		atOnce = len(sides) // valgrind is slow, and uses one core
	}
	var rows [2][]guardRow
	failures := parallel.Map(len(sides), atOnce, func(side int) (err error) {
		rows[side], err = g.measure(sides[side])
		return naming(guardSideNames[side], err)
	})
	for _, row := range rows[0] {
		row.Commit = now.BaseName
		r.baseCounts = append(r.baseCounts, row)
	}
	for _, row := range rows[1] {
		row.Absolute += accepted.increase(row.Row)
		r.counts = append(r.counts, row)
	}
	return errors.Join(failures...)
}

func (r *guardResult) measureTimed(base, now guardOptions, accepted acceptedRows, deadline time.Time, out io.Writer) (err error) {
	_, text, _ := strings.Cut(now.Only, "/")
	var disk cloudVolume
	defer func() { err = errors.Join(err, disk.close()) }()
	loads := cloudGuardLoads(text, &disk, base, now)
	deadline = deadline.Add(time.Duration(len(loads)) * cloudGuardTime)
	for _, l := range guardLoads {
		if strings.Contains(l.name, text) {
			loads = append(loads, l.against(base, now))
		}
	}
	loads = append(loads, linkGuardLoads(text, base, now, out)...)
	jobs := jobsGuardLoads(text, base, now)
	if len(loads)+len(jobs) == 0 {
		return fmt.Errorf("--only: no load has %q in its name; try paced, saturated, link, jobs or cloud", text)
	}
	for _, load := range slices.Concat(loads, jobs) {
		r.timed = append(r.timed, load.Rows...)
	}
	for _, row := range r.timed {
		row.Limit *= 1 + accepted.increase(row.Name)
	}
	if err := measurePairs(loads, now.Rounds, deadline); err != nil {
		return err
	}
	// One round finds the suspects among the many jobs, and only those get more.
	return measurePairs(jobs, 1, time.Now().Add(2*time.Minute))
}
