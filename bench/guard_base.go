package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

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
	worse := result.print(out)
	if err != nil {
		return err
	}
	if len(worse) > 0 {
		return fmt.Errorf("these rows are worse than at %s:\n  %s\n"+
			"if that is meant, and no ceiling: make bench-baseline REASON='…', with the same BASE",
			o.BaseName, strings.Join(worse, "\n  "))
	}
	fmt.Fprintf(out, "no gated row is worse than at %s\n", o.BaseName)
	return nil
}

// print writes the tables and returns a sentence for each row that fails.
func (r guardResult) print(out io.Writer) (worse []string) {
	if len(r.counts)+len(r.timed) > 0 {
		fmt.Fprintln(out, "=== all rows")
	}
	if len(r.counts) > 0 {
		worse = writeCountTable(out, judgeCounts(r.counts, r.baseCounts))
	}
	if len(r.timed) > 0 {
		worse = append(worse, writeTimedTable(out, r.timed)...)
	}
	return worse
}

// measureAgainstBase prints each row when it is known. With an error, it returns the rows so far.
func measureAgainstBase(ctx context.Context, o guardOptions, accepted acceptedRows, out io.Writer) (
	result guardResult, err error,
) {
	chosen, err := o.chosenGates()
	if err != nil {
		return result, err
	}
	err = o.untilSignal(ctx, func(now guardOptions) (err error) {
		c := guardComparison{result: &result, base: now, now: now, accepted: accepted,
			progress: newGuardProgress(now.ctx, out)}
		defer func() { err = errors.Join(err, c.disk.close()) }()
		c.base.Broker, c.base.Instrumented = o.Base, o.BaseInstrumented
		if err := errors.Join(c.base.copyBroker("base"), c.now.copyBroker("broker")); err != nil {
			return err
		}
		r, err := newRow(now.DataParent)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "base: %s\nnow: %s\n", o.BaseName, r.about())
		return c.run(chosen)
	})
	return result, err
}

// guardComparison is one run against a base. All its stages are planned before the first one
// starts, so that the number of steps is known.
type guardComparison struct {
	base, now guardOptions
	accepted  acceptedRows
	progress  *guardProgress
	disk      cloudVolume
	stages    []func() error
	result    *guardResult
}

func (c *guardComparison) run(chosen []gate) error {
	for _, g := range chosen {
		switch g.name {
		case timeGateName:
			if err := c.planTimed(); err != nil {
				return err
			}
		case shareGateName:
			c.planShare()
		default:
			c.planCounts(g)
		}
	}
	c.progress.announce()
	for _, stage := range c.stages {
		if err := stage(); err != nil {
			return err
		}
	}
	return nil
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

func (c *guardComparison) planCounts(g gate) {
	sides := []guardOptions{c.base, c.now}
	atOnce := 1
	if g.name == instructionGateName {
		atOnce = len(sides) // valgrind is slow, and uses one core
	}
	c.progress.plan(g.name, g.usual*time.Duration(len(sides)/atOnce), 1)
	c.stages = append(c.stages, func() error {
		var rows [2][]guardRow
		err := c.progress.step(g.name, func() error {
			return errors.Join(parallel.Map(len(sides), atOnce, func(side int) (err error) {
				rows[side], err = g.measure(sides[side])
				return naming(guardSideNames[side], err)
			})...)
		})
		if err != nil {
			return err
		}
		base, now := rows[0], rows[1]
		for i := range base {
			base[i].Commit = c.now.BaseName
		}
		for i := range now {
			now[i].Absolute += c.accepted.increase(now[i].Row)
		}
		c.result.baseCounts = append(c.result.baseCounts, base...)
		c.result.counts = append(c.result.counts, now...)
		writeCountTable(c.progress.out, judgeCounts(now, base))
		return nil
	})
}

func (c *guardComparison) planTimed() error {
	_, text, _ := strings.Cut(c.now.Only, "/")
	loads := cloudGuardLoads(text, &c.disk, c.base, c.now)
	deadline := c.progress.began.Add(guardTime + time.Duration(len(loads))*cloudGuardTime)
	for _, l := range guardLoads {
		if strings.Contains(l.name, text) {
			loads = append(loads, l.against(c.base, c.now))
		}
	}
	loads = append(loads, linkGuardLoads(text, c.base, c.now, c.progress.out)...)
	jobs := jobsGuardLoads(text, c.base, c.now)
	if len(loads)+len(jobs) == 0 {
		return fmt.Errorf("--only: no load has %q in its name; try paced, saturated, link, jobs or cloud", text)
	}
	c.planPairs(loads, c.now.Rounds, func() time.Time { return deadline })
	// One round finds the suspects among the many jobs, and only those get more.
	c.planPairs(jobs, 1, func() time.Time { return time.Now().Add(2 * time.Minute) })
	return nil
}

// planPairs adds a stage for loads that take turns. It calls deadline when that stage starts.
func (c *guardComparison) planPairs(loads []timedLoad, rounds int, deadline func() time.Time) {
	var rows []*timedRow
	for _, load := range loads {
		c.progress.plan(load.Name, load.Usual, rounds)
		rows = append(rows, load.Rows...)
	}
	for _, row := range rows {
		row.Limit *= 1 + c.accepted.increase(row.Name)
	}
	c.stages = append(c.stages, func() error {
		c.result.timed = append(c.result.timed, rows...)
		return measurePairs(loads, rounds, deadline(), c.progress)
	})
}
