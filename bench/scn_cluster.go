package bench

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"kaas/bench/driver"
)

const (
	clusterScenario  = "cluster"
	movesScenario    = "cluster-moves"
	failoverScenario = "cluster-failover"
)

// clusterScenarios measure three brokers on one directory. The name clusterScenario selects them all.
func clusterScenarios() []scenario {
	return []scenario{
		{movesScenario, "three brokers on one directory: the pause of a planned move, and what it copies", 40, 0, onKubernetes(plannedMoves)},
		{failoverScenario, "three brokers on one directory: SIGKILL of one that leads 2,000 partitions", 100, 0, onKubernetes(failovers)},
		{idleClusterScenario, "three brokers on one directory: CPU without clients", 35, 0, onKubernetes(idleCluster)},
		{topicsScenario, "three brokers on one directory: 10,000 topics against 1,000, until served, a restart, memory", 300, 0, onKubernetes(clusterTopics)},
		{networkScenario, "three brokers on sshfs with 1 ms of delay: produce, tail and backlog, against plain files and Kafka", 240, 0, onKubernetes(onNetworkVolume)},
	}
}

// plannedMoves reassigns one partition round the cluster while a producer writes to it.
func plannedMoves(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
	err = withBrokers(o, k, func(s *brokerSet) error {
		for _, size := range []struct {
			topic string
			bytes int64
		}{{"small", 1 << 20}, {"large", o.Bytes}} {
			if err := s.createOn(0, size.topic, 1); err != nil {
				return err
			}
			l := driver.CostOfAByte(-1)
			l.Topic, l.Partitions, l.Producers, l.Consumers = size.topic, 1, 1, 0
			if _, err := driver.NewDriver(l, s.brokers[0].address).Run(size.bytes); err != nil {
				return err
			}
			copied, err := s.copiedBy(size.topic, func() error { return s.Reassign(size.topic, 1, 1) })
			if err != nil {
				return err
			}
			pauses, err := s.timeMoves(size.topic, 50*o.Rounds)
			if err != nil {
				return err
			}
			fmt.Fprintf(out, "%-24s %s partition: pause p50 %.1f ms, p99 %.1f ms; %.0f bytes copied\n", movesScenario, size.topic, pauses.At(0.5), pauses.At(0.99), copied)
			note, of := fmt.Sprintf("%d moves of %d MB", len(pauses), size.bytes/1_000_000), ", "+size.topic+" partition"
			figures = append(figures,
				newFigure(movesScenario, "kaas", "pause of a planned move p50"+of, "ms", "", []float64{pauses.At(0.5)}),
				newFigure(movesScenario, "kaas", "pause of a planned move p99"+of, "ms", note, []float64{pauses.At(0.99)}),
				newFigure(movesScenario, "kaas", "copied by a planned move"+of, "bytes", "", []float64{copied}))
		}
		return nil
	})
	return figures, err
}

// timeMoves returns, sorted, the longest time between two acknowledgements in each move. The partition starts on node 1.
func (s *brokerSet) timeMoves(topic string, moves int) (pauses driver.Latencies, err error) {
	producer, err := driver.NewRouter(s.addresses())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, producer.Close()) }()
	for i := range moves {
		var moved atomic.Bool
		result := make(chan error, 1)
		go func() {
			result <- s.Reassign(topic, 1, int32((i+2)%clusterSize))
			moved.Store(true)
		}()
		var longest time.Duration
		for last, done := time.Now(), false; !done; last = time.Now() {
			done = moved.Load()
			if err := producer.Produce(topic, []int32{0}, nil); err != nil {
				return nil, errors.Join(err, <-result)
			}
			longest = max(longest, time.Since(last))
		}
		if err := <-result; err != nil {
			return nil, err
		}
		pauses = append(pauses, longest)
	}
	slices.Sort(pauses)
	return pauses, nil
}

// failover is one SIGKILL. The times are seconds since the signal.
type failover struct {
	partitions            int
	detected, first, last float64
	copiedBytes           float64
}

// failovers kills a broker that leads 2,000 partitions, in a new cluster each time.
func failovers(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
	for _, victim := range []string{"a broker", "the controller"} {
		var detected, first, last, takeover, copied []float64
		var f failover
		for range o.Rounds {
			if err := withBrokers(o, k, func(s *brokerSet) error { return f.measure(s, o.Topics/5, victim == "the controller") }); err != nil {
				return figures, err
			}
			fmt.Fprintf(out, "%-24s SIGKILL of %s with %d partitions: detected after %.2f s, the first acknowledges after %.2f s, the last after %.2f s\n",
				failoverScenario, victim, f.partitions, f.detected, f.first, f.last)
			detected, first, last = append(detected, f.detected), append(first, f.first), append(last, f.last)
			takeover, copied = append(takeover, f.last-f.detected), append(copied, f.copiedBytes/float64(f.partitions))
		}
		name := "SIGKILL of " + victim + " with " + thousands(o.Topics/5) + " partitions, "
		figures = append(figures,
			newFigure(failoverScenario, "kaas", name+"detection", "s", "until Metadata stops naming it", detected),
			newFigure(failoverScenario, "kaas", name+"takeover", "s", "from detection to the last partition's acknowledgement", takeover),
			newFigure(failoverScenario, "kaas", name+"to the first acknowledged produce", "s", "", first),
			newFigure(failoverScenario, "kaas", name+"to an acknowledged produce on each", "s", fmt.Sprintf("it led %d", f.partitions), last),
			newFigure(failoverScenario, "kaas", name+"copied", "bytes/partition", "the tail that was only in the journal", copied))
	}
	return figures, nil
}

func (f *failover) measure(s *brokerSet, partitionsEach int, killController bool) error {
	const topic = "wide"
	if err := s.CreateTopic(topic, clusterSize*partitionsEach); err != nil {
		return err
	}
	victim, err := s.Controller()
	if err != nil {
		return err
	}
	if !killController {
		victim = (victim + 1) % clusterSize
	}
	leaders, err := s.Leaders(topic)
	if err != nil {
		return err
	}
	var led []int32
	for p, leader := range leaders {
		if leader == victim {
			led = append(led, int32(p))
		}
	}
	if len(led) == 0 {
		return fmt.Errorf("node %d leads no partition", victim)
	}
	if err := s.Produce(topic, led, nil); err != nil {
		return err
	}
	return f.kill(s, victim, topic, led)
}

// kill returns when each partition that the victim led has acknowledged a batch on another broker.
func (f *failover) kill(s *brokerSet, victim int32, topic string, led []int32) (err error) {
	*f = failover{partitions: len(led)}
	if err := s.Forget(victim); err != nil {
		return err
	}
	f.copiedBytes, err = s.copiedBy(topic, func() error {
		begin := time.Now()
		s.brokers[victim].Kill()
		if err := s.AwaitLeaders(topic, func(leader int32) bool { return leader != victim }); err != nil {
			return err
		}
		f.detected = time.Since(begin).Seconds()
		return s.Produce(topic, led, func() {
			if f.last = time.Since(begin).Seconds(); f.first == 0 {
				f.first = f.last
			}
		})
	})
	// The new segments also hold the batch that was produced afterwards.
	f.copiedBytes -= float64(len(led) * s.BatchLen())
	return err
}
