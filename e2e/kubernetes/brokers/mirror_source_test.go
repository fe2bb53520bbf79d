//go:build kubernetes

package brokers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/logcopy"
	"kaas/internal/testkit/harness"
)

const mirroredPartitions = 6

// mirroredGroups are enough to have a coordinator on each broker. The first has a member.
var mirroredGroups = []string{"readers", "group-a", "group-b", "group-c"}

// source is a standalone broker that the cluster mirrors.
type source struct {
	*harness.Broker
	t       *testing.T
	cluster *fixture
}

// newSource starts the source with the topic, and makes it that of the brokers that start later.
func (c *fixture) newSource() *source {
	t := c.t
	s := &source{t: t, cluster: c}
	s.Broker = harness.StartBroker(t, harness.Options{Settings: []string{
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"group.initial.rebalance.delay.ms=0",
	}})
	_, err := kadm.NewClient(s.client()).CreateTopic(t.Context(), mirroredPartitions, 1, nil, topic)
	must(t, err)

	clientFile := filepath.Join(s.Dir, "source.properties")
	must(t, os.WriteFile(clientFile, []byte("bootstrap.servers="+s.Address+"\n"), 0o644))
	c.Overrides = append(c.Overrides, "mirror.source.config="+clientFile, "mirror.sync.interval.ms=200")
	return s
}

func (s *source) client(options ...kgo.Opt) *kgo.Client {
	return s.cluster.client(append(options, kgo.SeedBrokers(s.Address))...)
}

// beginEpoch restarts the source in a later leader epoch, as its restore from a bucket would.
// It gets the present logs.
func (s *source) beginEpoch(epoch int32, logs []*logcopy.Log) {
	s.Kill() // a clean stop would record the present epoch, and the start would insist on it
	for partition, log := range logs {
		path := filepath.Join(s.LogDir, fmt.Sprint(topic, "-", partition), "leader-epoch-checkpoint")
		table := fmt.Sprintf("0\n2\n%d 0\n%d %d\n", log.LeaderEpoch, epoch, log.End)
		must(s.t, os.WriteFile(path, []byte(table), 0o644))
	}
	s.Start()
}

func runKaas(t *testing.T, arguments ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), os.Getenv("KAAS_BIN"), arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("kaas %v: %v\n%s", arguments, err, out)
	}
}

// startLoad runs a transactional producer, and a consumer that commits for all groups.
// The result ends them, and leaves no transaction open.
func (s *source) startLoad() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	producer := s.client(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	consumer := s.client(kgo.ConsumerGroup(mirroredGroups[0]), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit())
	var running sync.WaitGroup
	repeat := func(step func(n int) error) {
		for n := 0; ctx.Err() == nil; n++ {
			if err := step(n); err != nil && s.t.Context().Err() == nil {
				s.t.Errorf("the load on the source: %v", err)
				return
			}
			select {
			case <-ctx.Done():
			case <-time.After(50 * time.Millisecond): // the pace of the load
			}
		}
	}
	running.Go(func() {
		repeat(func(n int) error { return transact(s.t.Context(), producer, n%3 != 1) })
	})
	running.Go(func() {
		repeat(func(int) error { return s.commit(consumer, consumer.PollFetches(ctx)) })
	})
	stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		consumer.Close()
	})
	s.t.Cleanup(stop)
	return stop
}

// transact writes one record to each partition.
func transact(ctx context.Context, client *kgo.Client, commit bool) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for partition := range int32(mirroredPartitions) {
		value := fmt.Append(nil, time.Now().UnixNano())
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: value})
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

func (s *source) commit(consumer *kgo.Client, fetches kgo.Fetches) error {
	if fetches.NumRecords() == 0 {
		return nil
	}
	ctx, offsets := s.t.Context(), kadm.OffsetsFromFetches(fetches)
	err := consumer.CommitUncommittedOffsets(ctx)
	for _, group := range mirroredGroups[1:] {
		err = errors.Join(err, kadm.NewClient(consumer).CommitAllOffsets(ctx, group, offsets))
	}
	return err
}
