//go:build e2e

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sys/unix"

	"kaas/internal/testkit/harness"
)

// takeAllSpace fills a volume at once, to its last block.
func takeAllSpace(t *testing.T, mountPoint string) {
	t.Helper()
	f, err := os.CreateTemp(mountPoint, "ballast")
	must(t, err)
	for at, bytes := int64(0), int64(16<<20); bytes >= 1024; {
		switch err := unix.Fallocate(int(f.Fd()), 0, at, bytes); err {
		case nil:
			at += bytes
		case unix.ENOSPC:
			bytes /= 4
		case unix.EINTR:
		default:
			t.Fatal(errors.Join(err, f.Close()))
		}
	}
	must(t, f.Close())
}

// The volume fills before the log's file gets an acknowledged record. That log has one segment, and
// nothing else can be deleted.
func TestVolumeFillsUnderBufferedRecords(t *testing.T) {
	deleteRecords := func(t *testing.T, b *harness.Broker) {
		var offsets kadm.Offsets
		offsets.AddOffset("big", 0, -1, -1)
		deleted, err := b.Admin(t).DeleteRecords(testContext(t), offsets)
		must(t, errors.Join(err, deleted.Error()))
	}
	deleteTopic := func(t *testing.T, b *harness.Broker) {
		_, err := b.Admin(t).DeleteTopic(testContext(t), "big")
		must(t, err)
	}
	t.Run("running and DeleteRecords", func(t *testing.T) { fillUnderBufferedRecords(t, false, deleteRecords) })
	t.Run("restarted and DeleteRecords", func(t *testing.T) { fillUnderBufferedRecords(t, true, deleteRecords) })
	t.Run("restarted and DeleteTopics", func(t *testing.T) { fillUnderBufferedRecords(t, true, deleteTopic) })
}

func fillUnderBufferedRecords(t *testing.T, restart bool, makeSpace func(*testing.T, *harness.Broker)) {
	const largeRecords, recordBytes = 30, 30_000
	mountPoint := loopMount(t, "ext4", 96<<20)
	logDir := filepath.Join(mountPoint, "data")
	b, ctx := startOne(t, t.TempDir(), false, nil, "log.dirs="+logDir), testContext(t)
	b.CreateTopic(t, "big", 1, nil)
	b.CreateTopic(t, "small", 1, nil)
	client := func(topic string) volumeClient { return newVolumeClient(t, b, topic, topicIDOf(t, b, topic)) }
	fileBytes := func(topic string) int64 {
		st, err := os.Stat(filepath.Join(logDir, topic+"-0", "00000000000000000000.log"))
		must(t, err)
		return st.Size()
	}
	big, small := client("big"), client("small")
	for range largeRecords {
		must(t, big.produce(ctx, 0, 900_000, uncompressed))
	}
	if code := b.Stop(); code != 0 { // which frees the space that was allocated ahead of the log
		t.Fatalf("the broker ended with %d", code)
	}
	b.Start()
	big, small = client("big"), client("small")
	// awaitBuffering returns when an acknowledged record was not in its file, so a journal is in use.
	smallRecords := int64(0)
	awaitBuffering := func() {
		eventually(t, time.Minute, func() error {
			before := fileBytes("small")
			if err := small.produce(ctx, 0, 100, uncompressed); err != nil {
				return err
			}
			smallRecords++
			if fileBytes("small") > before {
				return errors.New("the record was written at once")
			}
			return nil
		})
	}
	awaitBuffering()
	before := fileBytes("big")
	takeAllSpace(t, mountPoint)
	must(t, big.produce(ctx, 0, recordBytes, uncompressed)) // only its commit looks at the free space
	onlyInJournal := func() {
		t.Helper()
		if err := big.produce(ctx, 0, 900_000, uncompressed); !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("produce to a full volume: %v", err)
		}
		must(t, errors.Join(big.fetch(ctx, 0, 0), big.fetch(ctx, 0, largeRecords), small.fetch(ctx, 0, smallRecords-1)))
		if fileBytes("big") >= before+recordBytes {
			t.Fatal("the file has the last record: the test proves nothing")
		}
	}
	onlyInJournal()
	if restart {
		for _, end := range []func(){b.Kill, func() { b.Stop() }} { // a stop on a full volume exits with an error
			end()
			takeAllSpace(t, mountPoint)
			b.Start()
			big, small = client("big"), client("small")
			onlyInJournal()
		}
	}
	makeSpace(t, b)
	awaitBuffering()
	b.Kill()
	b.Start()
	small = client("small")
	for offset := range smallRecords {
		must(t, small.fetch(ctx, 0, offset))
	}
}
