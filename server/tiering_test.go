package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
)

// tieredBroker has a bucket in memory, an SSL listener beside its plain one, and the tiered topic orders.
type tieredBroker struct {
	*configured
	dir    string
	memory *membucket.Store
	// down fails all requests. GETs of segment objects hang until heldGets is closed, if it is set.
	down     atomic.Bool
	heldGets atomic.Pointer[chan struct{}]
	tls      kgo.Opt
	end      int64
}

var tieredEpoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

func startTiered(t *testing.T) *tieredBroker {
	t.Parallel()
	b := &tieredBroker{dir: t.TempDir(), memory: &membucket.Store{}}
	b.start(t)
	b.fill("orders", 0, map[string]*string{"remote.storage.enable": new("true"), "retention.ms": new("-1"), "local.retention.ms": new("1")})
	return b
}

func (b *tieredBroker) start(t *testing.T) {
	cfg, withCertificate := tlsTestConfig(t, "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "log.dirs="+b.dir,
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "http.console.messages.enable=true",
		"object.storage.url=s3://memory", "object.storage.interval.ms=100", "remote.log.storage.system.enable=true",
		"log.retention.check.interval.ms=20", "log.initial.task.delay.ms=1")
	s := newServer(cfg)
	s.bucket = objstore.Intercept(b.memory, func(ctx context.Context, op objstore.Op, key string, call func() error) error {
		if held := b.heldGets.Load(); held != nil && op == objstore.OpGet && strings.HasPrefix(key, "segments/") {
			select {
			case <-*held:
			case <-ctx.Done():
			}
		}
		if b.down.Load() {
			return errors.New("connection refused")
		}
		return call()
	})
	testutil.Must(t, s.Start(t.Context()))
	b.configured, b.tls = &configured{Server: s, t: t}, kgo.DialTLSConfig(withCertificate)
	b.client = b.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	t.Cleanup(b.configured.end)
}

// records makes n records of 10 kB, each a minute after the one before, whose values begin with their offsets.
func (b *tieredBroker) records(n int) (records []*kgo.Record) {
	for range n {
		value := append(fmt.Appendf(nil, "m%d.", b.end), bytes.Repeat([]byte("x"), 10_000)...)
		records = append(records, &kgo.Record{Value: value, Timestamp: tieredEpoch.Add(time.Duration(b.end) * time.Minute)})
		b.end++
	}
	return records
}

func (b *tieredBroker) produceAndEvict(n int) {
	b.t.Helper()
	testutil.Must(b.t, b.client.ProduceSync(b.t.Context(), b.records(n)...).FirstErr())
	b.awaitEviction()
}

func (b *tieredBroker) awaitEviction() {
	b.t.Helper()
	testutil.Await(b.t, "all records are evicted", func() bool { return b.offset(-4).Offset == b.end })
}

func (b *tieredBroker) offset(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	b.t.Helper()
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp, CurrentLeaderEpoch: -1}}}}
	return ask[*kmsg.ListOffsetsResponse](b.configured, request).Topics[0].Partitions[0]
}

func (b *tieredBroker) fetchError(offset int64) error {
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.MaxWaitMillis, request.MinBytes, request.MaxBytes = -1, 10_000, 1, 1
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: b.store.Get("orders", 0).TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return kerr.ErrorForCode(ask[*kmsg.FetchResponse](b.configured, request).Topics[0].Partitions[0].ErrorCode)
}

// wantOffsets consumes the committed records from the start, through a listener.
func (b *tieredBroker) wantOffsets(listener string, want []int64, options ...kgo.Opt) {
	b.t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.Addr(listener).String()), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	testutil.Must(b.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	for len(want) > 0 {
		fetches := client.PollFetches(ctx)
		testutil.Must(b.t, fetches.Err())
		for _, r := range fetches.Records() {
			if len(want) == 0 || r.Offset != want[0] || !bytes.HasPrefix(r.Value, fmt.Appendf(nil, "m%d.x", r.Offset)) {
				b.t.Fatalf("got %.10q at offset %d, want the offsets %v", r.Value, r.Offset, want)
			}
			want = want[1:]
		}
	}
}

func offsetsIn(from, to int64) (offsets []int64) {
	for ; from < to; from++ {
		offsets = append(offsets, from)
	}
	return offsets
}

func TestTieredTopicIsReadFromTheBucket(t *testing.T) {
	b := startTiered(t)
	b.produceAndEvict(150)
	transactional := b.newClient(kgo.TransactionalID("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		testutil.Must(t, transactional.BeginTransaction())
		testutil.Must(t, transactional.ProduceSync(t.Context(), b.records(5)...).FirstErr())
		testutil.Must(t, transactional.EndTransaction(t.Context(), commit))
		b.end++ // the marker
		b.awaitEviction()
	}
	committed := append(offsetsIn(0, 150), offsetsIn(156, 161)...)
	b.wantOffsets("PLAINTEXT", committed)
	b.wantOffsets("SSL", committed, b.tls)

	for timestamp, want := range map[int64]int64{-2: 0, -4: 162, -5: 161, -6: -1, tieredEpoch.Add(77 * time.Minute).UnixMilli(): 77} {
		if got := b.offset(timestamp); got.Offset != want || got.ErrorCode != 0 {
			t.Errorf("timestamp %d: %+v, want offset %d", timestamp, got, want)
		}
	}
	b.awaitSample("kaas_evicted_bytes_total", 1_600_000, 1_620_000)
	b.awaitSample(`kaas_topic_remote_bytes{topic="orders"}`, 1_600_000, 1_620_000)
	b.awaitSample("kaas_remote_downloaded_bytes_total", 1_600_000, 1_620_000) // once for both consumers
}

func TestHangingBucketHoldsUpOnlyRemoteReads(t *testing.T) {
	testutil.SkipIfShort(t)
	b := startTiered(t)
	b.produceAndEvict(20)
	held := make(chan struct{})
	b.heldGets.Store(&held)
	b.fill("local", 1, map[string]*string{"retention.ms": new("-1")})
	b.commit("orders", 3)
	b.commit("local", 0)
	const remoteLag, page = `kaas_group_lag_seconds{group="readers",topic="orders"}`, "/console/messages?name=orders&from=2020-01-01+00:10"
	b.awaitSample(`kaas_group_lag_seconds{group="readers",topic="local"}`, 27*86400, 32*86400)
	b.awaitSample("kaas_remote_requests_total", 1, 1)
	pageHas(t, b.page(503, page), "still being downloaded", "!m10.")

	close(held)
	age := time.Since(tieredEpoch).Seconds()
	b.awaitSample(remoteLag, age-3600, age+3600)
	pageHas(t, b.page(200, page), "!m9.", "m10.", "m19.")
}

func TestNothingIsEvictedWhileTheBucketIsAway(t *testing.T) {
	b := startTiered(t)
	b.produceAndEvict(5)
	b.down.Store(true)
	testutil.Must(t, b.client.ProduceSync(t.Context(), b.records(5)...).FirstErr())
	b.awaitSample(`kaas_topic_tiering_lag_bytes{topic="orders"}`, 50_000, 60_000)
	b.awaitSample(`kaas_topic_tiering_stalled_seconds{topic="orders"}`, 0.001, 1e9)
	b.awaitSample("kaas_backup_failed_rounds_total", 2, 1e9)
	if got := b.offset(-4).Offset; got != 5 {
		t.Errorf("the local log starts at %d", got)
	}
	testutil.Must(t, b.fetchError(5))
	b.down.Store(false)
	b.awaitEviction()
	b.wantOffsets("PLAINTEXT", offsetsIn(0, 10))
}

func TestMissingObjectIsAStorageError(t *testing.T) {
	b := startTiered(t)
	b.produceAndEvict(1)
	objects, err := b.memory.List(t.Context(), "segments/", "")
	testutil.Must(t, err)
	b.produceAndEvict(5)
	whole := b.memory.Clone()
	for _, o := range objects {
		testutil.Must(t, b.memory.Delete(t.Context(), []string{o.Key}))
	}
	if err := b.fetchError(0); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("a fetch got %v", err)
	}
	if got := b.offset(1); got.ErrorCode != kerr.KafkaStorageError.Code {
		t.Errorf("a lookup by time got %+v", got)
	}
	testutil.Must(t, b.fetchError(1))
	b.awaitSample("kaas_backup_failing", 1, 1)
	if report := b.backupReport(); report.Reason != "Failing" {
		t.Errorf("the backup is reported as %+v", report)
	}

	for _, o := range objects {
		body, err := whole.Get(t.Context(), o.Key, 0, objstore.Whole)
		testutil.Must(t, err)
		content, err := io.ReadAll(body)
		testutil.Must(t, errors.Join(err, b.memory.Put(t.Context(), o.Key, bytes.NewReader(content), o.SizeBytes)))
	}
	testutil.Eventually(t, func() error { return b.fetchError(0) })
	b.awaitSample("kaas_backup_failing", 0, 0)
}

func TestLostListOfRemoteSegmentsIsRebuilt(t *testing.T) {
	b := startTiered(t)
	b.produceAndEvict(5)
	b.produceAndEvict(5)
	before := kadm.Offsets{}
	before.AddOffset("orders", 0, 2, -1)
	_, err := kadm.NewClient(b.client).DeleteRecords(t.Context(), before)
	testutil.Must(t, err)
	b.configured.end()
	testutil.Must(t, os.Remove(filepath.Join(b.dir, "orders-0", layout.RemoteName)))

	b.down.Store(true)
	b.start(t)
	b.awaitSample("kaas_remote_lost_partitions", 1, 1)
	if err := b.fetchError(2); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("a fetch got %v", err)
	}
	b.down.Store(false)
	b.awaitSample("kaas_remote_lost_partitions", 0, 0)
	b.wantOffsets("PLAINTEXT", offsetsIn(2, 10))
}

func TestUnusableCacheDirectoryStopsTheStart(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	testutil.Must(t, os.WriteFile(file, nil, 0o600))
	cfg, _ := tlsTestConfig(t, "listeners=PLAINTEXT://127.0.0.1:0", "log.dirs="+t.TempDir(), "object.storage.url=s3://memory", "object.storage.cache.dir="+file)
	s := newServer(cfg)
	s.bucket = &membucket.Store{}
	if err := s.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "object.storage.cache.dir") {
		t.Errorf("got %v", errors.Join(err, s.Shutdown(t.Context())))
	}
}

// In a cluster, the brokers without the archiver evict by what a Follower returns.
func TestCloneOfAVolumeFollowsNoCuts(t *testing.T) {
	b := startTiered(t)
	b.produceAndEvict(1)
	own, clone := b.bucketPlace(), b.bucketPlace()
	testutil.Eventually(t, func() error { // a file may be renamed during the copy
		clone.Dir = t.TempDir()
		return os.CopyFS(clone.Dir, os.DirFS(own.Dir))
	})
	b.produceAndEvict(1)
	if cut, err := bucket.NewFollower(b.memory, own).Poll(t.Context()); err != nil || cut.Partition("orders-0").End() != 2 {
		t.Errorf("the volume itself got %v, %v", cut, err)
	}
	if _, err := bucket.NewFollower(b.memory, clone).Poll(t.Context()); !errors.Is(err, bucket.ErrRefused) {
		t.Errorf("the clone got %v", err)
	}
}
