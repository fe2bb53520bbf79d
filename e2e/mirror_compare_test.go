//go:build e2e

package e2e

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
)

type topicPartition struct {
	topic     string
	partition int32
}

// offsetRange is a partition's log start and high watermark.
type offsetRange struct{ start, end int64 }

// offsetRanges lists the named topics, or without names all but the internal ones.
func offsetRanges(t *testing.T, b *harness.Broker, topics ...string) map[topicPartition]offsetRange {
	t.Helper()
	ctx := testContext(t)
	admin := kadm.NewClient(b.Client(t, kgo.MetadataMinAge(10*time.Millisecond)))
	defer admin.Close()
	ranges := map[topicPartition]offsetRange{}
	eventually(t, time.Minute, func() error {
		starts, startErr := admin.ListStartOffsets(ctx, topics...)
		ends, endErr := admin.ListEndOffsets(ctx, topics...)
		if err := errors.Join(startErr, endErr, starts.Error(), ends.Error()); err != nil {
			return err
		}
		ends.Each(func(end kadm.ListedOffset) {
			start := starts[end.Topic][end.Partition]
			ranges[topicPartition{end.Topic, end.Partition}] = offsetRange{start.Offset, end.Offset}
		})
		return nil
	})
	return ranges
}

// readRanges returns the records and transaction markers in the ranges.
func readRanges(t *testing.T, b *harness.Broker, ranges map[topicPartition]offsetRange, level kgo.IsolationLevel) map[topicPartition][]*kgo.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
	defer cancel()
	unread := map[topicPartition]offsetRange{}
	starts := map[string]map[int32]kgo.Offset{}
	for p, r := range ranges {
		if r.start == r.end {
			continue
		}
		if starts[p.topic] == nil {
			starts[p.topic] = map[int32]kgo.Offset{}
		}
		starts[p.topic][p.partition] = kgo.NewOffset().At(r.start)
		unread[p] = r
	}
	client := b.Client(t, kgo.ConsumePartitions(starts), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(20*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond))
	defer client.Close()
	records := map[topicPartition][]*kgo.Record{}
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%s has not delivered %v: %v", b.Address, unread, err)
		}
		for _, r := range fetches.Records() {
			p := topicPartition{r.Topic, r.Partition}
			if r.Offset < ranges[p].end {
				records[p] = append(records[p], r)
			}
			if r.Offset >= ranges[p].end-1 {
				delete(unread, p)
			}
		}
	}
	return records
}

// recordFacts is all that a consumer learns about a record.
func recordFacts(r *kgo.Record) string {
	return fmt.Sprintf("offset %d, timestamp %d, attributes %v, leader epoch %d, producer %d/%d, key %q, headers %q, value %d bytes (null: %t) %x",
		r.Offset, r.Timestamp.UnixMilli(), r.Attrs, r.LeaderEpoch, r.ProducerID, r.ProducerEpoch,
		r.Key, r.Headers, len(r.Value), r.Value == nil, sha256.Sum256(r.Value))
}

// mustEqualSource checks that the copy has the source's topics, log starts and records, in both
// isolation levels. added is the number of records that the copy has got since its promotion.
func mustEqualSource(t *testing.T, source, mirror *harness.Broker, added map[topicPartition]int64) {
	t.Helper()
	ranges := offsetRanges(t, source)
	want := maps.Clone(ranges)
	for p, records := range added {
		want[p] = offsetRange{ranges[p].start, ranges[p].end + records}
	}
	if got := offsetRanges(t, mirror); !maps.Equal(got, want) {
		t.Fatalf("the copy has the offsets\n%v, want\n%v", got, want)
	}
	for name, level := range map[string]kgo.IsolationLevel{"read_uncommitted": kgo.ReadUncommitted(), "read_committed": kgo.ReadCommitted()} {
		originals, copies := readRanges(t, source, ranges, level), readRanges(t, mirror, ranges, level)
		total := 0
		for p := range ranges {
			for i := range min(len(originals[p]), len(copies[p])) {
				if got, want := recordFacts(copies[p][i]), recordFacts(originals[p][i]); got != want {
					t.Fatalf("%v, %s: the copy has\n%s, want\n%s", p, name, got, want)
				}
			}
			if len(copies[p]) != len(originals[p]) {
				t.Fatalf("%v, %s: the copy has %d records, want %d", p, name, len(copies[p]), len(originals[p]))
			}
			total += len(copies[p])
		}
		t.Logf("%s: %d records in %d partitions are equal", name, total, len(ranges))
	}
}

// mustHaveSourceConfig compares the effective values of the keys that decide what a topic keeps.
func mustHaveSourceConfig(t *testing.T, source, mirror *harness.Broker, topics ...string) {
	t.Helper()
	keys := []string{
		"cleanup.policy", "compression.type", "delete.retention.ms", "max.message.bytes",
		"message.timestamp.type", "min.compaction.lag.ms", "retention.bytes", "retention.ms",
		"message.timestamp.after.max.ms", "message.timestamp.before.max.ms",
	}
	values := func(b *harness.Broker) map[string]string {
		described, err := b.Admin(t).DescribeTopicConfigs(testContext(t), topics...)
		must(t, err)
		found := map[string]string{}
		for _, topic := range described {
			must(t, topic.Err)
			for _, c := range topic.Configs {
				if slices.Contains(keys, c.Key) {
					found[topic.Name+" "+c.Key] = c.MaybeValue()
				}
			}
		}
		return found
	}
	got := values(mirror)
	for key, want := range values(source) {
		if got[key] != want {
			t.Errorf("%s is %q in the copy, want %q", key, got[key], want)
		}
	}
}

// awaitGrowth waits until each partition of the topic has got that many records more.
func awaitGrowth(t *testing.T, b *harness.Broker, topic string, records int64) {
	t.Helper()
	before := offsetRanges(t, b, topic)
	eventually(t, time.Minute, func() error {
		for p, now := range offsetRanges(t, b, topic) {
			if now.end < before[p].end+records {
				return fmt.Errorf("%v has grown only from %d to %d", p, before[p].end, now.end)
			}
		}
		return nil
	})
}

// awaitCopyOf waits until the copy has all that the source has of these topics now.
func awaitCopyOf(t *testing.T, source, mirror *harness.Broker, topics ...string) {
	t.Helper()
	want := offsetRanges(t, source, topics...)
	eventually(t, time.Minute, func() error {
		got := offsetRanges(t, mirror, topics...)
		for p := range want {
			if got[p].end < want[p].end {
				return fmt.Errorf("the copy of %v ends at %d, the source at %d", p, got[p].end, want[p].end)
			}
		}
		return nil
	})
}
