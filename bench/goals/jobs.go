package goals

import (
	"fmt"
	"strings"
)

// Jobs is the scenario of everyday jobs. The rows of one have its name after a comma.
const Jobs = "jobs"

// These end the names of a step's figures. ToATenth follows JobCPU.
const (
	JobCPU   = ": CPU"
	JobTime  = ": time"
	ToATenth = ", ratio to a tenth of the size"
)

func (f Figure) isJob() bool { return strings.HasPrefix(f.Scenario, Jobs+", ") }

// jobStep is a line of the table of jobs. A step that Kafka lacks has no values on that side.
type jobStep struct {
	name      string
	cpu, time comparison
	growth    Figure
}

func jobSteps(lines []Line) (steps []jobStep) {
	for _, l := range lines {
		name, isCPU := strings.CutSuffix(l.Name, JobCPU)
		if !isCPU || l.Side != "kaas" || !l.isJob() {
			continue
		}
		find := func(side, suffix string) Figure { return findFigure(lines, l.Scenario, side, name+suffix) }
		steps = append(steps, jobStep{
			name:   name,
			cpu:    comparison{l.Figure, find("kafka", JobCPU)},
			time:   comparison{find("kaas", JobTime), find("kafka", JobTime)},
			growth: find("kaas", JobCPU+ToATenth),
		})
	}
	return steps
}

// verdict judges the goal: at most half of Kafka's CPU time, and no more elapsed time.
func (s jobStep) verdict() string {
	switch {
	case len(s.cpu.kafka.Values) == 0:
		return ""
	case s.time.outcome() == kafkaIsBetter:
		return "**Kafka is faster**"
	case s.cpu.outcome() == kafkaIsBetter:
		return "**Kafka takes less CPU**"
	case s.cpu.advantage() < 2:
		return "**more than half the CPU**"
	}
	return Met
}

func jobCells(steps []jobStep) [][]string {
	cells := [][]string{{"job", "CPU, kaas", "CPU, Kafka", "time, kaas", "time, Kafka", "growth", "goal"}}
	cell := measuredRow{}.rangeWithUnit
	for _, s := range steps {
		cells = append(cells, []string{s.name, cell(s.cpu.kaas), cell(s.cpu.kafka),
			cell(s.time.kaas), cell(s.time.kafka), fmt.Sprintf("%.1f×", s.growth.Median), s.verdict()})
	}
	return cells
}

// JobsOf is the table of jobs for a terminal. It is empty without any.
func JobsOf(figures []Figure) string {
	var lines []Line
	for _, f := range figures {
		lines = append(lines, Line{Figure: f})
	}
	steps := jobSteps(lines)
	if len(steps) == 0 {
		return ""
	}
	return strings.NewReplacer("**", "", "`", "'").Replace(Aligned(jobCells(steps), 1, 5))
}
