//go:build kubernetes

package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const loadPartitions = 3

// load keeps an idempotent producer, a transactional producer and a consumer group busy on one
// topic, and remembers everything that the broker acknowledged. The clients retry what is
// retriable, and any error that reaches the application fails the test.
type load struct {
	d     *deployment
	topic string // also the group's name and the transactional id
	id    kadm.TopicID

	produced, transactions, commits atomic.Int64
	stopping                        chan struct{}
	workers                         sync.WaitGroup

	mu           sync.Mutex
	acknowledged map[position]string // without aborted records
	committed    map[int32]int64     // offsets of the group
	failure      error
}

type position struct {
	partition int32
	offset    int64
}

// newLoad prepares a load for a topic with loadPartitions partitions.
func (d *deployment) newLoad(topic string) *load {
	d.t.Helper()
	return &load{d: d, topic: topic, id: d.awaitTopic(topic, loadPartitions), acknowledged: map[position]string{}, committed: map[int32]int64{}}
}

// startLoad creates a topic and returns when all clients have made progress on it.
func (d *deployment) startLoad(topic string) *load {
	d.t.Helper()
	d.createTopic(topic, loadPartitions)
	l := d.newLoad(topic)
	l.start()
	return l
}

// filledTopic creates a topic with records, transactions and committed offsets.
func (d *deployment) filledTopic(topic string) *load {
	d.t.Helper()
	l := d.startLoad(topic)
	l.stop()
	return l
}

func (l *load) start() {
	l.d.t.Helper()
	l.stopping = make(chan struct{})
	l.repeat(l.produce)
	l.repeat(l.transact, kgo.TransactionalID(l.topic), kgo.TransactionTimeout(patience))
	l.repeat(l.consume, kgo.ConsumerGroup(l.topic), kgo.ConsumeTopics(l.topic), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	l.progress()
}

// repeat runs a step with a client of its own, at a pace that leaves the CPU to the servers.
func (l *load) repeat(step func(context.Context, *kgo.Client) error, options ...kgo.Opt) {
	client := l.d.client(append(options, kgo.DefaultProduceTopic(l.topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryTimeout(patience), kgo.RequestRetries(1000), kgo.Dialer(dialPatiently))...)
	ctx, stopping := l.d.t.Context(), l.stopping
	l.workers.Go(func() {
		defer client.Close()
		pace := time.NewTicker(40 * time.Millisecond)
		defer pace.Stop()
		for {
			select {
			case <-stopping:
				return
			case <-pace.C:
			}
			if err := step(ctx, client); err != nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.failure = errors.Join(l.failure, err)
				return
			}
		}
	})
}

// dialPatiently waits for a broker that restarts. franz-go gives up a coordinator request when the
// only broker refuses the connection, which would leave a transaction's outcome unknown.
func dialPatiently(ctx context.Context, network, address string) (net.Conn, error) {
	for {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return conn, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (l *load) send(ctx context.Context, client *kgo.Client, label string) ([]*kgo.Record, error) {
	var records []*kgo.Record
	for i := range 2 * loadPartitions {
		records = append(records, kgo.StringRecord(fmt.Sprintf("%s %s %d", l.d.first.Address, label, i)))
	}
	return records, client.ProduceSync(ctx, records...).FirstErr()
}

func (l *load) remember(records []*kgo.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, record := range records {
		at := position{record.Partition, record.Offset}
		if earlier, taken := l.acknowledged[at]; taken {
			return fmt.Errorf("%+v was acknowledged for %q and for %q", at, earlier, record.Value)
		}
		l.acknowledged[at] = string(record.Value)
	}
	return nil
}

func (l *load) produce(ctx context.Context, client *kgo.Client) error {
	records, err := l.send(ctx, client, fmt.Sprint("plain ", l.produced.Load()))
	if err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	defer l.produced.Add(1)
	return l.remember(records)
}

// transact runs one transaction. Every third is aborted.
func (l *load) transact(ctx context.Context, client *kgo.Client) error {
	number := l.transactions.Load()
	commit := number%3 != 1
	if err := client.BeginTransaction(); err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	records, err := l.send(ctx, client, fmt.Sprint("transaction ", number))
	if err != nil {
		return fmt.Errorf("produce in a transaction: %w", err)
	}
	if err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
		return fmt.Errorf("end a transaction: %w", err)
	}
	defer l.transactions.Add(1)
	if !commit {
		return nil
	}
	return l.remember(records)
}

func (l *load) consume(ctx context.Context, client *kgo.Client) error {
	poll, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	fetches := client.PollFetches(poll)
	for _, failed := range fetches.Errors() {
		// The client reports a lost session and joins again, as after a restart of the broker.
		if _, rejoins := errors.AsType[*kgo.ErrGroupSession](failed.Err); !rejoins && !errors.Is(failed.Err, context.DeadlineExceeded) {
			return fmt.Errorf("fetch: %w", failed.Err)
		}
	}
	records := fetches.Records()
	if len(records) == 0 {
		return nil
	}
	if err := client.CommitRecords(ctx, records...); err != nil {
		return fmt.Errorf("commit offsets: %w", err)
	}
	defer l.commits.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, record := range records {
		l.committed[record.Partition] = record.Offset + 1
	}
	return nil
}

// progress waits until each client has completed several more steps.
func (l *load) progress() {
	l.d.t.Helper()
	for name, counter := range map[string]*atomic.Int64{"produce": &l.produced, "transactions": &l.transactions, "offset commits": &l.commits} {
		goal := counter.Load() + 4
		l.d.await(name+" on "+l.topic+" go on", func() error {
			l.checkNoFailure()
			return expect("progress", counter.Load() >= goal, true)
		})
	}
}

func (l *load) checkNoFailure() {
	l.d.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		l.d.t.Fatalf("a client of %s failed: %v", l.topic, l.failure)
	}
}

// stop lets each client finish its step, so that the outcome of every request is known.
func (l *load) stop() {
	l.d.t.Helper()
	close(l.stopping)
	var done atomic.Bool
	go func() { l.workers.Wait(); done.Store(true) }()
	l.d.await("the clients of "+l.topic+" stop", func() error { return expect("stopped", done.Load(), true) })
	l.checkNoFailure()
}

// finish checks that the load still makes progress, then stops and verifies it.
func (l *load) finish() {
	l.d.t.Helper()
	l.progress()
	l.stop()
	l.verify()
}

// verify checks a stopped load: the topic has its id, every acknowledged record at its offset and
// no other, and the group has its offsets.
func (l *load) verify() {
	t := l.d.t
	t.Helper()
	must(t, expect("the id of "+l.topic, l.d.awaitTopic(l.topic, loadPartitions), l.id))
	ctx := l.d.context()
	ends, err := l.d.admin.ListEndOffsets(ctx, l.topic)
	must(t, cmp.Or(err, ends.Error()))
	unread := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			unread[end.Partition] = end.Offset
		}
	})
	reader := l.d.client(kgo.ConsumeTopics(l.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	defer reader.Close()
	found := 0
	for len(unread) > 0 {
		fetches := reader.PollFetches(ctx)
		must(t, fetches.Err())
		for record := range fetches.RecordsAll() {
			if record.Offset+1 >= unread[record.Partition] {
				delete(unread, record.Partition)
			}
			if at := (position{record.Partition, record.Offset}); !record.Attrs.IsControl() {
				must(t, expect(fmt.Sprintf("the record of %s at %+v", l.topic, at), string(record.Value), l.acknowledged[at]))
				found++
			}
		}
	}
	must(t, expect("the number of records in "+l.topic, found, len(l.acknowledged)))
	// A restore brings the offsets back just after the records.
	l.d.await("group "+l.topic+" has its offsets", func() error {
		offsets, err := l.d.admin.FetchOffsets(ctx, l.topic)
		for partition, want := range l.committed {
			got, _ := offsets.Lookup(l.topic, partition)
			err = cmp.Or(err, got.Err, expect(fmt.Sprint("the offset of partition ", partition), got.At, want))
		}
		return err
	})
	t.Logf("%s has all %d acknowledged records", l.topic, found)
}

// restore brings the topic back from the trash, verifies it and checks that it takes load again.
func (l *load) restore(flags ...string) {
	l.d.t.Helper()
	l.d.kaas(append([]string{"trash", "restore", l.topic}, flags...)...)
	l.d.await(l.topic+" has its old id", func() error {
		topic, err := l.d.topic(l.topic)
		return cmp.Or(err, expect("the id", topic.ID, l.id))
	})
	l.verify()
	must(l.d.t, expect("retention.ms", l.d.retentionOf(l.topic), retention))
	l.start()
	l.finish()
}
