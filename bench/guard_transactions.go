package bench

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/bench/driver"
)

// sendTransactions commits transactions one after another. Each has one record for every partition,
// so its Produce waits for the coordinator. A latency lasts from the first record to the commit.
func (l guardLoad) sendTransactions(ctx context.Context, s *subject, count int) (run guardRun, err error) {
	client, err := impatientClient(s.address, kgo.TransactionalID("guard"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return run, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, driver.Patience)
	defer cancel()
	value := make([]byte, l.batchBytes)
	for range count {
		records := make([]*kgo.Record, l.partitions)
		for i := range records {
			records[i] = &kgo.Record{Topic: s.driver.Topic, Partition: int32(i), Value: value}
		}
		if err := client.BeginTransaction(); err != nil {
			return run, err
		}
		began := time.Now()
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return run, err
		}
		if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return run, err
		}
		run.acks = append(run.acks, time.Since(began))
		run.bytes += float64(len(records) * len(value))
	}
	slices.Sort(run.acks)
	return run, nil
}
