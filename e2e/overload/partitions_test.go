//go:build overload

package overload

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/rig"
	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// TestTenThousandActivePartitions writes small batches to all partitions at once, and reads each
// at the tail. Their tails would take several times their share.
func TestTenThousandActivePartitions(t *testing.T) {
	testutil.Nightly(t, "creates and writes 10,000 partitions")
	const topics, rounds, limitBytes = 10, 5, 256 << 20
	r := &run{begin: make(chan struct{}), end: make(chan struct{})}
	r.container = startContainer(t, limitBytes, 20_000)
	admin := r.admin()
	for i := range topics {
		topic := fmt.Sprint("active-", i)
		_, err := admin.CreateTopic(t.Context(), widePartitions, 1, nil, topic)
		process.Must(t, err)
		c := r.client()
		r.once(topic, func() error { return c.writeAndFollow(topic, rounds) })
	}
	t.Logf("idle: %d MiB; the share resources has %d of %d KiB", r.cgroup.ChargedBytes()>>20,
		r.share("resources", "used_bytes")>>10, r.share("resources", "limit_bytes")>>10)

	shareBytes := r.share("tails", "limit_bytes")
	var peakBytes, tailBytes int64
	r.repeat("memory", 20*time.Millisecond, func() error {
		peakBytes = max(peakBytes, r.cgroup.ChargedBytes())
		return nil
	})
	r.repeat("tails", 300*time.Millisecond, func() error {
		used, err := rig.Metric(r.HTTPAddress, `kaas_memory_share_used_bytes{share="tails"}`)
		tailBytes = max(tailBytes, int64(used))
		return err
	})
	r.startProbe()
	started := time.Now()
	close(r.begin)
	r.finite.Wait()
	close(r.end)
	r.repeating.Wait()
	r.mustRun()
	t.Logf("%d batches in %.1f s: at most %d MiB beside the page cache, and %d of %d KiB of tails",
		topics*widePartitions*rounds, time.Since(started).Seconds(), peakBytes>>20, tailBytes>>10, shareBytes>>10)
	if tailBytes == 0 || tailBytes > shareBytes {
		t.Errorf("the tails took at most %d bytes, want 1 to %d", tailBytes, shareBytes)
	}
	process.Eventually(t, "an empty share tails", func() bool { return r.share("tails", "used_bytes") == 0 })

	r.Kill()
	r.Start()
	c := r.client()
	for i := range topics {
		process.Must(t, c.readEverywhere(fmt.Sprint("active-", i), rounds-1))
	}
}

// activeValue is the value of the record at an offset of each partition of a topic.
func activeValue(topic string, offset int64) []byte {
	return fmt.Appendf(nil, "%900s %d.", topic, offset)
}

func (c client) writeAndFollow(topic string, rounds int64) error {
	for offset := range rounds {
		batch := batchOf(-1, -1, kmsg.Record{Value: activeValue(topic, offset)})
		if _, err := c.produce(topic, widePartitions, batch); err != nil {
			return fmt.Errorf("produce at offset %d: %w", offset, err)
		}
		if err := c.readEverywhere(topic, offset); err != nil {
			return err
		}
	}
	return nil
}

// readEverywhere fails unless each partition has its record at the offset. A response may leave
// out partitions, which are then asked for again.
func (c client) readEverywhere(topic string, offset int64) error {
	request := fetchRequest(topic, widePartitions, offset)
	all := request.Topics[0].Partitions
	for i := range all {
		all[i].PartitionMaxBytes = 1 << 20
	}
	value := activeValue(topic, offset)
	for len(request.Topics[0].Partitions) > 0 {
		response, err := ask[*kmsg.FetchResponse](c, request)
		if err != nil {
			return err
		}
		var left []kmsg.FetchRequestTopicPartition
		for _, p := range response.Topics[0].Partitions {
			if p.ErrorCode == 0 && len(p.RecordBatches) == 0 {
				left = append(left, all[p.Partition])
			} else if !bytes.Contains(p.RecordBatches, value) {
				return fmt.Errorf("%s-%d lacks offset %d, with error code %d", topic, p.Partition, offset, p.ErrorCode)
			}
		}
		if len(left) == len(request.Topics[0].Partitions) {
			return fmt.Errorf("%d partitions of %s have nothing at offset %d", len(left), topic, offset)
		}
		request.Topics[0].Partitions = left
	}
	return nil
}
