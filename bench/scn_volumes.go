package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"kaas/bench/generator"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

const (
	volumesGroup          = "volumes"
	ownSteadyScenario     = "own-steady"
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
	rate := []string{goals.Throughput}
	steady := onKaas("kaas", steadyLoad.latency)
	return []scenario{
		// This comes first, because freeing the simulated disk's memory can stall the machine's own disk.
		{ownSteadyScenario, "5,000 records/s on the disk of --data, against --base and no syncs", 105, 0,
			comparing([]string{goals.AckP99, goals.CPUShare},
				onBase(steady), steady, onKaas(goals.UnsyncedSide, steadyLoad.latency, unsynced))},
		{"cloud-steady", "5,000 records/s on the simulated disk, against a bare journal loop", 70, 0,
			onCloud(comparing(latencyFigures, steady, steadyLoad.floor()))},
		{"cloud-wide", "20,000 keyed records/s to 1,000 partitions, against no syncs and that loop", 130, 0,
			onCloud(comparing(latencyFigures,
				onKaas(goals.UnsyncedSide, wideLoad.latency, unsynced), onKaas("kaas", wideLoad.latency), wideLoad.floor()))},
		{"cloud-saturated", "keyed records to 100 partitions with retention, unthrottled, against the disk loop", 75, 0,
			onCloud(comparing(rate, onKaas("kaas", saturatedLoad.throughput, retaining(8<<20)...), appendLoop(100, 160_000)))},
		{"cloud-batches", "64 KB batches to 4 partitions, 10 in flight, against the disk loop", 75, 0,
			onCloud(comparing(rate, onKaas("kaas", largeBatches), appendLoop(4, 160_000)))},
		{"cloud-perf-tool", "kafka-producer-perf-test with its defaults, against half of the disk", 60, 0,
			onCloud(comparing(rate, onKaas("kaas", producerPerfTest), halfOfTheDisk(goals.Throughput)))},
		{"cloud-backlog", "5,000 records/s while a backlog is read from the disk, against no reader", 130, 0,
			onCloud(comparing([]string{goals.AckP99, goals.ReaderRate},
				onKaas(goals.AloneSide, steadyLoad.latency), onKaas("kaas", steadyBesideReader), halfOfTheDisk(goals.ReaderRate)))},
	}
}

// sustainedScenarios are all that volumeOptions apply to.
func sustainedScenarios() []scenario {
	restart := onKaas("kaas", recoverFromCut)
	return append(slices.Concat(volumeScenarios(), readmeScenarios()),
		scenario{cloudRecoveryScenario, "a start after a power failure under the load of cloud-wide, against --base", 150, 0,
			onCloud(comparing([]string{goals.RecoveryTime}, onBase(restart), restart))},
		scenario{takeoverScenario, "three brokers: SIGKILL of one after the load of cloud-wide, against --base", 130, 0,
			comparing([]string{goals.TakeoverTime}, onBase(oneTakeover()), oneTakeover())},
		scenario{"own-producers", "50 producers, 10,000 keyed records/s to 100 partitions on the disk of --data", 35, 0,
			comparing(latencyFigures, onKaas("kaas", producersLoad.latency))},
		scenario{"own-cluster", "cluster mode, 5,000 keyed records/s to 100 partitions on the volume of --data", 50, 0,
			keyedInClusterMode},
		scenario{soakScenario, "the load of cloud-wide with retention: drift of latency, memory and descriptors", 1800, 0, onCloud(soak)})
}

// keyedInClusterMode starts a cluster of one broker for each run. The API server keeps its data in
// the temporary directory, so that etcd's syncs are no load on the measured volume.
func keyedInClusterMode(o options, out io.Writer) ([]figure, error) {
	local := o
	local.DataParent = os.TempDir()
	return onKubernetes(func(_ options, k *controlPlane, _ io.Writer) ([]figure, error) {
		run := func(o options) (readings []reading, err error) {
			err = withBrokerCount(o, k, 1, func(s *brokerSet) (err error) {
				readings, err = clusterModeLoad.latency(o, s.brokers[0], nil)
				return err
			})
			return readings, err
		}
		return runInTurn(o, out, latencyFigures, entrant{"kaas", run})
	})(local, out)
}

// writeColdBacklog writes more than the disk can read during the load. It cannot be read twice,
// because pages that a broker has mapped cannot be evicted. The reader stops between its topics.
func writeColdBacklog(o options, s *subject) (topics []*rig.Driver, err error) {
	const count = 8
	o.Volume.LoadTime += generator.DefaultPlan().WarmUp + time.Second
	bytes, err := prepareThroughput(o)
	if err != nil {
		return nil, err
	}
	for range count {
		if err := s.newTopic(4, [][2]string{{"flush.messages", neverFlush}}); err != nil {
			return nil, err
		}
		_, err := s.driver.Run(bytes / count)
		if err := errors.Join(err, rig.SyncVolume(s.dir)); err != nil {
			return nil, err
		}
		s.driver.Consumers = 1
		topics = append(topics, s.driver)
	}
	s.Stop()
	if err := errors.Join(rig.Evict(s.dir), s.again()); err != nil {
		return nil, err
	}
	_, err = awaitReady(s)
	return topics, err
}

func steadyBesideReader(o options, s *subject, config [][2]string) ([]reading, error) {
	backlog, err := writeColdBacklog(o, s)
	if err != nil {
		return nil, err
	}
	var reader errgroup.Group
	var done atomic.Bool
	var began time.Time
	var before, consumed int64
	var deviceRate float64
	load := steadyLoad
	load.progress = func(p generator.Point) {
		done.Store(p.Second >= (generator.DefaultPlan().WarmUp + o.Volume.LoadTime).Seconds())
		if !began.IsZero() {
			deviceRate = float64(rig.DeviceRead(s.dir)-before) / 1e6 / time.Since(began).Seconds()
			return
		}
		began, before = time.Now(), rig.DeviceRead(s.dir) // within the load's warm-up
		reader.Go(func() (err error) {
			consumed, err = readUntil(backlog, &done)
			return err
		})
	}
	readings, err := load.latency(o, s, config)
	done.Store(true)
	if err := errors.Join(err, reader.Wait()); err != nil {
		return nil, err
	}
	read := rig.DeviceRead(s.dir) - before
	if read == 0 || read < consumed*3/4 {
		return nil, fmt.Errorf("the backlog stayed in memory: of %d bytes, %d came from the disk", consumed, read)
	}
	// The reader outlasts the load, so the rate is the device's, less what no consumer got.
	useful := min(float64(consumed)/float64(read), 1)
	return append(readings, reading{goals.ReaderRate, "MB/s", deviceRate * useful, ""}), nil
}

func readUntil(backlog []*rig.Driver, done *atomic.Bool) (bytes int64, err error) {
	for _, topic := range backlog {
		read, err := topic.Reread()
		bytes += read.Bytes
		if err != nil || done.Load() {
			return bytes, err
		}
	}
	return bytes, errors.New("the backlog ended before the load: raise --disk-megabytes or lower --load-time")
}

// recoverFromCut measures from exec until every partition answers, with an empty page cache.
func recoverFromCut(o options, s *subject, config [][2]string) ([]reading, error) {
	if err := s.newTopic(wideLoad.partitions, config); err != nil {
		return nil, err
	}
	plan := wideLoad.plan(o, s)
	plan.WarmUp, plan.Duration = 0, plan.Duration+time.Minute
	ctx, stop := context.WithCancel(o.ctx)
	defer stop()
	cutErr := errors.New("the load ended before the power failed")
	result, loadErr := generator.Run(ctx, plan, func(p generator.Point) {
		if ctx.Err() != nil || p.Second < o.Volume.LoadTime.Seconds() {
			return
		}
		if p.Failed == 0 {
			cutErr = o.cloud.CutPower()
		}
		s.Kill()
		stop()
	})
	if cutErr != nil { // otherwise the load has failed as it must
		return nil, errors.Join(cutErr, loadErr)
	}
	if err := o.cloud.Remount(); err != nil {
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
	if err == nil && records < result.Summary.Acked {
		err = fmt.Errorf("%d records were acknowledged, and only %d recovered", result.Summary.Acked, records)
	}
	return []reading{
		{goals.RecoveryTime, "s", time.Since(s.Started).Seconds(), ""},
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
