//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// TestGoClientsReadBack: Sarama 1.38, which leaves the largest timestamp of a batch at -1, and kafka-go,
// which cannot get past a fetch with only an empty batch, read what they wrote with every codec: all
// of it, from a time on, and after compaction.
func TestGoClientsReadBack(t *testing.T) {
	t.Parallel()
	program := buildGoClients(t)
	b := startBrokerWithoutDisk(t, "log.cleaner.backoff.ms=50")
	for _, client := range []string{"sarama", "kafka-go"} {
		for id, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
			t.Run(client+"/"+codec, func(t *testing.T) {
				t.Parallel()
				topic := client + "-" + codec
				// Several segments, whose last batches compaction empties.
				b.CreateTopic(t, topic, 1, map[string]*string{"internal.segment.bytes": ptr("8000"), "min.cleanable.dirty.ratio": ptr("0.01")})
				call := func(stdin string, arguments ...string) string {
					return run(t, []byte(stdin), program, append([]string{"-client", client, "-broker", b.Address, "-topic", topic}, arguments...)...)
				}
				const count, stepMs = 600, 1000
				firstMs := time.Now().Add(-time.Hour).UnixMilli()
				var input strings.Builder
				var written []string
				random := testutil.Rand(t)
				for i := range int64(count) {
					key := "same"
					if i%200 < 5 || i == count-1 {
						key = fmt.Sprint("own-", i)
					}
					line := fmt.Sprintf("%d %s %x%x%x%s\n", firstMs+i*stepMs, key, random.Uint64(), random.Uint64(), random.Uint64(), strings.Repeat("z", 40))
					input.WriteString(line)
					written = append(written, fmt.Sprint(i, " ", line))
				}
				call(input.String(), "-codec", codec, "write")
				if stored := storedCodec(t, b, topic); stored != id {
					t.Fatalf("the first batch has codec %d", stored)
				}
				mustRead := func(sinceMs int64, want []string) {
					t.Helper()
					got := call("", "-since", fmt.Sprint(sinceMs), "-last", fmt.Sprint(count-1), "read")
					if got != strings.Join(want, "") {
						t.Fatalf("since %d: read %d records, want %d from %s%s", sinceMs, strings.Count(got, "\n"), len(want), want[0], lastLines(got))
					}
				}
				mustRead(firstMs, written)
				mustRead(firstMs+333*stepMs-1, written[333:])

				left := compactAndRead(t, b, topic, written)
				mustRead(firstMs, left)
				mustRead(firstMs+100*stepMs, left[slices.Index(left, written[200]):])
			})
		}
	}
}

// buildGoClients returns the program of tools/goclients.
func buildGoClients(t testing.TB) string {
	program := filepath.Join(t.TempDir(), "goclients")
	run(t, nil, "go", "-C", fromRoot(t, "tools/goclients"), "build", "-o", program, ".")
	return program
}

// firstRecords reads partition 0 with franz-go, up to the offset last.
func firstRecords(t *testing.T, b *harness.Broker, topic string, last int64) (records []*kgo.Record) {
	t.Helper()
	client := b.Client(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	for len(records) == 0 || records[len(records)-1].Offset < last {
		fetches := client.PollFetches(testContext(t))
		must(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func storedCodec(t *testing.T, b *harness.Broker, topic string) int {
	t.Helper()
	return int(firstRecords(t, b, topic, 0)[0].Attrs.CompressionType())
}

// compactAndRead switches compaction on, waits until all but the active segment is clean, and returns
// the lines of the records that are left.
func compactAndRead(t *testing.T, b *harness.Broker, topic string, written []string) (left []string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(b.LogDir, topic+"-0", "*.log"))
	must(t, err)
	var active int
	_, err = fmt.Sscanf(filepath.Base(slices.Max(segments)), "%d.log", &active)
	must(t, err)
	for offset, line := range written {
		if offset >= active-1 || strings.Contains(line, " own-") {
			left = append(left, line)
		}
	}
	setTopicConfig(t, b, topic, "cleanup.policy", "compact")
	eventually(t, time.Minute, func() error {
		if n := len(firstRecords(t, b, topic, int64(len(written)-1))); n != len(left) {
			return fmt.Errorf("%d records are left, want %d", n, len(left))
		}
		return nil
	})
	return left
}
