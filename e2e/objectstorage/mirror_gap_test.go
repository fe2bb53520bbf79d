//go:build objectstorage

package objectstorage

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

func (b *site) setTopicKey(topic, key, value string) {
	b.t.Helper()
	change := []kadm.AlterConfig{{Name: key, Value: &value}}
	altered, err := b.admin().AlterTopicConfigs(b.t.Context(), change, topic)
	must(b.t, err)
	must(b.t, altered[0].Err)
}

// firstAt returns the offset of the first record for a consumer that has a position in epoch 0.
// A truncation fails the test.
func (b *site) firstAt(topic string, offset int64) int64 {
	b.t.Helper()
	position := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset).WithEpoch(0)}}
	client := b.client(kgo.ConsumePartitions(position))
	defer client.Close()
	defer time.AfterFunc(time.Minute, client.Close).Stop()
	fetches := client.PollRecords(b.t.Context(), 1)
	must(b.t, fetches.Err())
	return fetches.Records()[0].Offset
}

// sourceWithAGap has compacted the offsets 1 to 4 of orders away, and begins an epoch at 5.
func sourceWithAGap(t *testing.T) *site {
	source := newBucket(t).broker("log.cleaner.backoff.ms=100").start()
	source.create("orders", "cleanup.policy=compact")
	write := func(value string, keys ...string) {
		client := source.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
		for _, key := range keys {
			record := &kgo.Record{Topic: "orders", Key: []byte(key), Value: []byte(value)}
			must(t, client.ProduceSync(t.Context(), record).FirstErr())
		}
	}
	write("small", "a", "b", "b", "b", "b")
	source.Kill() // a clean stop would record the present epoch
	epochs := filepath.Join(filepath.Dir(source.segmentFile("orders", 0)), "leader-epoch-checkpoint")
	must(t, os.WriteFile(epochs, []byte("0\n2\n0 0\n3 5\n"), 0o644))
	source.start()
	write(value("orders", 0), "b", "c")
	eventually(t, "the source is compacted", func() bool { return source.firstAt("orders", 3) == 5 })
	source.setTopicKey("orders", "cleanup.policy", "delete") // a compacted topic cannot be tiered
	return source
}

func TestOffsetInACopiedGapThatOnlyTheBucketHas(t *testing.T) {
	t.Parallel()
	source := sourceWithAGap(t)
	clientFile := filepath.Join(testutil.MemoryDir(t), "source.properties")
	must(t, os.WriteFile(clientFile, []byte("bootstrap.servers="+source.Address+"\n"), 0o644))
	b := newBucket(t).broker(tiering, "mirror.source.config="+clientFile, "mirror.sync.interval.ms=100").start()
	b.awaitCopy(source, "orders")
	b.setTopicKey("orders", "remote.storage.enable", "true")
	b.setTopicKey("orders", "local.retention.bytes", "1")
	source.write("orders", 2)
	b.awaitLocalStart("orders", 8)

	if got := b.firstAt("orders", 3); got != 5 {
		t.Errorf("the consumer goes on at %d, want 5", got)
	}
}
