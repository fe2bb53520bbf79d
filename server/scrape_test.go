package server

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/logstore"
)

// samples scrapes the broker and returns the values by series.
func (c *configured) samples() map[string]float64 {
	var text bytes.Buffer
	c.registry.Write(&text)
	samples := map[string]float64{}
	for line := range strings.Lines(text.String()) {
		if at := strings.LastIndexByte(line, ' '); line[0] != '#' {
			samples[line[:at]], _ = strconv.ParseFloat(strings.TrimSpace(line[at:]), 64) // a bad number fails its comparison
		}
	}
	return samples
}

// awaitSample waits until a series has a value in [low, high].
func (c *configured) awaitSample(series string, low, high float64) {
	c.t.Helper()
	testutil.Await(c.t, series+" has the expected value", func() bool {
		value, ok := c.samples()[series]
		return ok && low <= value && value <= high
	})
}

func (c *configured) awaitNoSeries(label string) {
	c.t.Helper()
	testutil.Await(c.t, "no series has "+label, func() bool {
		for series := range c.samples() {
			if strings.Contains(series, label) {
				return false
			}
		}
		return true
	})
}

func TestLagOfAGroupWithoutMembers(t *testing.T) {
	t.Parallel()
	const offsets, seconds = `kaas_group_lag_offsets{group="readers",topic="orders"}`, `kaas_group_lag_seconds{group="readers",topic="orders"}`
	dir := t.TempDir()
	c := startIn(t, dir)
	c.fill("orders", 0, nil)
	for _, age := range []time.Duration{3 * time.Hour, 2 * time.Hour, time.Hour, -time.Hour} {
		testutil.Must(t, c.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-age)}).FirstErr())
	}
	for _, want := range []struct{ committed, offsets, seconds float64 }{{0, 4, 10800}, {3, 1, 0}, {4, 0, 0}, {9, 0, 0}, {1, 3, 7200}} {
		c.commit("orders", int64(want.committed))
		c.awaitSample(offsets, want.offsets, want.offsets)
		c.awaitSample(seconds, want.seconds, want.seconds*1.05)
	}

	c.end()
	c = startIn(t, dir)
	c.awaitSample(`kaas_group_partition_lag_offsets{group="readers",topic="orders",partition="0"}`, 3, 3)
	c.awaitSample(`kaas_group_partition_lag_seconds{group="readers",topic="orders",partition="0"}`, 7200, 7500)

	admin := kadm.NewClient(c.client)
	before := kadm.Offsets{}
	before.AddOffset("orders", 0, 2, -1)
	_, err := admin.DeleteRecords(t.Context(), before)
	testutil.Must(t, err)
	c.awaitSample(seconds, 3600, 3900)

	_, err = admin.DeleteGroup(t.Context(), "readers")
	testutil.Must(t, err)
	c.awaitNoSeries(`group="readers"`)
	c.commit("orders", 2)
	c.awaitSample(offsets, 2, 2)
	_, err = admin.DeleteTopic(t.Context(), "orders")
	testutil.Must(t, err)
	c.awaitNoSeries(`topic="orders"`)
}

func TestTransactionMarkerIsNoLagInSeconds(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	c.fill("orders", 0, nil)
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.TransactionalID("writer"))
	testutil.Must(t, err)
	defer producer.Close()
	testutil.Must(t, producer.BeginTransaction())
	testutil.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	testutil.Must(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	c.commit("orders", 1)
	c.awaitSample(`kaas_group_lag_offsets{group="readers",topic="orders"}`, 1, 1)
	c.awaitSample(`kaas_group_lag_seconds{group="readers",topic="orders"}`, 0, 0)

	testutil.Must(t, c.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
	c.awaitSample(`kaas_group_lag_seconds{group="readers",topic="orders"}`, 3600, 3900)
}

func TestAbortedRecordsAreNoLagInSeconds(t *testing.T) {
	t.Parallel()
	const seconds = `kaas_group_lag_seconds{group="readers",topic="orders"}`
	c := startIn(t, t.TempDir())
	c.fill("orders", 0, nil)
	c.commit("orders", 0)
	write := func(id string, batches int, age time.Duration) *kgo.Client {
		producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.TransactionalID(id))
		testutil.Must(t, err)
		t.Cleanup(producer.Close)
		testutil.Must(t, producer.BeginTransaction())
		for range batches {
			testutil.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-age)}).FirstErr())
		}
		return producer
	}
	long := write("long", 20, 3*time.Hour)
	c.awaitSample(seconds, 10800, 11100) // it may still be committed
	testutil.Must(t, long.EndTransaction(t.Context(), kgo.TryAbort))
	c.awaitSample(seconds, 0, 0)
	c.awaitSample(`kaas_group_lag_offsets{group="readers",topic="orders"}`, 21, 21)

	aborted, committed := write("aborted", 1, 2*time.Hour), write("committed", 1, time.Hour)
	testutil.Must(t, committed.EndTransaction(t.Context(), kgo.TryCommit))
	testutil.Must(t, aborted.EndTransaction(t.Context(), kgo.TryAbort))
	c.awaitSample(seconds, 3600, 3900)
}

func TestTrafficAndErrorsAreCounted(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	id := c.fill("orders", 3, map[string]*string{"retention.ms": new("-1"), "max.message.bytes": new("100")})
	size := float64(c.store.Get("orders", 0).SizeBytes())
	fetchFrom := func(offset int64) {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = offset, 1<<20
		request := kmsg.NewPtrFetchRequest()
		request.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		ask[*kmsg.FetchResponse](c, request)
	}
	fetchFrom(0)
	c.awaitSample(`kaas_topic_sent_bytes_total{topic="orders"}`, size, size)
	fetchFrom(0)
	fetchFrom(99)
	large := &kgo.Record{Topic: "orders"}
	for i := range 200 {
		large.Value = append(large.Value, byte(i))
	}
	if err := c.client.ProduceSync(t.Context(), large).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
		t.Fatalf("a batch above max.message.bytes: %v", err)
	}
	deletion := kmsg.NewPtrOffsetDeleteRequest()
	deletion.Group = "nobody"
	c.commit("orders", 0) // the coordinator is loaded
	if code := ask[*kmsg.OffsetDeleteResponse](c, deletion).ErrorCode; code != kerr.GroupIDNotFound.Code {
		t.Fatalf("OffsetDelete: %v", kerr.ErrorForCode(code))
	}
	describe := kmsg.NewPtrDescribeProducersRequest()
	describe.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "orders", Partitions: []int32{0, 7, 8}}}
	ask[*kmsg.DescribeProducersResponse](c, describe)

	samples := c.samples()
	for series, want := range map[string]float64{
		`kaas_topic_received_records_total{topic="orders"}`:                                              3,
		`kaas_topic_received_bytes_total{topic="orders"}`:                                                size,
		`kaas_topic_sent_bytes_total{topic="orders"}`:                                                    2 * size,
		`kaas_request_errors_total{api="Fetch",code="1",error="OFFSET_OUT_OF_RANGE"}`:                    1,
		`kaas_request_errors_total{api="Produce",code="10",error="MESSAGE_TOO_LARGE"}`:                   1,
		`kaas_request_errors_total{api="OffsetDelete",code="69",error="GROUP_ID_NOT_FOUND"}`:             1,
		`kaas_request_errors_total{api="DescribeProducers",code="3",error="UNKNOWN_TOPIC_OR_PARTITION"}`: 2,
	} {
		if samples[series] != want {
			t.Errorf("%s is %v, want %v", series, samples[series], want)
		}
	}

	_, err := kadm.NewClient(c.client).DeleteTopic(t.Context(), "orders")
	testutil.Must(t, err)
	c.fill("orders", 1, nil)
	c.awaitSample(`kaas_topic_received_records_total{topic="orders"}`, 1, 1)
}

// mutexesOf returns every mutex of a partition, so that one that is added later is tested too.
func mutexesOf(p *logstore.Partition) []*sync.Mutex { return mutexesIn(reflect.ValueOf(p).Elem()) }

func mutexesIn(v reflect.Value) (all []*sync.Mutex) {
	if v.Type() == reflect.TypeFor[sync.Mutex]() {
		return []*sync.Mutex{(*sync.Mutex)(v.Addr().UnsafePointer())}
	}
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		all = append(all, mutexesIn(v.Field(i))...)
	}
	return all
}

// tryLockAll takes all or none, so it need not know the lock order.
//
// +checklocksignore: the caller unlocks them.
func tryLockAll(mutexes []*sync.Mutex) bool {
	for i, mu := range mutexes {
		if !mu.TryLock() {
			unlockAll(mutexes[:i])
			return false
		}
	}
	return true
}

// +checklocksignore: tryLockAll has locked them.
func unlockAll(mutexes []*sync.Mutex) {
	for _, mu := range mutexes {
		mu.Unlock()
	}
}

func TestLagOfPartitionsWithoutACommit(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "group.initial.rebalance.delay.ms=0")
	admin := kadm.NewClient(c.client)
	_, err := admin.CreateTopic(t.Context(), 2, 1, nil, "orders")
	testutil.Must(t, err)
	producer := c.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range int32(10) {
		c.produce(producer, &kgo.Record{Partition: i % 2, Timestamp: time.Now().Add(-time.Hour)})
	}
	_, err = admin.DeleteRecords(t.Context(), kadm.Offsets{"orders": {1: {Topic: "orders", Partition: 1, At: 2}}})
	testutil.Must(t, err)
	c.commit("orders", 4)
	awaitLag := func(group string, want int64) {
		testutil.Await(t, "the console's lag of "+group, func() bool {
			var sum int64
			for _, g := range c.broker.ConsumerLag() {
				for _, p := range g.Partitions {
					if g.ID == group {
						sum += p.Offsets
					}
				}
			}
			return sum == want
		})
	}
	awaitLag("readers", 4)
	c.awaitSample(`kaas_group_lag_offsets{group="readers",topic="orders"}`, 1, 1) // alerts count only from commits
	for group, protocol := range map[string]kgo.Opt{"classic": kgo.ClientID("classic"), "consumer": kgo.ServerSideBalancer()} {
		member := c.newClient(protocol, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		awaitLag(group, 8)
		member.Close()
		awaitLag(group, 0)
	}
}

var scrapedPartitions = flag.Int("scraped-partitions", 150, "partitions in TestScrapeTakesNoPartitionLock, at least 100; creating 10000 takes about 20 s")

func TestScrapeTakesNoPartitionLock(t *testing.T) {
	t.Parallel()
	partitions := int32(*scrapedPartitions)
	c := startIn(t, t.TempDir(), "metrics.lag.max.series=100")
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	testutil.Must(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(120_000)
	_, err = admin.CreateTopic(t.Context(), partitions, 1, nil, "wide")
	testutil.Must(t, err)
	record := &kgo.Record{Topic: "wide", Partition: partitions - 1, Timestamp: time.Now().Add(-time.Hour)}
	testutil.Must(t, client.ProduceSync(t.Context(), record).FirstErr())
	offsets := kadm.Offsets{}
	for partition := range partitions {
		offsets.AddOffset("wide", partition, 0, -1)
	}
	testutil.Must(t, admin.CommitAllOffsets(t.Context(), "readers", offsets))

	var held []*sync.Mutex
	for _, p := range c.store.All() {
		mutexes := mutexesOf(p)
		testutil.Await(t, "the partition is idle", func() bool { return tryLockAll(mutexes) })
		held = append(held, mutexes...)
	}
	release := sync.OnceFunc(func() { unlockAll(held) })
	defer release()
	if len(held) < 4*int(partitions) {
		t.Fatalf("only %d mutexes were found", len(held))
	}
	watchdog := time.AfterFunc(patience, release)
	c.awaitSample(fmt.Sprintf(`kaas_group_partition_lag_seconds{group="readers",topic="wide",partition="%d"}`, partitions-1), 3600, 3900)
	c.awaitSample(`kaas_group_lag_omitted{level="partition"}`, float64(partitions-100), float64(partitions-100))
	c.awaitSample(`kaas_topic_partitions{topic="wide"}`, float64(partitions), float64(partitions))
	if served := len(c.broker.Traffic()); served != int(partitions)+2 {
		t.Errorf("Traffic has %d partitions", served)
	}
	if !watchdog.Stop() {
		t.Error("the scrape waited for a partition's lock")
	}
}
