package bench

import (
	"fmt"
	"io"

	"kaas/bench/generator"
	"kaas/bench/goals"
)

const takeoverScenario = "own-takeover"

// oneTakeover measures a takeover in a new cluster.
func oneTakeover() entrant {
	return entrant{"kaas", func(o options) (readings []reading, err error) {
		run := onKubernetes(func(o options, k *controlPlane, _ io.Writer) ([]figure, error) {
			return nil, withBrokers(o, k, func(s *brokerSet) (err error) {
				readings, err = takeOverAfterLoad(o, s)
				return err
			})
		})
		_, err = run(o, io.Discard)
		return readings, err
	}}
}

// takeOverAfterLoad kills a broker as soon as the load has ended. Unlike in cluster-failover, its
// journal has then grown and holds records of every partition, which the others must copy.
func takeOverAfterLoad(o options, s *brokerSet) ([]reading, error) {
	controller, err := s.Controller()
	if err != nil {
		return nil, err
	}
	victim := (controller + 1) % clusterSize
	plan := wideLoad.plan(o, s.brokers[victim])
	plan.Topic = newTopicName("load")
	if err := s.createOn(int(victim), plan.Topic, wideLoad.partitions); err != nil {
		return nil, err
	}
	result, err := generator.Run(o.ctx, plan, nil)
	if err != nil {
		return nil, err
	}
	var f failover
	if err := f.kill(s, victim, plan.Topic, partitionsBelow(wideLoad.partitions)); err != nil {
		return nil, err
	}
	records, err := awaitEndOffsets(o.ctx, s.brokers[controller].address, plan.Topic)
	if err != nil {
		return nil, err
	}
	// Each partition also has the record that ended the measurement.
	records -= int64(f.partitions)
	if records < result.Summary.Acked {
		return nil, fmt.Errorf("%d records were acknowledged, and only %d taken over",
			result.Summary.Acked, records)
	}
	return []reading{
		{goals.TakeoverTime, "s", f.last - f.detected, ""},
		{"copied by the takeover", "MB", f.copiedBytes * 1e-6, ""},
	}, nil
}

func partitionsBelow(count int) []int32 {
	all := make([]int32, count)
	for p := range all {
		all[p] = int32(p)
	}
	return all
}
