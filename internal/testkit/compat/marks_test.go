//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/offsetmark"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
)

// The archive "lost" has this topic, whose first segment with offset 0 has vanished.
const lossyTopic = "lossy"

// releasesWithMarks have kaas-lost, offset marks, and the journal's mark in .lock.
func releasesWithMarks(t *testing.T) []string {
	return slices.DeleteFunc(releasesWithMirrors(t), func(commit string) bool {
		return commit == fourthRelease
	})
}

func TestWriteReleasedLoss(t *testing.T) {
	binary := releaseToWrite(t)
	dir := t.TempDir()
	b := startBroker(t, binary, dir)
	b.createTopic(lossyTopic, map[string]*string{"internal.segment.bytes": new("1024")})
	producer := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, key := range []string{"lost", "kept"} {
		b.produce(producer, lossyTopic, 0, key, make([]byte, 600))
	}
	b.stop(syscall.SIGTERM)
	testutil.Must(t, os.Remove(filepath.Join(dir, "data", lossyTopic+"-0", "00000000000000000000.log")))
	b = startBroker(t, binary, dir)
	b.checkLoss()
	b.stop(syscall.SIGTERM)
	pack(t, dir, "lost", nil)
}

func TestReleasedLossIsReported(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithMarks(t) {
		startBroker(t, program(t, "KAAS_BIN"), unpack(t, commit, "lost")).checkLoss()
	}
}

// checkLoss asks as a mirror does.
func (b *instance) checkLoss() {
	b.t.Helper()
	if keys := b.committedKeys(lossyTopic); !slices.Equal(keys, []string{"kept"}) {
		b.t.Errorf("the topic has %q", keys)
	}
	earliest := []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -2, CurrentLeaderEpoch: -1}}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: lossyTopic, Partitions: earliest}}
	request.UnknownTags.Set(checkpoint.LostTag, nil)
	response := value(request.RequestWith(b.ctx, b.requests.SeedBrokers()[0]))(b.t)
	var lost checkpoint.Lost
	response.Topics[0].Partitions[0].UnknownTags.Each(func(_ uint32, content []byte) {
		lost = value(checkpoint.DecodeLost(content))(b.t)
	})
	if want := []checkpoint.LostRange{{From: 0, To: 1}}; !slices.Equal(lost.Ranges, want) {
		b.t.Errorf("the lost offsets are %v, want %v", lost.Ranges, want)
	}
}

func TestReleasedOffsetMarkIsRead(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithMarks(t) {
		b := startBroker(t, program(t, "KAAS_BIN"), unpack(t, commit, "mirror-killed"))
		var mark offsetmark.Field
		for _, record := range b.records("__consumer_offsets", kgo.ReadUncommitted()) {
			var key kmsg.OffsetCommitKey
			if key.ReadFrom(record.Key) == nil && key.Topic == followingTopic {
				var offset kmsg.OffsetCommitValue
				testutil.Must(t, offset.ReadFrom(record.Value))
				mark, _ = offsetmark.Read(&offset.UnknownTags)
			}
		}
		if mark.Author != offsetmark.Source || mark.SourceTopicID == "" {
			t.Errorf("%s: the copied offset has the mark %+v", commit, mark)
		}
	}
}

func TestReleasedJournalIsMissed(t *testing.T) {
	t.Parallel()
	const half = "kaas-commit-0.journal"
	for _, commit := range releasesWithMarks(t) {
		dir := unpack(t, commit, "killed")
		testutil.Must(t, os.Remove(filepath.Join(dir, "data", half)))
		newBroker(t, program(t, "KAAS_BIN"), dir).mustRefuse(half + " is missing")
	}
}
