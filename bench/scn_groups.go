package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/rig"
)

// firstCommit asks for a coordinator, which makes its topic, and commits one
// offset, until it serves.
func firstCommit(s *subject) error {
	c, err := rig.Dial(s.address)
	if err != nil {
		return err
	}
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.SetVersion(2)
	request.CoordinatorKey = "first"
	for deadline := time.Now().Add(rig.Patience); ; {
		answer, err := c.Ask(request, 0)
		if err == nil && answer.(*kmsg.FindCoordinatorResponse).ErrorCode == 0 {
			_, err = rig.Timed(s.address, [][]byte{rig.CommitFrame("first", "bench", 0)}, rig.CommitAnswer("bench"), time.Millisecond)
			if err == nil {
				return c.Close()
			}
		}
		if time.Now().After(deadline) {
			return errors.Join(fmt.Errorf("no coordinator after %v: %w", rig.Patience, err), c.Close())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// commits measures offset commits of many small groups, each a request.
func commits(o options, out io.Writer) (figures []figure, err error) {
	const scenario, requests, small = "commits", 200_000, 1000
	s, err := startBroker(o, rig.CostOfAByte(1))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	if err := s.driver.CreateTopic(nil); err != nil {
		return nil, err
	}
	if err := firstCommit(s); err != nil {
		return nil, err
	}
	load := &rig.Storm{Address: s.address, Connections: 50, InFlight: 20, Check: rig.CommitAnswer("bench"), Frames: func(connection int) (frames [][]byte) {
		for g := connection; g < small; g += 50 {
			frames = append(frames, rig.CommitFrame(fmt.Sprintf("small-%d", g), "bench", int64(g)))
		}
		return frames
	}}
	if _, err := load.Run(requests / 10); err != nil {
		return nil, err
	}
	var rates, costs []float64
	for range 2 * o.Rounds {
		if err := o.memory.Warm(256 << 20); err != nil {
			return nil, err
		}
		var took time.Duration
		cpu, err := cpuOf(s, func() (err error) { took, err = load.Run(requests); return err })
		if err != nil {
			return nil, err
		}
		rates, costs = append(rates, requests/took.Seconds()), append(costs, 1e6*cpu/requests)
		fmt.Fprintf(out, "%-24s %8.0f commits/s, %.1f µs CPU each\n", scenario, requests/took.Seconds(), 1e6*cpu/requests)
	}
	figures = append(figures, newFigure(scenario, "kaas", "offset commits", "1/s", "1,000 groups, one partition each, 50 connections of 20 in flight", rates).atLeast(100_000),
		newFigure(scenario, "kaas", "CPU of an offset commit", "µs", "", costs))
	var sides [2]quantiles
	err = turns(o.Rounds, 2, func(i int) error {
		const length = 2 * time.Second
		var l rig.Latencies
		var err error
		if i == 0 {
			l, err = rig.Timed(s.address, [][]byte{rig.CommitFrame("one", "bench", 1)}, rig.CommitAnswer("bench"), length)
		} else {
			l, err = rig.Synced(s.dir, length)
		}
		if err == nil {
			sides[i].add(l)
			sayLatency(out, scenario, []string{"kaas", "bare-fdatasync"}[i], l)
		}
		return err
	})
	if err != nil {
		return figures, err
	}
	figures = append(append(figures, sides[0].figures(scenario, "kaas", "one offset commit at a time")...), sides[1].figures(scenario, "bare-fdatasync", "4 KB append and fdatasync")...)
	return append(figures, newFigure(scenario, "kaas", "commit p99, ratio to a bare append and fdatasync", "1", "", ratios(sides[0].p99, sides[1].p99))), nil
}
