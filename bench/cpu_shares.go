package bench

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The stages among which the broker's CPU time is divided.
const (
	loopsStage   = "event loops"
	roundStage   = "the round"
	journalStage = "the journal's write"
	commitStage  = "other goroutines of commits"
	tailsStage   = "tail writers"
	restStage    = "the runtime and the rest"
)

var cpuStages = []string{loopsStage, roundStage, journalStage, commitStage, tailsStage, restStage}

// leastSamples are about a second of CPU time. A share of fewer says nothing.
const leastSamples = 100

var errFewSamples = errors.New("the broker's trace has too few CPU samples")

// cpuShares are parts of all CPU samples of a broker, in percent.
type cpuShares struct {
	stages map[string]float64
	loops  []float64        // the largest first
	others []goroutineShare // of the broker's other goroutines, the largest first
}

// goroutineShare leaves out the journal's write. Its cost is per block, so it falls as the load grows.
type goroutineShare struct {
	name    string // of its outermost function in kaas
	stage   string
	percent float64
}

func hasFunction(stack []string, parts ...string) bool {
	return slices.ContainsFunc(stack, func(function string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(function, part) })
	})
}

// sharesOf leaves out the samples of the measurement itself.
func sharesOf(samples []cpuSample) (cpuShares, error) {
	byGoroutine := map[uint64][][]string{}
	total := 0
	for _, s := range samples {
		if !hasFunction(s.Stack, "runtime.trace", "runtime/trace", "runtime/pprof", "net/http") {
			byGoroutine[s.Goroutine] = append(byGoroutine[s.Goroutine], s.Stack)
			total++
		}
	}
	if total < leastSamples {
		return cpuShares{}, fmt.Errorf("%w: %d", errFewSamples, total)
	}
	shares := cpuShares{stages: map[string]float64{}}
	for _, goroutine := range slices.Sorted(maps.Keys(byGoroutine)) {
		shares.add(byGoroutine[goroutine], 100/float64(total))
	}
	slices.SortFunc(shares.loops, func(a, b float64) int { return cmp.Compare(b, a) })
	slices.SortStableFunc(shares.others, func(a, b goroutineShare) int { return cmp.Compare(b.percent, a.percent) })
	// The round is the busiest goroutine of the commits, whatever its function is called.
	round := slices.IndexFunc(shares.others, func(g goroutineShare) bool { return g.stage == commitStage })
	if round >= 0 {
		shares.others[round].stage = roundStage
	}
	for _, g := range shares.others {
		shares.stages[g.stage] += g.percent
	}
	return shares, nil
}

// add takes the stacks of one goroutine.
func (c *cpuShares) add(stacks [][]string, percentPerSample float64) {
	whole := float64(len(stacks)) * percentPerSample
	// Other goroutines run methods of netio's loop too, to wake it or to send for it.
	if slices.ContainsFunc(stacks, func(stack []string) bool { return hasFunction(stack, "gnet/v2.(*eventloop)") }) {
		c.loops = append(c.loops, whole)
		c.stages[loopsStage] += whole
		return
	}
	g := goroutineShare{stage: restStage}
	for _, stack := range stacks {
		if hasFunction(stack, "unix.Pwritev2") {
			c.stages[journalStage] += percentPerSample
		} else {
			g.percent += percentPerSample
		}
		g.identify(stack)
	}
	if g.name == "" { // the scheduler and the garbage collector, which use any number of cores
		c.stages[restStage] += g.percent
		return
	}
	c.others = append(c.others, g)
}

// identify takes the name and the stage from the outermost functions that tell them.
func (g *goroutineShare) identify(stack []string) {
	for _, function := range stack {
		if strings.HasPrefix(function, "kaas/") {
			g.name = function[strings.LastIndexByte(function, '/')+1:]
		}
		switch {
		case strings.HasPrefix(function, "kaas/logstore/commit"):
			g.stage = commitStage
		case strings.HasPrefix(function, "kaas/logstore/segment.(*Tail"):
			g.stage = tailsStage
		}
	}
}

// largest is the share of the busiest goroutine that is not an event loop.
func (c cpuShares) largest() goroutineShare {
	if len(c.others) == 0 {
		return goroutineShare{}
	}
	return c.others[0]
}

func (c cpuShares) String() string {
	const mostNamed = 4
	text := fmt.Sprintf("event loops %.0f %%", c.loops)
	for _, g := range c.others[:min(len(c.others), mostNamed)] {
		text += fmt.Sprintf("; %.1f %% %s", g.percent, g.name)
	}
	return text
}
