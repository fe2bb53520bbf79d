package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/bench/driver"
	"kaas/bench/goals"
)

// heartbeatShape is a group of heartbeatCost. Its cost is compared with that of the shape at index base.
type heartbeatShape struct {
	name                               string
	members, partitions, subtopologies int
	base                               int
}

var heartbeatShapes = []heartbeatShape{
	{"share group, 100 members, 20 partitions", 100, 20, 0, 0},
	{"share group, 1,000 members, 20 partitions", 1000, 20, 0, 0},
	{"share group, 100 members, 200 partitions", 100, 200, 0, 0},
	{"streams group, 100 members, 1,000 tasks", 100, 20, 50, 3},
	{"streams group, 1,000 members, 1,000 tasks", 1000, 20, 50, 3},
	{"streams group, 100 members, 10,000 tasks", 100, 200, 50, 3},
}

// heartbeatCost measures heartbeats that change nothing, which nearly all do. All groups of a side are in one broker.
func heartbeatCost(h *headline, o options, out io.Writer) (rows []figure, err error) {
	const scenario = goals.ShareHeartbeats
	beats, sides := max(o.Bytes/100_000, 1000), present(h.sides)
	var groups [2][]*driver.HeartbeatGroup
	for i, side := range sides {
		began := time.Now()
		if groups[i], err = settleGroups(side); err != nil {
			return nil, naming(side.name, err)
		}
		fmt.Fprintf(out, "%-24s %-6s the groups are stable after %.1f s\n", scenario, side.name, time.Since(began).Seconds())
	}
	run := func(side, shape int) (compilers, other time.Duration, err error) {
		storm := groups[side][shape].Storm()
		return sides[side].process.Compiling(func() error { _, err := storm.Run(beats); return err })
	}
	var warmUp figure
	if kafka := h.sides[1]; kafka != nil {
		runs := 0
		h.o.RowWarmUp = 2 * o.Headline.RowWarmUp
		if warmUp, err = h.o.warmFor(scenario, kafka, io.Discard, func() (time.Duration, time.Duration, error) { runs++; return run(1, runs%2*3) }); err != nil {
			return nil, err
		}
	}
	costs := make([]quantity, len(heartbeatShapes))
	for i, side := range sides {
		if err := errors.Join(settle(h.sides), turns(o.Rounds, len(costs), func(shape int) error {
			_, cpu, err := run(i, shape)
			costs[shape].add(i, 1e6*cpu.Seconds()/float64(beats))
			return err
		})); err != nil {
			return nil, naming(side.name, err)
		}
		for _, g := range groups[i] {
			if wasStable, err := g.Settle(); err != nil || !wasStable {
				return nil, errors.Join(fmt.Errorf("%s: %s has changed during the measurement", side.name, g.Name), err)
			}
		}
	}
	for i, shape := range heartbeatShapes {
		cost, base := costs[i], costs[shape.base]
		cost.name, cost.unit = "CPU of a heartbeat, "+shape.name, "µs"
		rows = append(rows, cost.rows(scenario, "")...)
		if i != shape.base {
			growth := quantity{name: cost.name + goals.ToATenth, unit: "1", kaas: ratios(cost.kaas, base.kaas), kafka: ratios(cost.kafka, base.kafka)}
			rows = append(rows, newFigure(scenario, "kaas", growth.name, "1", "", growth.kaas))
			if len(growth.kafka) > 0 {
				rows = append(rows, newFigure(scenario, kafkaRival, growth.name, "1", "", growth.kafka))
			}
		}
		if err := o.profileOf(groups[0][i].Name, 3*time.Second, func() error { _, _, err := run(0, i); return err }); err != nil {
			return rows, err
		}
	}
	return h.noted(rows, warmUp), nil
}

func settleGroups(side *contender) (groups []*driver.HeartbeatGroup, err error) {
	topics := map[int]string{}
	for _, shape := range heartbeatShapes {
		if topics[shape.partitions] == "" {
			topics[shape.partitions] = fmt.Sprint("partitions-", shape.partitions)
			if err := enter(contest{defaults: true, load: driver.Load{Partitions: shape.partitions, BatchBytes: 200, ValueBytes: 100}}, topics[shape.partitions], side); err != nil {
				return nil, err
			}
		}
		g := &driver.HeartbeatGroup{Address: side.address, Topic: topics[shape.partitions], Members: shape.members, Subtopologies: shape.subtopologies,
			Name: fmt.Sprintf("share-%d-members-%d-partitions", shape.members, shape.partitions)}
		if g.Subtopologies > 0 {
			g.Name = fmt.Sprintf("streams-%d-members-%d-tasks", shape.members, shape.partitions*shape.subtopologies)
		}
		if _, err := g.Settle(); err != nil {
			return nil, err
		}
		groups = append(groups, g)
	}
	return groups, nil
}
