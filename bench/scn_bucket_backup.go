package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/driver"
	"kaas/bench/rig"
	"kaas/internal/testkit/s3env"
)

const (
	cutPartitions, cutProducers = 1000, 8
	roundsPerHour, roundsPerDay = 360, 8640 // at the default interval
	cutAgeMetric, roundsMetric  = "kaas_backup_age_seconds", "kaas_backup_rounds_total"
)

// cutAgeAndRequests measures the age at the default interval. It then counts the requests of an hour's rounds
// at a short one; the archiver's hourly work goes by rounds too.
func cutAgeAndRequests(o options, b bucket, out io.Writer) (figures []figure, err error) {
	const scenario = "bucket-cuts"
	var ages driver.Latencies
	commits, err := underTransactions(o, 0, []string{"object.storage.url=" + bucketURL("age")}, func(s *subject) error {
		for began := time.Now(); time.Since(began) < time.Duration(o.Rounds)*45*time.Second; time.Sleep(250 * time.Millisecond) {
			seconds, err := rig.Metric(s.httpAddress, cutAgeMetric)
			if err != nil {
				return err
			}
			ages = append(ages, time.Duration(seconds*float64(time.Second)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(ages)
	sayLatency(out, scenario, "age of the last cut", ages)
	note := fmt.Sprintf("1,000 partitions, %.0f transactions of 20 records a second, a cut every 10 s", commits)
	figures = append(figures, newFigure(scenario, "kaas", "age of the newest restorable record, p99", "s", note, []float64{ages.At(0.99) / 1000}))
	var rounds, requests float64
	settings := []string{"object.storage.url=" + bucketURL("requests"), "object.storage.interval.ms=100"}
	_, err = underTransactions(o, 200*time.Millisecond, settings, func(s *subject) error {
		first, err := rig.Metric(s.httpAddress, roundsMetric)
		for before := b.Counts(); err == nil && rounds < roundsPerHour+30; time.Sleep(time.Second) { // 30 more let the chunks finish
			rounds, err = rig.Metric(s.httpAddress, roundsMetric)
			rounds, requests = rounds-first, float64(b.Counts().Total()-before.Total())
		}
		return err
	})
	if err != nil {
		return figures, err
	}
	note = fmt.Sprintf("%.0f requests in %.0f rounds of 100 ms, scaled to 8,640 rounds; no segment rolls and nothing expires", requests, rounds)
	return append(figures, newFigure(scenario, "kaas", "requests per day, 1,000 active partitions", "1", note, []float64{requests / rounds * roundsPerDay})), nil
}

// underTransactions calls measure while producers commit transactions to random partitions, with a pause
// after each. It returns the commits per second.
func underTransactions(o options, pause time.Duration, settings []string, measure func(*subject) error) (rate float64, err error) {
	s, err := startKaas("1", settings...)(o, driver.Load{Topic: "cuts", Partitions: cutPartitions, BatchBytes: 200, ValueBytes: 100})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	var producers sync.WaitGroup
	var commits atomic.Int64
	var stop atomic.Bool
	failures, began := make([]error, cutProducers), time.Now()
	for i := range cutProducers {
		producers.Go(func() { failures[i] = commitUntil(o.ctx, s.address, i, pause, &stop, &commits) })
	}
	err = measure(s)
	stop.Store(true)
	producers.Wait()
	return float64(commits.Load()) / time.Since(began).Seconds(), errors.Join(err, errors.Join(failures...))
}

func commitUntil(ctx context.Context, address string, id int, pause time.Duration, stop *atomic.Bool, commits *atomic.Int64) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID(fmt.Sprint("cuts-", id)), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	for value := make([]byte, 200); !stop.Load(); time.Sleep(pause) {
		records := make([]*kgo.Record, 20)
		for i := range records {
			records[i] = &kgo.Record{Topic: "cuts", Partition: rand.N[int32](cutPartitions), Value: value}
		}
		if err := errors.Join(client.BeginTransaction(), client.ProduceSync(ctx, records...).FirstErr(), client.EndTransaction(ctx, kgo.TryCommit)); err != nil {
			return err
		}
		commits.Add(1)
	}
	return nil
}

// produceWithBackup starts a new broker for each turn, so that no upload falls into the other side's turn.
func produceWithBackup(o options, b bucket, out io.Writer) (figures []figure, err error) {
	const scenario = "bucket-produce"
	content := make([]byte, 64<<20)
	bucketRate, err := b.parallel(2, 12, func(i int) (*http.Request, error) {
		return s3env.NewRequest(http.MethodPut, b.Endpoint, fmt.Sprint("floor/", i%2), content)
	})
	if err != nil {
		return nil, err
	}
	sides := []string{"kaas", "kaas-backup"}
	var acks [2]quantiles
	var throughput, uploaded, cpu [2][]float64
	err = turns(o.Rounds, len(sides), func(i int) (err error) {
		settings := []string{"log.retention.ms=-1", "object.storage.url=" + []string{"", bucketURL("produce")}[i]}
		s, err := startKaas("1", settings...)(o, driver.CostOfAByte(-1))
		if err != nil {
			return err
		}
		defer func() {
			err = errors.Join(s.explain(err), s.close(), b.empty("produce/"), rig.SyncVolume(o.DataParent))
		}()
		p := driver.Paced{Address: s.address, Frames: s.driver.Frames(), Check: driver.ProduceAnswer(s.driver.Topic), Connections: 4,
			Rate: bucketRate / 2 / float64(s.driver.BatchLen()), WarmUp: 9 * time.Second, Length: 20 * time.Second} // two whole rounds
		if err := o.memory.WarmSlow(int64(bucketRate * 30)); err != nil {
			return err
		}
		var latencies driver.Latencies
		began, before := time.Now(), b.Counts().UpBytes
		used, err := cpuOf(s, func() (err error) { latencies, err = p.Run(); return err })
		if err != nil {
			return err
		}
		acks[i].add(latencies)
		throughput[i] = append(throughput[i], float64(len(latencies)*s.driver.BatchLen())/(time.Since(began)-p.WarmUp).Seconds()/1e6)
		uploaded[i] = append(uploaded[i], float64(b.Counts().UpBytes-before)/time.Since(began).Seconds()/1e6)
		cpu[i] = append(cpu[i], used/time.Since(began).Seconds())
		sayLatency(out, scenario, sides[i], latencies)
		return nil
	})
	if err != nil {
		return nil, err
	}
	const note = "64 KB batches at intended times, acks=all; the S3 server, its proxy and the load share the broker's cores"
	for i, side := range sides {
		figures = slices.Concat(figures, acks[i].figures(scenario, side, "ack"),
			[]figure{newFigure(scenario, side, "throughput", "MB/s", "", throughput[i]), newFigure(scenario, side, "CPU", "cores", "", cpu[i])})
	}
	return append(figures, newFigure(scenario, "bucket", "PUTs of 64 MiB, two at a time", "MB/s", "", []float64{bucketRate / 1e6}),
		newFigure(scenario, "kaas-backup", "uploaded", "MB/s", "two thirds of the throughput if the rounds keep up: a turn ends before its third", uploaded[1]),
		newFigure(scenario, "kaas-backup", "throughput, ratio to no backup", "1", note, ratios(throughput[1], throughput[0])),
		newFigure(scenario, "kaas-backup", "ack p99, ratio to no backup", "1", note, ratios(acks[1].p99, acks[0].p99))), nil
}

func (b bucket) empty(prefix string) error {
	objects, err := b.server.List(prefix)
	for key := range objects {
		err = errors.Join(err, b.server.Delete(key))
	}
	return err
}
