//go:build e2e

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
)

// compareMinBytes: which fetches of a backlog wait. Each partition has 25 batches of 100 KB, of which 20 are in its first segment.
func compareMinBytes(t *testing.T, brokers [2]*harness.Broker) {
	const mib, shortWait = 1 << 20, 200 * time.Millisecond
	p := newPair(t, brokers, "min-bytes", 3, "segment.bytes", "2097152")
	records := rawBatch(time.Now().UnixMilli(), nil, strings.Repeat("x", 100_000))
	for i := range int32(3 * 25) {
		p.same(t, "backlog", func(side int) kmsg.Request { return p.produce(side, 9, -1, i%3, records) }, evenProduce)
	}
	for name, c := range map[string]struct {
		offsets                          []int64 // by partition
		minBytes, maxBytes, partitionMax int32
		waits                            bool
	}{
		"as much as the partition may give":  {[]int64{20}, 250_000, 50 * mib, 250_000, false},
		"more than the partition may give":   {[]int64{20}, 250_001, 50 * mib, 250_000, true},
		"as much as all partitions may give": {[]int64{20, 20}, 500_000, 50 * mib, 250_000, false},
		"as much as the answer may have":     {[]int64{20, 20}, 550_000, 550_000, mib, false},
		"a mebibyte of several partitions":   {[]int64{20, 20, 20}, mib, 50 * mib, mib, false},
		"more than there is":                 {[]int64{20, 20, 25}, mib, 50 * mib, mib, true},
		"the end of an older segment":        {[]int64{19}, 300_000, 50 * mib, mib, false},
		"an older segment, and too much":     {[]int64{25, 0}, 10 * mib, 50 * mib, mib, false},
	} {
		request := kmsg.NewPtrFetchRequest()
		request.Version, request.MinBytes, request.MaxBytes = 12, c.minBytes, c.maxBytes
		request.MaxWaitMillis = 3_600_000 // who waits for it fails the exchange
		if c.waits {
			request.MaxWaitMillis = int32(shortWait.Milliseconds())
		}
		request.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic}}
		for i, offset := range c.offsets {
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = int32(i), offset, c.partitionMax
			request.Topics[0].Partitions = append(request.Topics[0].Partitions, partition)
		}
		for side := range sides {
			t.Logf("%s: %s", sides[side], name)
			began, bytes := time.Now(), 0
			for _, answer := range exchange(t, p.conns[side], request).(*kmsg.FetchResponse).Topics[0].Partitions {
				bytes += len(answer.RecordBatches)
			}
			if took := time.Since(began); bytes == 0 || c.waits && took < shortWait*9/10 {
				t.Errorf("%s, %s: %d bytes after %v", sides[side], name, bytes, took)
			}
		}
	}
}
