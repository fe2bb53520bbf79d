//go:build kubernetes

package coordinators

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"kaas/internal/testkit/testutil"
)

// copier copies the topic "input" to the topic of its name, in transactions that write to all partitions.
type copier struct {
	name    string // also its group and its transactional id
	options []kgo.Opt
	commits atomic.Int64
}

// run aborts every fourth transaction. After a broken connection it starts a new client, as an application
// would. No move or kill may make a broker answer with an error that clients do not retry.
func (p *copier) run(ctx context.Context, c *fixture) {
	for ctx.Err() == nil {
		session, err := kgo.NewGroupTransactSession(c.options(append(p.options,
			kgo.TransactionalID(p.name), kgo.ConsumerGroup(p.name), kgo.ConsumeTopics("input"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)...)
		if err != nil {
			c.t.Error(err)
			return
		}
		for n := 1; err == nil; n++ {
			err = p.copyOnce(ctx, session, n%4 != 0)
		}
		if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable && ctx.Err() == nil {
			c.t.Errorf("%s: %v", p.name, err)
		} else if ctx.Err() == nil {
			c.t.Logf("%s starts again: %v", p.name, err)
		}
		session.Close()
	}
}

func (p *copier) copyOnce(ctx context.Context, session *kgo.GroupTransactSession, commit bool) error {
	records := session.PollFetches(ctx).Records()
	if len(records) == 0 {
		return ctx.Err()
	}
	if err := session.Begin(); err != nil {
		return err
	}
	var copies []*kgo.Record
	for _, r := range records {
		for partition := range int32(partitions) {
			copies = append(copies, &kgo.Record{Topic: p.name, Partition: partition, Value: r.Value})
		}
	}
	if err := session.ProduceSync(ctx, copies...).FirstErr(); err != nil {
		return err
	}
	committed, err := session.End(ctx, kgo.TransactionEndTry(commit))
	if committed {
		p.commits.Add(1)
	}
	return err
}

// feed writes the numbers from 0 to "input" until stop, which returns how many there are.
func feed(c *fixture) (stop func() int) {
	client, stopped, count := c.client(), make(chan struct{}), make(chan int, 1)
	go func() {
		n := 0
		for tick := time.Tick(20 * time.Millisecond); ; n++ {
			select {
			case <-tick:
				client.Produce(context.Background(), &kgo.Record{Topic: "input", Partition: int32(n % partitions), Value: []byte(strconv.Itoa(n))}, nil)
			case <-stopped:
				count <- n
				return
			}
		}
	}()
	stop = sync.OnceValue(func() int { close(stopped); return <-count })
	c.t.Cleanup(func() { stop() })
	return stop
}

func TestExactlyOnceWhileCoordinatorsMoveAndDie(t *testing.T) {
	c := startCluster(t)
	copiers := []*copier{
		{name: "version-1", options: []kgo.Opt{kgo.MaxVersions(kversion.V3_7_0())}},
		{name: "version-2"},
		{name: "version-2-consumer", options: []kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer())}},
	}
	topics := []string{"input"}
	for _, p := range copiers {
		topics = append(topics, p.name)
	}
	c.createTopics(topics...)
	c.spread(0, topics...)
	stopFeed := feed(c)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for _, p := range copiers {
		running.Go(func() { p.run(ctx, c) })
	}
	progress := func() {
		for _, p := range copiers {
			before := p.commits.Load()
			eventually(t, p.name+" commits", func() bool { return p.commits.Load() >= before+3 })
		}
	}
	for shift := range testutil.Size[int32](2, 6) {
		progress()
		c.spread(shift, internalTopics[shift%2])
		c.spread(shift, topics...)
	}
	for node := range testutil.Size[int32](1, brokers) { // each is the coordinator of a third of all keys
		c.spread(0, internalTopics...)
		progress()
		c.kill(node)
		progress()
		c.Launch(node)
	}
	count := stopFeed()
	for _, p := range copiers {
		checkCopies(c, p.name, count)
		t.Logf("%s: %d records in %d transactions", p.name, count, p.commits.Load())
	}
}

// checkCopies reads until each partition has all numbers, and then up to the end. Those of one input
// partition must come once and in order.
func checkCopies(c *fixture, topic string, count int) {
	reader := c.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	var seen [partitions][partitions]int
	var position [partitions]int64
	total := 0
	eventually(c.t, fmt.Sprint("all copies in ", topic), func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), 200*time.Millisecond)
		defer cancel()
		for _, r := range reader.PollFetches(ctx).Records() {
			if position[r.Partition] = r.Offset + 1; r.Attrs.IsControl() {
				continue
			}
			n, err := strconv.Atoi(string(r.Value))
			must(c.t, err)
			next := &seen[r.Partition][n%partitions]
			if n/partitions != *next {
				c.t.Fatalf("%s-%d has %d at offset %d, want %d", topic, r.Partition, n, r.Offset, *next*partitions+n%partitions)
			}
			*next++
			total++
		}
		if total < count*partitions {
			return false
		}
		ends, err := c.admin.ListEndOffsets(c.t.Context(), topic)
		for p := range int32(partitions) {
			if end, ok := ends.Lookup(topic, p); err != nil || !ok || end.Err != nil || end.Offset > position[p] {
				return false // a transaction is open, or there is more
			}
		}
		return true
	})
}
