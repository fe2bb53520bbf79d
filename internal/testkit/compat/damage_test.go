//go:build compat

package compat

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// The archive "damaged" has this topic, in which the scrub has found the batch at damagedOffset.
const (
	damagedTopic  = "damaged"
	damagedOffset = 1
)

func TestWriteReleasedDamage(t *testing.T) {
	binary := releaseToWrite(t)
	dir := t.TempDir()
	b := startBroker(t, binary, dir)
	b.createTopic(damagedTopic, map[string]*string{"internal.segment.bytes": new("1024")})
	producer := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, key := range []string{"before", "victim", "behind"} {
		b.produce(producer, damagedTopic, 0, key, nil)
	}
	b.produce(producer, damagedTopic, 0, "next segment", make([]byte, 800))
	b.stop(syscall.SIGTERM)
	partition := filepath.Join(dir, "data", damagedTopic+"-0")
	segment := filepath.Join(partition, "00000000000000000000.log")
	content := bytes.Replace(value(os.ReadFile(segment))(t), []byte("victim"), []byte("VICTIM"), 1)
	testutil.Must(t, os.WriteFile(segment, content, 0o644))

	b = startBroker(t, binary, dir, harness.Overrides("log.scrub.interval.ms=1000")...)
	testutil.Await(t, "the scrub has noted the damage", func() bool {
		_, err := os.Stat(filepath.Join(partition, "kaas-damage"))
		return err == nil
	})
	b.stop(syscall.SIGTERM)
	pack(t, dir, "damaged", nil)
}

// With the scrub off, a broker that does not read kaas-damage sends the batch unchecked.
func TestReleasedDamageIsRefused(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithGaps(t) {
		dir := unpack(t, commit, "damaged")
		b := startBroker(t, program(t, "KAAS_BIN"), dir, harness.Overrides("log.scrub.interval.ms=0")...)
		id := value(b.admin.ListTopics(b.ctx, damagedTopic))(t)[damagedTopic].ID
		for offset, want := range []error{damagedOffset: kerr.CorruptMessage, damagedOffset + 1: nil} {
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.FetchOffset, partition.PartitionMaxBytes = int64(offset), 1<<20
			request := kmsg.NewPtrFetchRequest()
			request.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
			got := value(request.RequestWith(b.ctx, b.requests.SeedBrokers()[0]))(t).Topics[0].Partitions[0]
			if err := kerr.ErrorForCode(got.ErrorCode); err != want || err == nil && len(got.RecordBatches) == 0 {
				t.Errorf("%s: offset %d gives %d bytes and %v, want %v", commit, offset, len(got.RecordBatches), err, want)
			}
		}
	}
}
