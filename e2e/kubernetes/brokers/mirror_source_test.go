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
	"kaas/e2e/process"
)

const mirroredPartitions = 6

// mirroredGroups are enough to have a coordinator on each broker. The first has a member.
var mirroredGroups = []string{"readers", "group-a", "group-b", "group-c"}

// source is a standalone broker that the cluster mirrors.
type source struct {
	t                     *testing.T
	cluster               *cluster
	address, data, config string
	process               *process.Process
}

// newSource starts the source with the topic, and makes it that of the brokers that start later.
func (c *cluster) newSource() *source {
	t, dir := c.t, c.t.TempDir()
	address, err := process.FreeAddress()
	must(t, err)
	s := &source{t: t, cluster: c, address: address}
	s.data, s.config = filepath.Join(dir, "data"), filepath.Join(dir, "server.properties")
	settings := fmt.Sprintf("listeners=PLAINTEXT://%s\nlog.dirs=%s\nhttp.address=\n"+
		"offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n"+
		"group.initial.rebalance.delay.ms=0\n", address, s.data)
	must(t, os.WriteFile(s.config, []byte(settings), 0o644))
	s.start()
	_, err = kadm.NewClient(s.client()).CreateTopic(t.Context(), mirroredPartitions, 1, nil, topic)
	must(t, err)

	clientFile := filepath.Join(dir, "source.properties")
	must(t, os.WriteFile(clientFile, []byte("bootstrap.servers="+address+"\n"), 0o644))
	c.settings = append(c.settings, "mirror.source.config="+clientFile, "mirror.sync.interval.ms=200")
	return s
}

func (s *source) start() {
	s.process = s.cluster.run("the source", os.Getenv("KAAS_BIN"), "broker", s.config)
	client := s.client()
	eventually(s.t, "the source serves", func() bool { return client.Ping(s.t.Context()) == nil })
}

func (s *source) client(options ...kgo.Opt) *kgo.Client {
	return s.cluster.client(append(options, kgo.SeedBrokers(s.address))...)
}

// beginEpoch restarts the source in a later leader epoch, as its restore from a bucket would.
// It gets the present logs.
func (s *source) beginEpoch(epoch int32, logs []*logcopy.Log) {
	s.process.Kill() // a clean stop would record the present epoch, and the start would insist on it
	for partition, log := range logs {
		path := filepath.Join(s.data, fmt.Sprint(topic, "-", partition), "leader-epoch-checkpoint")
		table := fmt.Sprintf("0\n2\n%d 0\n%d %d\n", log.LeaderEpoch, epoch, log.End)
		must(s.t, os.WriteFile(path, []byte(table), 0o644))
	}
	s.start()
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
