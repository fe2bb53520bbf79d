package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

var errGuardInterrupted = errors.New("interrupted")

// guardTask is a gate of counts or a timed load. Each of its runs is one step of the guard.
type guardTask struct {
	name          string
	usual         time.Duration // of one run, roughly; only the estimate of the time left uses it
	planned, runs int
	took          time.Duration // by all runs so far
}

// guardProgress prints a line for each step, in the form that kaas bench uses. It rewrites no
// line, so that a log reads like the terminal.
type guardProgress struct {
	ctx   context.Context
	out   io.Writer
	began time.Time
	tasks []*guardTask
}

func newGuardProgress(ctx context.Context, out io.Writer) *guardProgress {
	return &guardProgress{ctx: ctx, out: out, began: time.Now()}
}

func (p *guardProgress) plan(name string, usual time.Duration, runs int) {
	p.tasks = append(p.tasks, &guardTask{name: name, usual: usual, planned: runs})
}

// announce prints what was planned.
func (p *guardProgress) announce() {
	fmt.Fprintln(p.out, "to be measured (Ctrl-C prints the rows so far):")
	for _, task := range p.tasks {
		rounds := ""
		if task.planned > 1 {
			rounds = fmt.Sprintf(": %d rounds", task.planned)
		}
		fmt.Fprintf(p.out, "  %s%s\n", task.name, rounds)
	}
}

// step runs a planned task once. A run beyond the plan adds a step. What work has measured is
// valid only if step returns nil, because a signal may have cut it short.
func (p *guardProgress) step(name string, work func() error) error {
	task := p.tasks[slices.IndexFunc(p.tasks, func(t *guardTask) bool { return t.name == name })]
	if task.runs == task.planned {
		task.planned++
		name += ", one more round for an unclear row"
	} else if task.planned > 1 {
		name += fmt.Sprintf(", round %d", task.runs+1)
	}
	number, total := 1, 0
	for _, t := range p.tasks {
		number += t.runs
		total += t.planned
	}
	err := p.ctx.Err()
	if err == nil {
		fmt.Fprintf(p.out, "--- %d of %d, after %v, about %v to go: %s\n",
			number, total, p.used(), p.left().Round(time.Second), name)
		began := time.Now()
		err = work()
		task.took += time.Since(began)
		task.runs++
	}
	if p.ctx.Err() != nil {
		err = errGuardInterrupted // work reports only that its broker was killed
	}
	if err != nil {
		return fmt.Errorf("the run is incomplete: step %d of %d (%s): %w", number, total, name, err)
	}
	return nil
}

func (p *guardProgress) used() time.Duration { return time.Since(p.began).Round(time.Second) }

// left estimates the time of the remaining steps. A task that has run will take as long again.
// The others take their usual time, scaled by how this machine did on those that have run.
func (p *guardProgress) left() time.Duration {
	// Both sums start above zero, so that one short step does not decide the scale.
	measured, usual := 10*time.Second, 10*time.Second
	var known, unknown time.Duration
	for _, task := range p.tasks {
		if task.runs == 0 {
			unknown += task.usual * time.Duration(task.planned)
			continue
		}
		mean := task.took / time.Duration(task.runs)
		known += mean * time.Duration(task.planned-task.runs)
		measured += mean
		usual += task.usual
	}
	return known + time.Duration(float64(unknown)*measured.Seconds()/usual.Seconds())
}
