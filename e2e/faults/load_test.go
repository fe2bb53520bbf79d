//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/faults/history"
	"kaas/e2e/workqueue"
)

const (
	ledger = "ledger" // keeps the records of idempotent producers; the source of the pipeline and the share groups
	copies = "copies" // the pipeline's sink
	table  = "table"  // compacted
	window = "window" // with a short retention
	direct = "direct" // written by the probes

	retention = 15 * time.Second
	// largeRecord is too large for the commit journal, so it is synced in its segment.
	largeRecord = 300 << 10
)

var partitionCounts = map[string]int32{ledger: 6, copies: 3, table: 3, window: 3, direct: 6}

func partitionsOf(topics ...string) (partitions []history.Partition) {
	for _, topic := range topics {
		for index := range partitionCounts[topic] {
			partitions = append(partitions, history.Partition{Topic: topic, Index: index})
		}
	}
	return partitions
}

// load is the clients of a run and what they have seen.
type load struct {
	*run
	seed     uint64
	admin    *kgo.Client
	topicIDs map[string][16]byte

	// The writers stop first, so that the consumers and the pipeline can reach the ends of the logs.
	writing, reading         context.Context
	stopWriting, stopReading context.CancelFunc
	writers, readers         sync.WaitGroup
	nextOffset               atomic.Int64

	mu      sync.Mutex
	history history.History
	// succeeded has, for each activity, when its latest successful operation began.
	succeeded map[string]time.Duration
	views     [brokerCount]view
}

// connect waits for the brokers, and returns a load without topics and clients.
func (r *run) connect(seed uint64) *load {
	l := &load{run: r, seed: seed, admin: r.client("admin"), topicIDs: map[string][16]byte{}, succeeded: map[string]time.Duration{}}
	l.history = history.History{
		Source: ledger, Sink: copies, Logs: map[history.Partition]*history.Log{},
		Offsets: map[string][]history.OffsetOp{}, PipelineOffsets: map[string][]history.OffsetOp{}, Queues: map[string][]history.Delivery{},
	}
	l.writing, l.stopWriting = context.WithCancel(r.ctx)
	l.reading, l.stopReading = context.WithCancel(r.ctx)
	r.t.Cleanup(func() {
		r.abort(errors.New("the test has ended"))
		l.writers.Wait()
		l.readers.Wait()
		l.admin.Close()
	})
	r.await("all brokers have joined", func() error {
		metadata, err := kadm.NewClient(l.admin).BrokerMetadata(r.ctx)
		if err == nil && len(metadata.Brokers) != brokerCount {
			err = fmt.Errorf("the brokers are %v", metadata.Brokers.NodeIDs())
		}
		return err
	})
	return l
}

// newLoad creates the topics and starts the probes.
func (r *run) newLoad(seed uint64) *load {
	l := r.connect(seed)
	l.createTopic(ledger, history.Log{}, nil)
	l.createTopic(direct, history.Log{}, nil)
	l.createTopic(copies, history.Log{Transactional: true}, nil)
	l.createTopic(table, history.Log{Compacted: true}, map[string]*string{"cleanup.policy": new("compact"), "segment.ms": r.milliseconds(2 * time.Second)})
	l.createTopic(window, history.Log{Retention: r.pace * retention}, map[string]*string{"retention.ms": r.milliseconds(retention), "segment.ms": r.milliseconds(2 * time.Second)})
	r.must(context.Cause(r.ctx))
	for _, b := range r.brokers {
		l.startProbes(b)
	}
	return l
}

// startProbesOnly starts the probes and waits until they write to all their partitions.
func (r *run) startProbesOnly() *load {
	l := r.newLoad(0)
	var activities []string
	for _, partition := range partitionsOf(direct) {
		activities = append(activities, "produce to "+partition.String())
	}
	l.awaitActivities("the probes make progress", activities)
	return l
}

// startLoad starts all clients and waits until they make progress.
func (r *run) startLoad(seed uint64) *load {
	l := r.newLoad(seed)
	l.createQueues()
	l.startQueues()
	for i := range uint64(2) {
		l.writers.Go(func() { l.produce(fmt.Sprint("producer-", i), l.random(10+i)) })
		l.readers.Go(func() { l.copyRecords(fmt.Sprint("pipeline-", i), l.random(20+i)) })
	}
	l.readers.Go(func() { l.consume("consumer", kgo.ReadUncommitted(), ledger, table, window, direct) })
	l.readers.Go(func() { l.consume("committed-consumer", kgo.ReadCommitted(), ledger, copies) })
	l.awaitRecovery()
	r.must(context.Cause(r.ctx))
	return l
}

// random returns one of the independent random sequences of the seed.
func (l *load) random(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(l.seed, stream)) }

func (l *load) createTopic(name string, kind history.Log, configs map[string]*string) {
	admin := kadm.NewClient(l.admin)
	l.await("the topic "+name+" exists", func() error {
		if _, err := admin.CreateTopic(l.ctx, partitionCounts[name], -1, configs, name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		topics, err := admin.ListTopics(l.ctx, name)
		if err != nil {
			return err
		}
		l.topicIDs[name] = topics[name].ID
		return topics.Error()
	})
	for _, partition := range partitionsOf(name) {
		log := kind
		log.Reads = map[string][]history.Record{}
		l.history.Logs[partition] = &log
	}
}

// beginWrite notes a write before it is sent. The returned function notes its acknowledgement.
func (l *load) beginWrite(partition history.Partition, write history.Write, activities ...string) (acked func(offset int64)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	log := l.history.Logs[partition]
	index := len(log.Writes)
	write.Call = l.now()
	log.Writes = append(log.Writes, write)
	return func(offset int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		w := &log.Writes[index]
		w.Acked, w.Offset, w.Return = true, offset, l.now()
		for _, activity := range activities {
			l.succeeded[activity] = max(l.succeeded[activity], w.Call)
		}
	}
}

func (l *load) noteSuccess(activity string, began time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.succeeded[activity] = max(l.succeeded[activity], began)
}

// produce runs an idempotent producer that retries for ever, so no error may reach it.
func (l *load) produce(name string, random *rand.Rand) {
	client := l.client(name, kgo.StopProducerOnDataLossDetected())
	defer client.Close()
	partitions := partitionsOf(ledger, table, window)
	for n := 0; pause(l.writing, l.pace*25*time.Millisecond); n++ {
		partition := partitions[n%len(partitions)]
		write := history.Write{ID: fmt.Sprint(name, "/", n), Key: fmt.Sprint("key-", random.IntN(20)), Producer: name}
		size := random.IntN(2000)
		if random.IntN(200) == 0 {
			size = largeRecord
		}
		record := &kgo.Record{Topic: partition.Topic, Partition: partition.Index, Key: []byte(write.Key), Value: append([]byte(write.ID+" "), make([]byte, size)...)}
		acked := l.beginWrite(partition, write, "produce to "+partition.String())
		client.Produce(l.ctx, record, func(record *kgo.Record, err error) {
			if err == nil {
				acked(record.Offset)
			} else if l.ctx.Err() == nil {
				l.abort(fmt.Errorf("%s failed to write %s to %v: %w", name, write.ID, partition, err))
			}
		})
	}
	l.await(name+" has all acknowledgements", func() error {
		if n := client.BufferedProduceRecords(); n > 0 {
			return fmt.Errorf("%d records wait", n)
		}
		return nil
	})
}

func recordOf(record *kgo.Record) history.Record {
	return history.Record{Offset: record.Offset, Epoch: record.LeaderEpoch, ID: workqueue.ID(record), Key: string(record.Key)}
}

// consume follows the ends of topics, so it sees records that a later leader might not have.
func (l *load) consume(name string, isolation kgo.IsolationLevel, topics ...string) {
	client := l.client(name, kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(isolation), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	l.consumeWith(l.reading, client, name)
}

// consumeWith closes the client when the context ends.
func (l *load) consumeWith(ctx context.Context, client *kgo.Client, name string) {
	defer client.Close()
	for pause(ctx, l.slowdown*20*time.Millisecond) {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(topic string, partition int32, err error) {
			l.trace("%s: %s-%d: %v", name, topic, partition, err)
		})
		l.mu.Lock()
		for record := range fetches.RecordsAll() {
			partition := history.Partition{Topic: record.Topic, Index: record.Partition}
			reads := l.history.Logs[partition].Reads
			reads[name] = append(reads[name], recordOf(record))
			l.succeeded["consume "+partition.String()] = l.now()
		}
		l.mu.Unlock()
	}
}

// copyRecords is one member of the exactly-once pipeline. After an error it starts again, as an
// application would.
func (l *load) copyRecords(name string, random *rand.Rand) {
	for pause(l.reading, l.slowdown*200*time.Millisecond) {
		session, err := kgo.NewGroupTransactSession(l.clientOptions(name, kgo.WithContext(l.ctx),
			kgo.TransactionalID(name), kgo.TransactionTimeout(l.slowdown*10*time.Second), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.ConsumerGroup(pipelineGroup), kgo.ConsumeTopics(ledger), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.SessionTimeout(l.slowdown*6*time.Second), kgo.RebalanceTimeout(l.slowdown*6*time.Second), kgo.HeartbeatInterval(l.slowdown*500*time.Millisecond))...)
		if err != nil {
			l.abort(err)
			return
		}
		// This aborts what the last session has left open, which would block the fetch of offsets.
		_, _, err = session.Client().ProducerID(l.reading)
		for err == nil && pause(l.reading, l.pace*100*time.Millisecond) {
			err = l.transact(session, random.IntN(10) > 0)
		}
		l.trace("%s ends its session: %v", name, err)
		session.Close()
	}
}

func (l *load) transact(session *kgo.GroupTransactSession, commit bool) error {
	fetches := session.PollFetches(l.reading)
	if fetches.NumRecords() == 0 {
		return nil // the client recovers from fetch and group errors by itself
	}
	began := l.now()
	if err := session.Begin(); err != nil {
		return err
	}
	var records []*kgo.Record
	for record := range fetches.RecordsAll() {
		records = append(records, &kgo.Record{Topic: copies, Partition: record.Partition % partitionCounts[copies], Value: []byte(recordOf(record).ID)})
	}
	// An idempotent batch in flight ignores its context, and waits for ever for a destroyed cluster.
	produced := make(chan error, 1)
	go func() { produced <- session.ProduceSync(l.ctx, records...).FirstErr() }()
	select {
	case err := <-produced:
		if err != nil {
			return fmt.Errorf("produce: %w", err)
		}
	case <-l.ctx.Done():
		return context.Cause(l.ctx)
	}
	committed, err := session.End(l.ctx, kgo.TransactionEndTry(commit))
	if committed {
		l.noteSuccess("commit a transaction", began)
	}
	if err != nil {
		return fmt.Errorf("end of the transaction (commit: %t): %w", commit, err)
	}
	return nil
}

// awaitActivities waits until each activity has succeeded with an operation that began after this call.
func (l *load) awaitActivities(what string, activities []string) {
	since := l.now()
	l.await(what, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		activities = slices.DeleteFunc(activities, func(activity string) bool { return l.succeeded[activity] > since })
		if len(activities) > 0 {
			return fmt.Errorf("they cannot %q", activities)
		}
		return nil
	})
}

// awaitClients waits until every partition, every group and the pipeline have made progress.
func (l *load) awaitClients() {
	activities := append(queueActivities(), "commit a transaction")
	for _, partition := range partitionsOf(ledger, table, window, direct) {
		activities = append(activities, "produce to "+partition.String())
	}
	for partition := range l.history.Logs {
		activities = append(activities, "consume "+partition.String())
	}
	for _, group := range groups {
		activities = append(activities, "commit in "+group)
	}
	l.awaitActivities("the clients make progress", activities)
}

// awaitRecovery waits until each broker knows all brokers, and the clients make progress.
func (l *load) awaitRecovery() {
	since := l.now()
	l.await("all brokers are members", func() error {
		for _, b := range l.brokers {
			if v := l.view(b); v.asked < since || v.brokers != brokerCount {
				return fmt.Errorf("%s last answered at %v, with %d brokers", b.name, v.asked, v.brokers)
			}
		}
		return nil
	})
	l.awaitClients()
}
