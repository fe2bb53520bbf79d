//go:build objectstorage

package objectstorage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

const tiering = "remote.log.storage.system.enable=true"

// tier makes a topic of n records, of which only the last is on the volume.
func (b *site) tier(topic string, n int) {
	b.t.Helper()
	b.create(topic, "remote.storage.enable=true", "local.retention.bytes=1")
	b.write(topic, n)
	b.awaitLocalStart(topic, int64(n-1))
}

func (b *site) awaitLocalStart(topic string, want int64) {
	b.t.Helper()
	evicted := b.segmentFile(topic, offsetOf(b.gaps(topic), want-1))
	eventually(b.t, fmt.Sprintf("%s is local from %d", topic, want), func() bool {
		_, err := os.Stat(evicted)
		return os.IsNotExist(err) && b.offset(topic, earliestLocal) == want
	})
}

// fetch sends one request for several topics at one offset, and returns each one's answer.
func (b *site) fetch(offset int64, topics ...string) map[string]kmsg.FetchResponseTopicPartition {
	b.t.Helper()
	client := b.client()
	defer client.Close()
	details, err := kadm.NewClient(client).ListTopics(b.t.Context(), topics...)
	must(b.t, err)
	request, names := kmsg.NewPtrFetchRequest(), map[[16]byte]string{}
	request.MaxWaitMillis, request.MinBytes = 200, 1
	for _, topic := range topics {
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.FetchOffset, asked.PartitionMaxBytes = offset, 1<<20
		names[details[topic].ID] = topic
		request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: topic, TopicID: details[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{asked}})
	}
	response, err := request.RequestWith(b.t.Context(), client.SeedBrokers()[0])
	must(b.t, err)
	answers := map[string]kmsg.FetchResponseTopicPartition{}
	for _, topic := range response.Topics {
		answers[names[topic.TopicID]] = topic.Partitions[0]
	}
	return answers
}

// awaitStorageError requires that a fetch ends in KAFKA_STORAGE_ERROR, and never gets records or another error.
func (b *site) awaitStorageError(topic string, offset int64) {
	b.t.Helper()
	eventually(b.t, "the fetch fails", func() bool {
		answer := b.fetch(offset, topic)[topic]
		if len(answer.RecordBatches) > 0 || answer.ErrorCode != 0 && answer.ErrorCode != kerr.KafkaStorageError.Code {
			b.t.Fatalf("a fetch at %d got %d bytes and %v", offset, len(answer.RecordBatches), kerr.ErrorForCode(answer.ErrorCode))
		}
		return answer.ErrorCode != 0
	})
}

// awaitRetentionCheck waits until retention has certainly looked at every partition: it has emptied two topics in turn.
func (b *site) awaitRetentionCheck() {
	for range 2 {
		topic := fmt.Sprint("expiring-", prefixes.Add(1))
		b.create(topic, "retention.ms=1")
		b.write(topic, 1)
		eventually(b.t, "retention runs", func() bool { return b.offset(topic, earliest) == 1 })
	}
}

func TestTieredVolumeLostUnderLoad(t *testing.T) {
	t.Parallel()
	loseVolume(t, func(b *site) {
		altered, err := b.admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
			{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.ms", Value: new("1")}, {Name: "segment.ms", Value: new("200")}}, "input", "output")
		must(t, err)
		for _, answer := range altered {
			must(t, answer.Err)
		}
		eventually(t, "segments leave the volume", func() bool { return b.offset("input", earliestLocal) > 0 && b.offset("output", earliestLocal) > 0 })
	}, tiering)
}

func TestOutageKeepsSegmentsOnTheVolume(t *testing.T) {
	t.Parallel()
	sampled := testutil.Sample(t, 2)
	for name, outage := range testutil.Sorted(outages) {
		if !sampled() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newBucket(t)
			b := k.broker(tiering).start()
			b.tier("orders", 3)
			b.create("local")
			b.write("local", 1)
			k.Set(outage)
			b.write("orders", 3)
			for range 2 {
				b.awaitRetentionCheck()
				if local, start := b.offset("orders", earliestLocal), b.offset("orders", earliest); local != 2 || start != 0 {
					t.Fatalf("the log starts at %d, and is local from %d", start, local)
				}
				b.read("orders", 2, 6)
				// The client gives up on a response sooner than the broker on a silent bucket.
				if local := b.fetch(0, "orders", "local")["local"]; len(local.RecordBatches) == 0 {
					t.Errorf("beside a remote read, a local one got no records and the error code %d", local.ErrorCode)
				}
				b.Kill()
				b.start()
			}
			// DeleteRecords does not need the bucket either.
			deleted, err := b.admin().DeleteRecords(t.Context(), kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}})
			must(t, err)
			must(t, deleted.Error())
			k.Set(s3env.Faults{})
			b.awaitLocalStart("orders", 5)
			b.read("orders", 1, 6)
		})
	}
}

func TestDamagedObjectFailsItsPartition(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker(tiering).start()
	b.tier("intact", 3)
	for name, damage := range damages {
		b.tier(name, 4)
		repair := damage(t, k.objectWith(name, 1))
		b.awaitStorageError(name, 1)
		eventually(t, "the records before the damage are served", func() bool { return len(b.fetch(0, name)[name].RecordBatches) > 0 })
		b.read(name, 2, 4)
		b.read("intact", 0, 3)
		if len(b.complaints(`"topic":"`+name+`","partition":0`)) == 0 {
			t.Errorf("the log does not name %s-0", name)
		}
		repair()
		b.read(name, 0, 4)
	}
}

func TestRestoreDownloadsNoTieredSegment(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker(tiering).start()
	b.tier("orders", 20)
	b.awaitCut()
	b.destroy()
	before := k.Counts().DownBytes
	b = k.broker(tiering)
	k.run("restore", k.url, "--config", b.ConfigFile())
	b.start().read("orders", 19, 20)
	if downloaded := k.Counts().DownBytes - before; downloaded > 3*int64(len(value("orders", 0))) {
		t.Errorf("%d bytes were downloaded before the first remote read", downloaded)
	}
	b.read("orders", 0, 20)
	b.write("orders", 2)
	b.awaitLocalStart("orders", 21)

	// A copy needs no bucket.
	b.awaitCut()
	drill := k.restore("--copy")
	drill.Settings = append(drill.Settings, tiering)
	k.Set(s3env.Faults{Down: true})
	drill.start().read("orders", 0, 22)
}

func TestRefusedBrokerEvictsNothing(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	old := k.broker(tiering).start()
	old.tier("orders", 3)
	old.awaitCut()
	restored := k.broker(tiering)
	k.run("restore", k.url, "--force", "--config", restored.ConfigFile())
	old.awaitMetric("kaas_backup_refused", 1)
	old.write("orders", 3)
	restored.start().write("orders", 3) // the same sizes
	restored.awaitLocalStart("orders", 5)
	old.awaitRetentionCheck()
	if local := old.offset("orders", earliestLocal); local != 2 {
		t.Errorf("the old broker's log is local from %d", local)
	}
}

func TestRemoteSegmentsSurviveLossesOnTheVolume(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker(tiering).start()
	b.tier("orders", 4)
	b.StopCleanly()
	k.run("doctor", b.LogDir)

	// Without the bucket the log keeps its start, and its remote part fails.
	archiving := b.Settings
	b.Settings = append(settings[:len(settings):len(settings)], "object.storage.url=")
	b.start().awaitStorageError("orders", 0)
	b.awaitRetentionCheck()
	b.StopCleanly()

	b.Settings = archiving
	must(t, os.Remove(filepath.Join(b.LogDir, "orders-0", "kaas-remote")))
	if out, _ := k.try("doctor", b.LogDir); !strings.Contains(out, "kaas-remote") {
		t.Errorf("doctor does not name the lost file:\n%s", out)
	}
	b.start().read("orders", 0, 4)
	b.awaitCut()
	k.restore("--copy").start().read("orders", 0, 4)
}

func TestTrashKeepsRemoteSegments(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker(tiering).start()
	b.tier("orders", 4)
	must(t, os.Remove(filepath.Join(b.LogDir, "resources", "kafkatopic-orders.yaml")))
	inTrash := func() bool { return strings.Contains(k.run("trash", "list", "--config", b.ConfigFile()), "orders") }
	eventually(t, "the topic is in the trash", inTrash)
	b.awaitCut()
	b.destroy()
	b = k.broker(tiering)
	k.run("restore", k.url, "--config", b.ConfigFile())
	b.start().run("trash", "restore", "orders", "--config", b.ConfigFile())
	testutil.Await(t, "the topic is back", func() bool { return !inTrash() })
	b.read("orders", 0, 4)

	// The manifest comes back without its status, and from a commit before tiering.
	manifest := filepath.Join(b.LogDir, "resources", "kafkatopic-orders.yaml")
	must(t, os.Remove(manifest))
	eventually(t, "the topic is in the trash again", inTrash)
	must(t, os.WriteFile(manifest, []byte("{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: orders}}\n"), 0o644))
	testutil.Await(t, "the topic is back again", func() bool { return !inTrash() })
	b.read("orders", 0, 4)
}
