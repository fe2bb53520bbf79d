//go:build compat

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
)

// The archives mirror-stopped and mirror-killed have a standby in "data" and its source in
// "source/data". Both topics begin with a record in epoch 0, a gap, and a record at gapEnd in epoch 2.
const (
	followingTopic = "following"
	promotedTopic  = "promoted"
	mirroredGroup  = "readers"

	gapEnd = 10
	// promotedAt is behind the record of a transaction that the promotion has aborted.
	promotedAt = gapEnd + 2
)

func releasesWithMirrors(t *testing.T) []string {
	return slices.DeleteFunc(releasesWithBucket(t), func(commit string) bool { return commit == thirdRelease })
}

// TestReleasedMirrorGoesOn upgrades the standby first, and then its source.
func TestReleasedMirrorGoesOn(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	for _, commit := range releasesWithMirrors(t) {
		sources := []string{binary}
		if testutil.IsNightly() {
			sources = []string{newestBinary(t), binary}
		}
		for _, archive := range []string{"mirror-stopped", "mirror-killed"} {
			t.Run(commit+"/"+archive, func(t *testing.T) {
				t.Parallel()
				dir := unpack(t, commit, archive)
				b := startBroker(t, binary, dir)
				b.mustHold(storedContents(t, commit, archive))
				b.checkMirrorStates()
				b.stop(syscall.SIGKILL)

				for _, sourceBinary := range sources {
					source := startBroker(t, sourceBinary, filepath.Join(dir, "source"))
					b = startStandby(source, binary, dir)
					source.produce(source.client(), promotedTopic, 0, "too late", nil)
					b.checkFollows(source)
					b.checkMirrorStates()
					b.stop(syscall.SIGTERM)
					source.stop(syscall.SIGTERM)
				}

				b = startBroker(t, binary, dir)
				want := []string{"before the gap", "behind the gap", "own"}
				if got := b.committedKeys(promotedTopic); !slices.Equal(got, want) {
					t.Errorf("the promoted topic has %q, want %q", got, want)
				}
				b.produce(b.client(), promotedTopic, 0, "new", nil)
				b.forcePromotion(followingTopic)
				b.produce(b.client(), followingTopic, 0, "new", nil)
			})
		}
		t.Run(commit+"/backup", func(t *testing.T) {
			t.Parallel()
			dir, stored := t.TempDir(), unpack(t, commit, "mirror-stopped")
			run(t, dir, binary, "restore", filepath.Join(stored, "backup"), "--override", "log.dirs=data")
			b := startBroker(t, binary, dir)
			b.mustHold(storedContents(t, commit, "mirror-stopped"))
			b.checkMirrorStates()
		})
	}
}

func TestWriteReleasedMirror(t *testing.T) {
	binary := releaseToWrite(t)
	for name, signal := range map[string]syscall.Signal{"mirror-stopped": syscall.SIGTERM, "mirror-killed": syscall.SIGKILL} {
		dir := t.TempDir()
		source := startSourceWithGaps(t, binary, filepath.Join(dir, "source"))
		producer := source.client(kgo.TransactionalID("at-the-source"))
		testutil.Must(t, producer.BeginTransaction())
		source.produce(producer, promotedTopic, 0, "open", nil)

		b := startStandby(source, binary, dir)
		b.checkFollows(source)
		b.awaitEnd(promotedTopic, promotedAt)
		b.forcePromotion(promotedTopic)
		b.produce(b.client(), promotedTopic, 0, "own", nil)
		b.writeTransactions()
		contents := b.contents()
		b.stop(signal)
		source.stop(signal)
		if signal == syscall.SIGTERM {
			run(t, dir, binary, "backup", "backup", "--override", "log.dirs=data")
		}
		testutil.Must(t, os.Remove(filepath.Join(dir, "source.properties")))
		pack(t, dir, name, contents)
	}
}

// startSourceWithGaps writes the segments itself, because a standalone broker has only one epoch.
func startSourceWithGaps(t *testing.T, binary, dir string) *instance {
	testutil.Must(t, os.Mkdir(dir, 0o755))
	source := startBroker(t, binary, dir)
	topics := []string{followingTopic, promotedTopic}
	for _, topic := range topics {
		source.createTopic(topic, map[string]*string{
			"cleanup.policy": new("compact"), "delete.retention.ms": new("3000000000000"),
			"min.compaction.lag.ms": new("3000000000000"),
		})
	}
	source.stop(syscall.SIGKILL)
	var epochs checkpoint.Epochs
	epochs.Assign(0, 0)
	epochs.Assign(2, gapEnd/2)
	log := slices.Concat(batchAt(t, 0, 0, "before the gap"), batchAt(t, gapEnd, 2, "behind the gap"))
	for _, topic := range topics {
		partition := filepath.Join(dir, "data", topic+"-0")
		testutil.Must(t, os.WriteFile(filepath.Join(partition, "00000000000000000000.log"), log, 0o644))
		testutil.Must(t, os.WriteFile(filepath.Join(partition, checkpoint.EpochsName), epochs.Encode(), 0o644))
	}
	cleaned := fmt.Appendf(nil, "0\n2\n%s 0 %d\n%s 0 %[2]d\n", followingTopic, gapEnd+1, promotedTopic)
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "data", "cleaner-offset-checkpoint"), cleaned, 0o644))
	return startBroker(t, binary, dir)
}

func batchAt(t *testing.T, offset int64, epoch int32, key string) batch.View {
	var builder batch.Builder
	builder.Append(1_700_000_000_000, []byte(key), []byte("value"))
	v := batch.View(value(builder.Build(nil))(t))
	v.SetBaseOffset(offset)
	v.SetPartitionLeaderEpoch(epoch)
	return v
}

func startStandby(source *instance, binary, dir string) *instance {
	file := filepath.Join(dir, "source.properties")
	testutil.Must(source.t, os.WriteFile(file, []byte("bootstrap.servers="+source.Address+"\n"), 0o600))
	flags := harness.Overrides("mirror.source.config="+file, "mirror.sync.interval.ms=100")
	return startBroker(source.t, binary, dir, flags...)
}

func (b *instance) forcePromotion(topic string) {
	run(b.t, b.Dir, b.Binary, "mirror", "promote", topic, "--force", "--bootstrap", b.Address)
}

func (b *instance) awaitEnd(topic string, want int64) {
	b.t.Helper()
	testutil.Await(b.t, fmt.Sprint(topic, " ends at ", want), func() bool {
		ends, err := b.admin.ListEndOffsets(b.ctx, topic)
		return err == nil && ends[topic][0].Offset == want
	})
}

func (b *instance) committedKeys(topic string) (keys []string) {
	for _, record := range b.records(topic, kgo.ReadCommitted()) {
		keys = append(keys, string(record.Key))
	}
	return keys
}

// checkFollows expects that a new record and a new group offset of the source arrive.
func (b *instance) checkFollows(source *instance) {
	b.t.Helper()
	end := source.produce(source.client(), followingTopic, 0, "more", []byte("value")).Offset + 1
	var offsets kadm.Offsets
	offsets.AddOffset(followingTopic, 0, end, -1)
	testutil.Must(b.t, source.admin.CommitAllOffsets(b.ctx, mirroredGroup, offsets))
	b.awaitEnd(followingTopic, end)
	testutil.Await(b.t, "the group's offset is copied", func() bool {
		copied, err := b.admin.FetchOffsets(b.ctx, mirroredGroup)
		return err == nil && copied[followingTopic][0].At == end
	})
	if got, want := b.committedKeys(followingTopic), source.committedKeys(followingTopic); !slices.Equal(got, want) {
		b.t.Errorf("the copy has %q, and the source %q", got, want)
	}
}

// checkMirrorStates expects a read-only copy, and a truncation at the promotion but not in the gap.
func (b *instance) checkMirrorStates() {
	b.t.Helper()
	topic := kmsg.ProduceRequestTopic{
		Topic:      followingTopic,
		TopicID:    value(b.admin.ListTopics(b.ctx, followingTopic))(b.t)[followingTopic].ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchAt(b.t, 0, -1, "refused")}},
	}
	request := kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{topic}}
	response := value(request.RequestWith(b.ctx, b.requests))(b.t)
	if code := response.Topics[0].Partitions[0].ErrorCode; code != kerr.NotEnoughReplicas.Code {
		b.t.Errorf("a write to the following topic: %v", kerr.ErrorForCode(code))
	}
	for _, c := range []struct {
		topic string
		epoch int32
		end   int64
	}{{followingTopic, 0, gapEnd}, {promotedTopic, 0, gapEnd}, {promotedTopic, 2, promotedAt}} {
		asked := kadm.OffsetForLeaderEpochRequest{c.topic: {0: c.epoch}}
		got := value(b.admin.OffsetForLeaderEpoch(b.ctx, asked))(b.t)[c.topic][0]
		if got.Err != nil || got.EndOffset != c.end {
			b.t.Errorf("epoch %d of %s ends at %d (%v), want %d", c.epoch, c.topic, got.EndOffset, got.Err, c.end)
		}
	}
}
