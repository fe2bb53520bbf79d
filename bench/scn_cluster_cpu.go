package bench

import (
	"fmt"
	"io"
)

// clusterCPU sends the same durable load to three brokers and to one standalone broker. Two more sides tell the
// cost of cluster mode from that of three processes.
func clusterCPU(o options, k *controlPlane, out io.Writer) ([]figure, error) {
	sides := []struct {
		name    string
		plane   *controlPlane
		brokers int
	}{{"kaas", k, clusterSize}, {"standalone", nil, 1}, {"3 standalone", nil, clusterSize}, {"cluster of 1", k, 1}}
	cost := make([][]float64, len(sides))
	err := turns(o.Rounds, len(sides), func(i int) error {
		return withBrokerCount(o, sides[i].plane, sides[i].brokers, func(s *brokerSet) error {
			perGB, err := s.durableCPU(o)
			cost[i] = append(cost[i], perGB)
			fmt.Fprintf(out, "%-24s %-14s %6.3f CPU s/GB\n", cpuScenario, sides[i].name, perGB)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	const name = "CPU of durable produce"
	figures := []figure{newFigure(cpuScenario, "kaas", name, "s/GB", "the sum of 3 brokers; 64 KB batches, 18 partitions, 6 connections, acks=all", cost[0])}
	for i := 1; i < len(sides); i++ {
		figures = append(figures, newFigure(cpuScenario, sides[i].name, name, "s/GB", "", cost[i]))
	}
	return append(figures,
		newFigure(cpuScenario, "kaas", name+", ratio to standalone", "1", "", ratios(cost[0], cost[1])),
		newFigure(cpuScenario, "kaas", name+", ratio to 3 standalone", "1", "", ratios(cost[0], cost[2])),
	), nil
}

// durableCPU produces to three topics at once, each on its own broker if there are several.
func (s *brokerSet) durableCPU(o options) (perGB float64, err error) {
	f := s.fleet()
	if err := f.createTopics(fleetLoad(0)); err != nil {
		return 0, err
	}
	if err := o.memory.Warm(o.Bytes + durableWarmUpBytes + 256<<20); err != nil {
		return 0, err
	}
	if _, err := f.run(durableWarmUpBytes); err != nil {
		return 0, err
	}
	var b bout
	err = o.Meter.during(func() (err error) { b, err = f.run(o.Bytes); return err })
	return b.cpuPerGB(), err
}
