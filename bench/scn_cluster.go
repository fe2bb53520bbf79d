package bench

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"kaas/bench/rig"
)

const (
	clusterScenario  = "cluster"
	movesScenario    = "cluster-moves"
	failoverScenario = "cluster-failover"
	cpuScenario      = "cluster-cpu"
	roundsScenario   = "cluster-rounds"
)

// clusterScenarios measure three brokers on one directory. The name clusterScenario selects them all.
func clusterScenarios() []scenario {
	return []scenario{
		{movesScenario, "three brokers on one directory: the pause of a planned move, and what it copies", 40, 0, onKubernetes(plannedMoves)},
		{failoverScenario, "three brokers on one directory: SIGKILL of one that leads 2,000 partitions", 100, 0, onKubernetes(failovers)},
		{cpuScenario, "three brokers on one directory: CPU of durable produce, against standalone", 80, 0, onKubernetes(clusterCPU)},
		{roundsScenario, "three brokers on one directory: calls per commit round", 20, 0, onKubernetes(commitRoundCalls)},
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
			l := rig.CostOfAByte(-1)
			l.Topic, l.Partitions, l.Producers, l.Consumers = size.topic, 1, 1, 0
			if _, err := rig.NewDriver(l, s.brokers[0].address).Run(size.bytes); err != nil {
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
func (s *brokerSet) timeMoves(topic string, moves int) (pauses rig.Latencies, err error) {
	producer, err := rig.NewRouter(s.addresses())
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

// The kinds of calls that commitRoundCalls counts. Appends to segments end in the page cache, and the
// assignment is polled by the clock, so neither is part of a round.
var roundCallKinds = []string{"journal writes", "syncs", "fence reads"}

func roundCallKind(c rig.FileCall, topic string) int {
	journal := strings.Contains(filepath.Base(c.Path), "journal")
	switch {
	case strings.Contains(c.Name, "sync") && (journal || strings.Contains(c.Path, "/"+topic+"-")):
		return 1
	case strings.Contains(c.Name, "write") && journal:
		return 0
	case strings.Contains(c.Name, "read") && filepath.Base(c.Path) == "fence":
		return 2
	}
	return -1
}

// commitRoundCalls counts the system calls that wait for the volume, with 1 and 100 partitions in each request.
func commitRoundCalls(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
	var totals []float64
	err = withBrokers(o, k, func(s *brokerSet) error {
		for _, partitions := range []int{1, 100} {
			perRound, committed, err := s.countRoundCalls(partitions)
			if err != nil {
				return err
			}
			total := 0.0
			for kind, n := range perRound {
				total += n
				name := fmt.Sprintf("%s per commit round, requests to %d", roundCallKinds[kind], partitions)
				figures = append(figures, newFigure(roundsScenario, "kaas", name, "calls", fmt.Sprintf("%.1f partitions per round", committed), []float64{n}))
			}
			totals = append(totals, total)
			fmt.Fprintf(out, "%-24s %.1f partitions per round: %q %.2f\n", roundsScenario, committed, roundCallKinds, perRound)
		}
		return nil
	})
	if err != nil {
		return figures, err
	}
	const name = "writes and reads of the volume per commit round, 100 partitions against 1"
	return append(figures, newFigure(roundsScenario, "kaas", name, "1", "includes calls on timers", ratios(totals[1:], totals[:1]))), nil
}

// countRoundCalls returns the calls per round by kind, and the partitions per round.
func (s *brokerSet) countRoundCalls(partitions int) (perRound []float64, committed float64, err error) {
	topic, broker := fmt.Sprint("round", partitions), s.brokers[0]
	if err := s.createOn(0, topic, partitions); err != nil {
		return nil, 0, err
	}
	all := partitionsBelow(partitions)
	produce := func() (err error) {
		for i := 0; i < 200 && err == nil; i++ {
			err = s.Produce(topic, all, nil)
		}
		return err
	}
	var rounds, inRounds int64
	addCounters := func(sign int64) error {
		r, err1 := rig.Metric(broker.httpAddress, "kaas_commit_round_seconds_count")
		p, err2 := rig.Metric(broker.httpAddress, "kaas_commit_round_partitions_total")
		rounds, inRounds = rounds+sign*r, inRounds+sign*p
		return errors.Join(err1, err2)
	}
	if err := errors.Join(produce(), addCounters(-1)); err != nil {
		return nil, 0, err
	}
	calls, err := broker.TracedFiles(broker.dir, produce)
	if err = errors.Join(err, addCounters(1)); err != nil {
		return nil, 0, err
	}
	perRound = make([]float64, len(roundCallKinds))
	for call, n := range calls {
		if kind := roundCallKind(call, topic); kind >= 0 {
			perRound[kind] += float64(n) / float64(rounds)
		}
	}
	if rounds == 0 || perRound[0] == 0 || perRound[2] == 0 {
		return nil, 0, fmt.Errorf("strace shows no journal write or no fence read in %d rounds: %v", rounds, calls)
	}
	return perRound, float64(inRounds) / float64(rounds), nil
}
