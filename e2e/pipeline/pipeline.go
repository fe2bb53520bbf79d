// Package pipeline is a load for tests of backups: a producer, exactly-once processors and a
// compacted table, with the check of what a restored broker must show of them.
package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

const (
	partitions = 3
	tableKeys  = 7
	// spareRestarts are for moves of a coordinator, and for the final loss of the broker.
	spareRestarts = 2
	// The topics. Each partition of input has the numbers from 0 on. Its processor copies them to
	// output and table, and commits its offset, in one transaction.
	input, output, table, expiring = "input", "output", "table", "expiring"
)

// MaxKills is how often a test may kill the broker. Each kill can cost a processor its client.
func MaxKills() int { return testutil.Size(2, 20) }

// Connect returns a client that is closed with the test.
type Connect func(...kgo.Opt) *kgo.Client

// Progress is how many numbers of each partition were acknowledged.
type Progress struct{ Produced, Processed [partitions]int64 }

// Load runs until Stop.
type Load struct {
	t                   *testing.T
	produced, processed [partitions]atomic.Int64
	// Stop ends the load and leaves transactions as they are.
	Stop func()
}

// Start creates the topics and starts the load.
func Start(t *testing.T, connect Connect) *Load {
	admin := kadm.NewClient(connect())
	admin.SetTimeoutMillis(60_000)
	for name, config := range map[string]map[string]*string{
		input: nil, output: {"segment.ms": new("200")},
		table:    {"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0.01")},
		expiring: {"retention.ms": new("200"), "segment.ms": new("100"), "file.delete.delay.ms": new("0")},
	} {
		_, err := admin.CreateTopic(t.Context(), partitions, 1, config, name)
		process.Must(t, err)
	}
	_, err := admin.FetchOffsets(t.Context(), name(0)) // creates __consumer_offsets
	process.Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	producer := connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	all := []*kgo.Client{producer}
	l := &Load{t: t, Stop: sync.OnceFunc(func() {
		cancel()
		for _, client := range all {
			client.Close() // or it would wait for ever for the response of a dead broker
		}
		running.Wait()
	})}
	for p := range int32(partitions) {
		running.Go(func() {
			for n := int64(0); ctx.Err() == nil; n++ {
				if err := producer.ProduceSync(ctx, record(input, p, n), record(expiring, p, n)).FirstErr(); err != nil {
					if ctx.Err() == nil {
						t.Errorf("produce: %v", err)
					}
					return
				}
				l.produced[p].Store(n + 1)
				time.Sleep(time.Millisecond)
			}
		})
		// connect may only be called on the test's goroutine.
		clients := make([]*kgo.Client, 1+MaxKills()+spareRestarts)
		for i := range clients {
			clients[i] = processor(connect, p)
		}
		all = append(all, clients...)
		running.Go(func() {
			if err := l.processWithRestarts(ctx, clients, p); ctx.Err() == nil {
				t.Errorf("processor %d: %v", p, err)
			}
		})
	}
	t.Cleanup(l.Stop)
	return l
}

func record(topic string, partition int32, n int64) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, n%tableKeys), Value: fmt.Append(nil, n)}
}

func name(p int32) string { return fmt.Sprint("processor-", p) }

// processor 0 keeps its epoch from one transaction to the next, as clients before Kafka 4 do.
func processor(connect Connect, p int32) *kgo.Client {
	versions := kversion.V3_6_0()
	if p > 0 {
		versions = kversion.Stable()
	}
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 3)
	return connect(kgo.TransactionalID(name(p)), kgo.MaxVersions(versions), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
}

// processWithRestarts does what an application does when its client gives up on a coordinator that is
// failing over: it goes on with a new client, from the committed offset.
func (l *Load) processWithRestarts(ctx context.Context, clients []*kgo.Client, p int32) (err error) {
	for i, client := range clients {
		if i > 0 {
			l.t.Logf("processor %d restarts after %v", p, err)
			for l.resume(ctx, client, p) != nil && ctx.Err() == nil {
				time.Sleep(100 * time.Millisecond)
			}
		}
		err = l.process(ctx, client, p)
		if refusal, ok := errors.AsType[*kerr.Error](err); ctx.Err() != nil || ok && !refusal.Retriable {
			return err
		}
	}
	return err
}

// resume ends the predecessor's transaction, and learns its outcome.
func (l *Load) resume(ctx context.Context, client *kgo.Client, p int32) error {
	if _, _, err := client.ProducerID(ctx); err != nil {
		return err
	}
	offsets, err := kadm.NewClient(client).FetchOffsets(kadm.RequireStable(ctx), name(p))
	if err = cmp.Or(err, offsets.Error()); err == nil {
		committed, _ := offsets.Lookup(input, p)
		l.processed[p].Store(max(committed.At, 0))
	}
	return err
}

// process aborts every fifth transaction, and then repeats its numbers.
func (l *Load) process(ctx context.Context, client *kgo.Client, p int32) error {
	for round := 1; ctx.Err() == nil; round++ {
		from, to := l.processed[p].Load(), l.produced[p].Load()
		if from == to {
			time.Sleep(time.Millisecond)
			continue
		}
		var records []*kgo.Record
		for n := from; n < to; n++ {
			records = append(records, record(output, p, n), record(table, (p+1)%partitions, n))
		}
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		commit := sendOffset(ctx, client, p, to) && round%5 != 0
		if err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
			return err
		}
		if commit {
			l.processed[p].Store(to)
		}
	}
	return nil
}

func sendOffset(ctx context.Context, client *kgo.Client, p int32, offset int64) bool {
	id, epoch, err := client.ProducerID(ctx)
	if err != nil {
		return false
	}
	added, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: name(p), ProducerID: id, ProducerEpoch: epoch, Group: name(p)}).RequestWith(ctx, client)
	if err != nil || added.ErrorCode != 0 {
		return false
	}
	sent, err := (&kmsg.TxnOffsetCommitRequest{TransactionalID: name(p), Group: name(p), ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: input, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: p, Offset: offset, LeaderEpoch: -1}}}},
	}).RequestWith(ctx, client)
	return err == nil && sent.Topics[0].Partitions[0].ErrorCode == 0
}

func (l *Load) progress() (now Progress) {
	for p := range partitions {
		now.Produced[p], now.Processed[p] = l.produced[p].Load(), l.processed[p].Load()
	}
	return now
}

// Advance waits until each processor has committed n more numbers.
func (l *Load) Advance(n int64) (now Progress) {
	l.t.Helper()
	before := l.progress()
	process.Eventually(l.t, "the processors commit", func() bool {
		now = l.progress()
		for p := range partitions {
			if now.Processed[p] < before.Processed[p]+n {
				return l.t.Failed()
			}
		}
		return true
	})
	return now
}

// Check requires of a restored broker that it has what was acknowledged, that no transaction hangs,
// and that output, table and committed offsets agree.
func Check(t *testing.T, connect Connect, acknowledged Progress) {
	t.Helper()
	process.Must(t, Violation(t, connect, acknowledged))
}

// Violation returns the first requirement of [Check] that a broker fails, or nil.
func Violation(t *testing.T, connect Connect, acknowledged Progress) error {
	t.Helper()
	admin := kadm.NewClient(connect())
	for p := range int32(partitions) {
		_, _, err := processor(connect, p).ProducerID(t.Context()) // ends the predecessor's transaction
		process.Must(t, err)
	}
	process.Eventually(t, "no transaction is open", func() bool {
		topics := []string{output, table, "__consumer_offsets"}
		stable, err := admin.ListCommittedOffsets(t.Context(), topics...)
		ends, endErr := admin.ListEndOffsets(t.Context(), topics...)
		settled := err == nil && endErr == nil && stable.Error() == nil && ends.Error() == nil
		ends.Each(func(end kadm.ListedOffset) {
			settled = settled && stable[end.Topic][end.Partition].Offset == end.Offset
		})
		return settled
	})
	read := readAll(t, connect)
	for p := range int32(partitions) {
		offsets, err := admin.FetchOffsets(t.Context(), name(p))
		process.Must(t, err)
		committed, in, out := offsets[input][p].At, read[input][p], read[output][p]
		if int64(len(in)) < max(acknowledged.Produced[p], committed) || committed < acknowledged.Processed[p] || int64(len(out)) != committed {
			return fmt.Errorf("partition %d has %d inputs, %d outputs and the offset %d; acknowledged: %+v", p, len(in), len(out), committed, acknowledged)
		}
		for _, numbers := range [][]int64{in, out} {
			for i, n := range numbers {
				if n != int64(i) {
					return fmt.Errorf("partition %d has %d in the place of %d", p, n, i)
				}
			}
		}
		var latest [tableKeys]int64
		for _, n := range read[table][(p+1)%partitions] {
			latest[n%tableKeys] = n
		}
		for n := max(committed-tableKeys, 0); n < committed; n++ {
			if latest[n%tableKeys] != n {
				return fmt.Errorf("the table of processor %d is %v at offset %d", p, latest, committed)
			}
		}
	}
	return nil
}

// readAll reads with read_committed up to a last record that it writes.
func readAll(t *testing.T, connect Connect) map[string]*[partitions][]int64 {
	read := map[string]*[partitions][]int64{input: {}, output: {}, table: {}, expiring: {}}
	client := connect(kgo.ConsumeTopics(input, output, table, expiring), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(50*time.Millisecond))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var last []*kgo.Record
	for topic := range read {
		for p := range int32(partitions) {
			last = append(last, record(topic, p, -1))
		}
	}
	process.Must(t, client.ProduceSync(ctx, last...).FirstErr())
	for left := 3 * partitions; left > 0; {
		fetches := client.PollFetches(ctx)
		process.Must(t, ctx.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			n, err := strconv.ParseInt(string(r.Value), 10, 64)
			if process.Must(t, err); n >= 0 {
				read[r.Topic][r.Partition] = append(read[r.Topic][r.Partition], n)
			} else if r.Topic != expiring && slices.ContainsFunc(last, func(l *kgo.Record) bool { // not that of an earlier check
				return l.Topic == r.Topic && l.Partition == r.Partition && l.Offset == r.Offset
			}) {
				left--
			}
		})
	}
	return read
}
