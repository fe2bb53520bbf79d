package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/generator"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

const (
	volumesGroup          = "volumes"
	cloudRecoveryScenario = "cloud-recovery"
)

// latencyFigures are compared in a load with a fixed rate.
var latencyFigures = []string{goals.AckP50, goals.AckP99, goals.CPUShare, goals.DeviceBytes}

// comparing is a scenario that runs its entrants in turn.
func comparing(figures []string, entrants ...entrant) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) ([]figure, error) {
		return runInTurn(o, out, figures, slices.Clone(entrants)...)
	}
}

// volumeScenarios measure durable commits under loads that last. bench/goals has their targets.
func volumeScenarios() []scenario {
	unsynced := [2]string{"flush.messages", neverFlush}
	return []scenario{
		{"cloud-steady", "5,000 records/s on the simulated disk, against a bare journal loop", 70, 0,
			onCloud(comparing(latencyFigures, onKaas("kaas", steadyLoad.latency), steadyLoad.floor()))},
		{"cloud-wide", "20,000 keyed records/s to 1,000 partitions, against no syncs and that loop", 130, 0,
			onCloud(comparing(latencyFigures,
				onKaas(goals.UnsyncedSide, wideLoad.latency, unsynced), onKaas("kaas", wideLoad.latency), wideLoad.floor()))},
	}
}

// sustainedScenarios are all that volumeOptions apply to.
func sustainedScenarios() []scenario {
	restart := onKaas("kaas", recoverTwice)
	return append(slices.Concat(volumeScenarios(), readmeScenarios()),
		scenario{cloudRecoveryScenario, "starts after a power failure and kill -9 under the load of cloud-wide, against --base", 195, 0,
			onCloud(comparing([]string{goals.RecoveryTime}, onBase(restart), restart))},
		scenario{takeoverScenario, "three brokers: SIGKILL of one after the load of cloud-wide, against --base", 130, 0,
			comparing([]string{goals.TakeoverTime}, onBase(oneTakeover()), oneTakeover())},
		scenario{"own-producers", "50 producers, 10,000 keyed records/s to 100 partitions on the disk of --data", 35, 0,
			comparing(latencyFigures, onKaas("kaas", producersLoad.latency))},
		scenario{soakScenario, "the load of cloud-wide with retention: drift of latency, memory and descriptors", 1800, 0, onCloud(soak)})
}

// recoverTwice measures a start with an empty page cache, and after more load one after kill -9.
func recoverTwice(o options, s *subject, config [][2]string) ([]reading, error) {
	if err := s.newTopic(wideLoad.partitions, config); err != nil {
		return nil, err
	}
	cold, err := recoverAfter(o, s, goals.RecoveryTime, o.cloud.CutPower, o.cloud.Remount)
	if err != nil {
		return nil, err
	}
	keepPower := func() error { return nil }
	warm, err := recoverAfter(o, s, goals.RestartTime, keepPower, keepPower)
	return append(cold, warm[0]), err
}

// recoverAfter kills the broker under load, and measures from exec until every partition answers.
func recoverAfter(o options, s *subject, name string, cut, restore func() error) ([]reading, error) {
	plan := wideLoad.plan(o, s)
	earlier, err := awaitEndOffsets(o.ctx, s.address, plan.Topic)
	if err != nil {
		return nil, err
	}
	plan.WarmUp, plan.Duration = 0, plan.Duration+time.Minute
	ctx, stop := context.WithCancel(o.ctx)
	defer stop()
	cutErr := errors.New("the load ended before the crash")
	result, loadErr := generator.Run(ctx, plan, func(p generator.Point) {
		if ctx.Err() != nil || p.Second < o.Volume.LoadTime.Seconds() {
			return
		}
		if p.Failed == 0 {
			cutErr = cut()
		}
		s.Kill()
		stop()
	})
	if cutErr != nil { // otherwise the load has failed as it must
		return nil, errors.Join(cutErr, loadErr)
	}
	if err := restore(); err != nil {
		return nil, err
	}
	before := rig.DeviceRead(s.dir)
	if err := s.again(); err != nil {
		return nil, err
	}
	if _, err := awaitReady(s); err != nil {
		return nil, err
	}
	records, err := awaitEndOffsets(o.ctx, s.address, plan.Topic)
	records -= earlier
	if err == nil && records < result.Summary.Acked {
		err = fmt.Errorf("%d records were acknowledged, and only %d recovered", result.Summary.Acked, records)
	}
	return []reading{
		{name, "s", time.Since(s.Started).Seconds(), ""},
		{"read by recovery", "MB", float64(rig.DeviceRead(s.dir)-before) / 1e6, ""},
	}, err
}

// awaitEndOffsets returns the sum of a topic's end offsets as soon as all partitions have one.
func awaitEndOffsets(ctx context.Context, address, topic string) (sum int64, err error) {
	const poll = 50 * time.Millisecond
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RequestRetries(0), kgo.MetadataMinAge(poll))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	for {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
		err = errors.Join(err, ends.Error())
		if err == nil || ctx.Err() != nil {
			ends.Each(func(end kadm.ListedOffset) { sum += end.Offset })
			return sum, err
		}
		time.Sleep(poll)
	}
}
