package mirror_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/mirror/report"
	"kaas/server"
)

var must = testutil.Must

// broker is a standalone kaas with a client.
type broker struct {
	*server.Embedded
	t       *testing.T
	dir     string
	address string
	client  *kgo.Client
	admin   *kadm.Client
}

func startBroker(t *testing.T, settings ...string) *broker {
	return startBrokerIn(t, testutil.MemoryDir(t), settings...)
}

func startBrokerIn(t *testing.T, dir string, settings ...string) *broker {
	t.Helper()
	settings = append([]string{
		"log.dirs=" + dir, "group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false",
		"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1",
	}, settings...)
	cfg, _, err := config.LoadBroker(nil, nil, server.EmbeddedSettings(settings...))
	must(t, err)
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	e, err := server.StartEmbedded(t.Context(), server.Options{Config: cfg, Logger: logger, LogLevel: new(slog.LevelVar), Version: "test"})
	must(t, err)
	t.Cleanup(func() { must(t, e.Close()) })
	b := &broker{Embedded: e, t: t, dir: dir, address: e.Addr("PLAINTEXT").String()}
	b.client = b.newClient()
	b.admin = kadm.NewClient(b.client)
	return b
}

func (b *broker) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(b.address), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
	}, options...)...)
	must(b.t, err)
	b.t.Cleanup(client.Close)
	return client
}

func (b *broker) request(request kmsg.Request) kmsg.Response {
	b.t.Helper()
	var response kmsg.Response
	testutil.Eventually(b.t, func() (err error) { // the first attempt after a restart fails
		response, err = b.client.SeedBrokers()[0].Request(b.t.Context(), request)
		return err
	})
	return response
}

func (b *broker) create(topic string, partitions int32, settings ...string) {
	b.t.Helper()
	values := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	_, err := b.admin.CreateTopic(b.t.Context(), partitions, 1, values, topic)
	must(b.t, err)
}

// set changes a key of a topic, or removes it if the setting has no value.
func (b *broker) set(topic, setting string) {
	b.t.Helper()
	key, value, has := strings.Cut(setting, "=")
	change := kadm.AlterConfig{Name: key, Value: &value}
	if !has {
		change = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key}
	}
	results, err := b.admin.AlterTopicConfigs(b.t.Context(), []kadm.AlterConfig{change}, topic)
	must(b.t, err)
	must(b.t, results[0].Err)
}

func (b *broker) overrides(topic string) map[string]string {
	described, err := b.admin.DescribeTopicConfigs(b.t.Context(), topic)
	must(b.t, err)
	values := map[string]string{}
	for _, c := range described[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			values[c.Key] = c.MaybeValue()
		}
	}
	return values
}

// produce writes each value as a batch, with itself as the key.
func (b *broker) produce(topic string, partition int32, values ...string) {
	b.t.Helper()
	for _, value := range values {
		record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(value), Value: []byte(value)}
		must(b.t, b.client.ProduceSync(b.t.Context(), record).FirstErr())
	}
}

func (b *broker) trim(topic string, partition int32, offset int64) {
	b.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, partition, offset, -1)
	results, err := b.admin.DeleteRecords(b.t.Context(), offsets)
	must(b.t, err)
	must(b.t, results.Error())
}

func (b *broker) describe(topic string) kmsg.MetadataResponseTopic {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	return b.request(request).(*kmsg.MetadataResponse).Topics[0]
}

func (b *broker) listOffset(topic string, partition int32, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = partition, timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
	return b.request(request).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

func (b *broker) fetch(topic string, partition int32, offset int64) kmsg.FetchResponseTopicPartition {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: b.describe(topic).TopicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	return b.request(request).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

// contents is a partition's log start, its high watermark and its batches other than fillers.
type contents struct {
	start, end int64
	batches    string
}

func (b *broker) contents(topic string, partition int32) (contents, error) {
	earliest, latest := b.listOffset(topic, partition, -2), b.listOffset(topic, partition, -1)
	if err := kerr.ErrorForCode(max(earliest.ErrorCode, latest.ErrorCode)); err != nil {
		return contents{}, err
	}
	var batches bytes.Buffer
	for offset := earliest.Offset; offset < latest.Offset; {
		fetched := b.fetch(topic, partition, offset)
		if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
			return contents{}, err
		}
		for v, rest, err := batch.Next(fetched.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
			if !v.IsFiller() {
				batches.Write(v)
			}
			offset = v.LastOffset() + 1
		}
	}
	return contents{earliest.Offset, latest.Offset, batches.String()}, nil
}

func (b *broker) report() *report.Report {
	b.t.Helper()
	metadata := b.request(kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse)
	r, err := report.Parse(b.request(report.Request(metadata.Brokers[0].NodeID)).(*kmsg.DescribeConfigsResponse))
	must(b.t, err)
	return r
}

func (b *broker) awaitReport(what string, holds func(*report.Report) bool) (r *report.Report) {
	b.t.Helper()
	testutil.Eventually(b.t, func() error {
		if r = b.report(); !holds(r) {
			return fmt.Errorf("waiting for %s: %+v, %+v", what, r, r.Sync)
		}
		return nil
	})
	return r
}

// awaitState waits for a state whose reason has the given text.
func (b *broker) awaitState(topic string, index int32, state report.State, reason string) (found report.Partition) {
	b.t.Helper()
	b.awaitReport(fmt.Sprintf("%s-%d to be %s: %s", topic, index, state, reason), func(r *report.Report) bool {
		return slices.ContainsFunc(r.Partitions, func(p report.Partition) bool {
			found = p
			return p.Topic == topic && p.Index == index && p.State == state && strings.Contains(p.Reason, reason)
		})
	})
	return found
}

func (b *broker) awaitProblem(text string) {
	b.t.Helper()
	b.awaitReport(text, func(r *report.Report) bool {
		return strings.Contains(strings.Join(append(r.Sync.Problems, r.Sync.GroupsProblem), "\n"), text)
	})
}

// awaitSync waits for a whole copy of topics and group offsets that begins after the call.
func (b *broker) awaitSync() *report.Report {
	b.t.Helper()
	called := time.Now()
	var r *report.Report
	testutil.Eventually(b.t, func() error {
		waited := time.Since(called)
		if r = b.report(); r.Sync.GroupsAgeMs < 0 || r.Sync.GroupsAgeMs >= waited.Milliseconds() {
			return fmt.Errorf("no new copy of the group offsets: %+v", r.Sync)
		}
		return nil
	})
	return r
}

func (b *broker) promote(topic string) report.Partition {
	b.t.Helper()
	b.set(topic, "mirror.promotion.planned=true")
	b.set(topic, "mirror.state=promoted")
	return b.awaitState(topic, 0, report.Promoted, "")
}

// pair is a source and its copy.
type pair struct {
	t            *testing.T
	source, copy *broker
	link         *link
	clientFile   string
}

func newPair(t *testing.T, sourceSettings ...string) *pair {
	t.Parallel()
	p := &pair{t: t, source: startBroker(t, sourceSettings...), clientFile: filepath.Join(t.TempDir(), "source.properties")}
	p.link = newLink(t, p.source.address)
	p.writeClientFile("bootstrap.servers=" + p.link.address())
	return p
}

func (p *pair) writeClientFile(lines ...string) {
	must(p.t, os.WriteFile(p.clientFile+".new", []byte(strings.Join(lines, "\n")), 0o600))
	must(p.t, os.Rename(p.clientFile+".new", p.clientFile))
}

func (p *pair) mirrorSettings(more ...string) []string {
	return append([]string{"mirror.source.config=" + p.clientFile, "mirror.sync.interval.ms=100"}, more...)
}

func (p *pair) startCopy(settings ...string) {
	p.copy = startBroker(p.t, p.mirrorSettings(settings...)...)
}

// awaitEqual waits until the copy has the source's log start, end and bytes.
func (p *pair) awaitEqual(topic string, partition int32) {
	p.t.Helper()
	testutil.Eventually(p.t, func() error {
		want, err := p.source.contents(topic, partition)
		must(p.t, err)
		got, err := p.copy.contents(topic, partition)
		if err != nil || got != want {
			return fmt.Errorf("%s-%d has %d bytes from %d to %d, want %d from %d to %d: %v; %+v", topic, partition,
				len(got.batches), got.start, got.end, len(want.batches), want.start, want.end, err, p.copy.report())
		}
		return nil
	})
}

// cut interrupts the link, and returns when the copy has noticed.
func (p *pair) cut() {
	p.t.Helper()
	p.link.leadTo("")
	p.copy.awaitReport("the cut", func(r *report.Report) bool {
		return r.Problem != "" && !slices.ContainsFunc(r.Partitions, func(p report.Partition) bool { return p.State == report.Following })
	})
}

func (p *pair) mend() { p.link.leadTo(p.source.address) }

// snapshotSource restarts the source, and returns a copy of its directory. The source takes that
// for the original, as it does with a disk that was rolled back.
func (p *pair) snapshotSource() string {
	must(p.t, p.source.Close())
	snapshot := testutil.MemoryDir(p.t)
	must(p.t, os.CopyFS(snapshot, os.DirFS(p.source.dir)))
	must(p.t, os.Remove(snapshot+"/kaas-origin"))
	p.source = startBrokerIn(p.t, p.source.dir)
	p.mend()
	return snapshot
}

func poll(t *testing.T, consumer *kgo.Client, count int) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(records) < count {
		records = append(records, consumer.PollRecords(ctx, count-len(records)).Records()...)
		must(t, ctx.Err())
	}
	return records
}
