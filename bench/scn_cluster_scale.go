package bench

import (
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/bench/driver"
)

const (
	idleClusterScenario = "cluster-idle"
	topicsScenario      = "cluster-topics"
)

// idleCluster measures three brokers that have a topic and no client.
func idleCluster(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
	const length = 5 * time.Second
	var shares []float64
	err = withBrokers(o, k, func(s *brokerSet) error {
		if err := s.CreateTopic("idle", steadyPartitions); err != nil {
			return err
		}
		time.Sleep(length) // for the balancing of the internal topics
		for range 2 * o.Rounds {
			_, cpu, err := cpuOfAll(s.fleet().processes, func() error { time.Sleep(length); return nil })
			if err != nil {
				return err
			}
			shares = append(shares, 100*cpu.Seconds()/length.Seconds())
			fmt.Fprintf(out, "%-24s %.2f %% of a core\n", idleClusterScenario, shares[len(shares)-1])
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return []figure{newFigure(idleClusterScenario, "kaas", "CPU of three idle brokers", "% of a core", "", shares)}, nil
}

// topicCosts are what a number of topics takes in a cluster. The memory is the peak of the largest process.
type topicCosts struct{ servedSeconds, restartSeconds, brokerMiB, operatorMiB float64 }

// clusterTopics compares a cluster of 10,000 topics with one of 1,000.
func clusterTopics(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
	var costs [2]topicCosts
	counts := [2]int{o.Topics / 10, o.Topics}
	for i, count := range counts {
		if err := withBrokers(o, k, func(s *brokerSet) error { return costs[i].measure(k, s, count) }); err != nil {
			return nil, err
		}
		fmt.Fprintf(out, "%-24s %d topics: %+.1f\n", topicsScenario, count, costs[i])
	}
	add := func(name, unit string, of func(topicCosts) float64) {
		for i, count := range counts {
			f := newFigure(topicsScenario, "kaas", name+", "+thousands(count)+" topics", unit, "", []float64{of(costs[i])})
			figures = append(figures, f)
		}
		growth := fmt.Sprintf("%s, %s against %s topics", name, thousands(counts[1]), thousands(counts[0]))
		figures = append(figures, newFigure(topicsScenario, "kaas", growth, "1", "", []float64{of(costs[1]) / of(costs[0])}))
	}
	add("time until served", "s", func(c topicCosts) float64 { return c.servedSeconds })
	add("restart", "s", func(c topicCosts) float64 { return c.restartSeconds })
	add("peak memory of a broker", "MiB", func(c topicCosts) float64 { return c.brokerMiB })
	add("peak memory of the operator", "MiB", func(c topicCosts) float64 { return c.operatorMiB })
	return figures, nil
}

func (c *topicCosts) measure(k *controlPlane, s *brokerSet, count int) error {
	topics, began := numbered("topic", count), time.Now()
	if err := k.createTopics(s.namespace, topics); err != nil {
		return err
	}
	if err := s.awaitServed(topics); err != nil {
		return err
	}
	c.servedSeconds = time.Since(began).Seconds()
	if err := c.notePeaks(s); err != nil {
		return err
	}
	// One broker is restarted, as in a rolling update: it hands its partitions over, and lists all topics again.
	began = time.Now()
	restarted := s.brokers[clusterSize-1]
	restarted.Stop()
	if err := restarted.again(); err != nil {
		return err
	}
	if _, err := awaitReady(restarted); err != nil {
		return err
	}
	if err := s.awaitServed(topics); err != nil {
		return err
	}
	c.restartSeconds = time.Since(began).Seconds()
	return c.notePeaks(s)
}

func (c *topicCosts) notePeaks(s *brokerSet) error {
	for _, p := range append([]*subject{s.operator}, s.brokers...) {
		peak, err := p.PeakMemory()
		if err != nil {
			return err
		}
		most := &c.brokerMiB
		if p == s.operator {
			most = &c.operatorMiB
		}
		*most = max(*most, float64(peak)/mib)
	}
	return nil
}

// awaitServed returns when every broker names a leader for each topic.
func (s *brokerSet) awaitServed(topics []string) error {
	for _, broker := range s.brokers {
		caller, err := driver.Dial(broker.address)
		if err != nil {
			return err
		}
		if err := errors.Join(driver.AwaitLeaders(caller, topics), caller.Close()); err != nil {
			return err
		}
	}
	return nil
}

func numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%05d", prefix, i)
	}
	return names
}
