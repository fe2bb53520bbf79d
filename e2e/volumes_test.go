//go:build e2e

package e2e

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

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// loopMount makes a file system in a file and mounts it until the test ends. It skips the test where that is not possible.
func loopMount(t *testing.T, kind string, bytes int64) (mountPoint string) {
	t.Helper()
	needMounts(t)
	return loopMountIn(t, t.TempDir(), kind, bytes)
}

func needMounts(t *testing.T) {
	t.Helper()
	if targetIsKafka() {
		t.Skip("asks more than Apache Kafka promises")
	}
	if os.Geteuid() != 0 {
		t.Skip("a loop mount needs root")
	}
}

// loopMountIn is loopMount with the sparse file "image" in a given directory.
func loopMountIn(t *testing.T, directory, kind string, bytes int64) (mountPoint string) {
	t.Helper()
	if _, err := exec.LookPath("mkfs." + kind); err != nil {
		t.Skipf("mkfs.%s is not installed (apt-get install btrfs-progs e2fsprogs xfsprogs)", kind)
	}
	image, mountPoint := filepath.Join(directory, "image"), filepath.Join(directory, "mount")
	must(t, errors.Join(os.Mkdir(mountPoint, 0o755), os.WriteFile(image, nil, 0o600), os.Truncate(image, bytes)))
	run(t, nil, "mkfs."+kind, "-q", image)
	if out, err := exec.Command("mount", "-o", "loop", image, mountPoint).CombinedOutput(); err != nil {
		t.Skipf("this machine cannot mount %s on a loop device: %v: %s", kind, err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", mountPoint).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
		}
	})
	return mountPoint
}

// freeze freezes a file system of loopMount. A shell thaws it when its input ends, so that also happens if the test is killed.
func freeze(t *testing.T, mountPoint string) (thaw func()) {
	t.Helper()
	shell := exec.Command("sh", "-c", `trap '' INT TERM HUP; fsfreeze -f "$0" || exit; echo; read line; fsfreeze -u "$0"`, mountPoint)
	shell.Stderr = os.Stderr
	input, err := shell.StdinPipe()
	must(t, err)
	output, err := shell.StdoutPipe()
	must(t, err)
	must(t, shell.Start())
	thaw = sync.OnceFunc(func() {
		if err := errors.Join(input.Close(), shell.Wait()); err != nil {
			t.Errorf("fsfreeze: %v", err)
		}
	})
	t.Cleanup(thaw)
	_, err = output.Read(make([]byte, 1))
	must(t, err)
	return thaw
}

const uncompressed, zstdCodec = 0, 4

// volumeClient sends single requests over connections of its own, without retries.
type volumeClient struct {
	t      *testing.T
	broker *kgo.Broker
	topic  string
	id     [16]byte
}

func newVolumeClient(t *testing.T, b *harness.Broker, topic string, id [16]byte) volumeClient {
	t.Helper()
	return volumeClient{t, b.Client(t, kgo.RequestRetries(0), kgo.RequestTimeoutOverhead(time.Minute)).SeedBrokers()[0], topic, id}
}

func topicIDOf(t *testing.T, b *harness.Broker, topic string) [16]byte {
	t.Helper()
	topics, err := b.Admin(t).ListTopics(testContext(t), topic)
	must(t, err)
	return topics[topic].ID
}

func (c volumeClient) produce(ctx context.Context, partition int32, bytes int, codec byte) error {
	value := make([]byte, bytes)
	_, _ = testutil.Source(c.t).Read(value) // it never fails
	record := kmsg.Record{Value: value}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // a length of 0 takes one byte
	records := batchOf(time.Now().UnixMilli(), codec, 1, packed(c.t, codec, record.AppendTo(nil)))
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 60_000
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: c.topic, TopicID: c.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}}}
	response, err := request.RequestWith(ctx, c.broker)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// fetch fails unless the partition returns the record at offset.
func (c volumeClient) fetch(ctx context.Context, partition int32, offset int64) error {
	_, err := c.fetchBatches(ctx, partition, offset)
	return err
}

func (c volumeClient) fetchBatches(ctx context.Context, partition int32, offset int64) ([]byte, error) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes, asked.LastFetchedEpoch = partition, offset, 1<<20, 0
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: c.topic, TopicID: c.id, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	response, err := request.RequestWith(ctx, c.broker)
	if err != nil {
		return nil, err
	}
	answer := response.Topics[0].Partitions[0]
	if answer.ErrorCode != 0 {
		return nil, kerr.ErrorForCode(answer.ErrorCode)
	}
	if headers := headersOf(answer.RecordBatches); len(headers) == 0 || headers[0].baseOffset != offset {
		return nil, fmt.Errorf("%d bytes do not begin with offset %d", len(answer.RecordBatches), offset)
	}
	return answer.RecordBatches, nil
}

// partitionOn finds the partition, of two, that is in a log directory.
func partitionOn(t *testing.T, logDir, topic string) int32 {
	t.Helper()
	for partition := range int32(2) {
		if _, err := os.Stat(filepath.Join(logDir, fmt.Sprint(topic, "-", partition))); err == nil {
			return partition
		}
	}
	t.Fatalf("no partition of %s is in %s", topic, logDir)
	return -1
}

func TestFrozenVolume(t *testing.T) {
	mountPoint, directory := loopMount(t, "ext4", 256<<20), t.TempDir()
	frozenDir := filepath.Join(mountPoint, "data")
	b := startOne(t, directory, false, nil, "log.dirs="+filepath.Join(directory, "data")+","+frozenDir,
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
	defer cancel()
	transactional := func(id string) *kgo.Client {
		client := b.Client(t, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		_, _, err := client.ProducerID(ctx)
		must(t, errors.Join(err, client.BeginTransaction()))
		return client
	}
	// The transaction coordinator's log is the first partition, so it is in the first directory.
	opened, beginning, beside := transactional("opened"), transactional("beginning"), transactional("beside")
	b.CreateTopic(t, "t", 2, nil)
	id, frozen := topicIDOf(t, b, "t"), partitionOn(t, frozenDir, "t")
	record := func(partition int32) *kgo.Record {
		return &kgo.Record{Topic: "t", Partition: partition, Value: []byte("v")}
	}
	established := newVolumeClient(t, b, "t", id)
	must(t, errors.Join(established.produce(ctx, frozen, 100, uncompressed), established.produce(ctx, 1-frozen, 100, uncompressed)))
	must(t, opened.ProduceSync(ctx, record(frozen)).FirstErr())

	thaw := freeze(t, mountPoint)
	transactions := make(chan error, 2)
	go func() { transactions <- opened.EndTransaction(ctx, kgo.TryCommit) }()
	go func() { transactions <- beginning.ProduceSync(ctx, record(frozen)).FirstErr() }()
	const writers, surplus = 32 + 8, 8 // 32 appends may block in one log directory
	results := make(chan error, writers)
	for i := range writers {
		c := newVolumeClient(t, b, "t", id)
		go func() { results <- c.produce(ctx, frozen, 200_000, []byte{uncompressed, zstdCodec}[i%2]) }()
	}
	for range surplus {
		if err := <-results; !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Fatalf("a producer beyond the bound of blocked appends got %v", err)
		}
	}
	for range 8 { // more than there are workers of cold reads
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: frozen, CurrentLeaderEpoch: -1}}}}
		_, err := request.RequestWith(ctx, established.broker)
		must(t, err)
	}
	for _, c := range []volumeClient{established, newVolumeClient(t, b, "t", id), newVolumeClient(t, b, "t", id)} {
		must(t, errors.Join(c.produce(ctx, 1-frozen, 100, uncompressed), c.produce(ctx, 1-frozen, 200_000, zstdCodec)))
		must(t, errors.Join(c.fetch(ctx, 1-frozen, 0), c.fetch(ctx, frozen, 0)))
	}
	_, err := b.Admin(t).ListStartOffsets(ctx, "t")
	must(t, err)
	must(t, beside.ProduceSync(ctx, record(1-frozen)).FirstErr())
	must(t, beside.EndTransaction(ctx, kgo.TryCommit))

	thaw()
	must(t, errors.Join(<-transactions, <-transactions))
	for range writers - surplus {
		if err := <-results; err != nil && !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Errorf("a producer that waited for the thaw got %v", err)
		}
	}
	must(t, established.produce(ctx, frozen, 100, uncompressed))
	if code := b.Stop(); code != 0 {
		t.Errorf("the broker ended with %d", code)
	}
}

func TestFullBtrfs(t *testing.T) {
	mountPoint := loopMount(t, "btrfs", 128<<20)
	b := startOne(t, t.TempDir(), false, nil, "log.dirs="+filepath.Join(mountPoint, "data"))
	ctx := testContext(t)
	b.CreateTopic(t, "t", 2, map[string]*string{"segment.bytes": ptr("4194304")})
	id, ballast := topicIDOf(t, b, "t"), filepath.Join(mountPoint, "ballast")
	run(t, nil, "dd", "if=/dev/urandom", "of="+ballast, "bs=1M", "count=24", "conv=fsync")
	c := newVolumeClient(t, b, "t", id)
	var acknowledged [2]int64
	// Large batches are synced in their logs, small ones go through the commit journal. Fill up to the last block.
	for _, bytes := range []int{300_000, 20_000, 3000} {
		for refused := 0; refused < 20; {
			for partition := range int32(2) {
				if err := c.produce(ctx, partition, bytes, uncompressed); err == nil {
					acknowledged[partition]++
				} else if refused++; !errors.Is(err, kerr.KafkaStorageError) {
					t.Fatalf("produce to a full volume: %v", err)
				}
			}
		}
	}
	readable := func(when string) {
		t.Helper()
		for partition, end := range acknowledged {
			if err := errors.Join(c.fetch(ctx, int32(partition), 0), c.fetch(ctx, int32(partition), end-1)); err != nil {
				t.Fatalf("%s, partition %d: %v", when, partition, err)
			}
		}
	}
	readable("full")
	for _, end := range []func(){b.Kill, func() { b.Stop() }} { // a stop cannot write its checkpoints, and says so by its exit code
		end()
		b.Start()
		c = newVolumeClient(t, b, "t", id)
		readable("restarted on the full volume")
	}
	must(t, os.Remove(ballast))
	for partition := range int32(2) {
		eventually(t, time.Minute, func() error { return c.produce(ctx, partition, 3000, uncompressed) })
		acknowledged[partition]++
	}
	readable("with space again")
}

// A truncated log fails its own fetches with an error code, on a connection that goes on serving other partitions.
func TestTruncatedLog(t *testing.T) {
	if targetIsKafka() {
		t.Skip("asks more than Apache Kafka promises")
	}
	b, ctx := startBroker(t), testContext(t)
	b.CreateTopic(t, "t", 4, map[string]*string{"flush.messages": ptr("2")}) // nothing is served from memory
	c := newVolumeClient(t, b, "t", topicIDOf(t, b, "t"))
	must(t, c.produce(ctx, 3, 100, uncompressed))
	for i, bytes := range []int{100, 20_000, 500_000} { // copied, sent from the map, sent by sendfile
		partition := int32(i)
		for offset := range int64(2) {
			must(t, c.produce(ctx, partition, bytes, uncompressed))
			must(t, c.fetch(ctx, partition, offset))
		}
		must(t, os.Truncate(filepath.Join(b.LogDir, fmt.Sprint("t-", i), "00000000000000000000.log"), 0))
		err := c.fetch(ctx, partition, 1)
		if bytes > 48<<10 && err != nil { // new bytes are sent unchecked, which may close the connection once
			// The client reports the error before it drops the connection, and could use it again.
			c = newVolumeClient(t, b, c.topic, c.id)
			err = c.fetch(ctx, partition, 1)
		}
		if !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("fetch of %d truncated bytes: %v", bytes, err)
		}
		must(t, c.fetch(ctx, 3, 0))
	}
}
