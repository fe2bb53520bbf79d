//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// TestFrozenCoordinator freezes the volume under appends of the group coordinator that cannot go
// to memory. Its heartbeats must go on, and the writers may get only errors that clients retry.
func TestFrozenCoordinator(t *testing.T) {
	t.Run("transactions", func(t *testing.T) { freezeCoordinator(t, 256<<20, writeOffsetsMarker) })
	t.Run("large commits", func(t *testing.T) { freezeCoordinator(t, 256<<20, commitMuch) })
	t.Run("nearly full", func(t *testing.T) { freezeCoordinator(t, 16<<20, nil) })
}

func freezeCoordinator(t *testing.T, volumeBytes int64, write func(c *driver.Caller, writer int64) error) {
	mountPoint := loopMount(t, "ext4", volumeBytes)
	r := &frozenRun{t: t, acknowledged: map[frozenPosition]string{}}
	r.broker = startOne(t, t.TempDir(), false, nil, "log.dirs="+filepath.Join(mountPoint, "data"),
		"offsets.topic.num.partitions=1", "transaction.partition.verification.enable=false")
	t.Cleanup(r.stop) // after the thaw
	r.broker.CreateTopic(t, "busy", largeCommitPartitions, nil)
	member := r.joinClassicGroup()
	probes := []kmsg.Request{member, r.joinConsumerGroup()}
	r.keepCommitting(member)
	r.awaitProgress()

	thaw := freeze(t, mountPoint)
	for writer := int64(0); write != nil && writer < 8; writer++ {
		r.keepWriting(func(c *driver.Caller) error { return write(c, writer) })
		r.probeFor(probes, "as the writers begin", 50*time.Millisecond)
	}
	pastStall := limits.CommitStalledMs*time.Millisecond + 5*time.Second
	r.probeFor(probes, "later", testutil.Size(time.Second, pastStall))
	t.Logf("the slowest heartbeat took %v", r.slowest)

	thaw()
	r.awaitProgress()
	r.stop()
	r.broker.Kill()
	r.broker.Start()
	r.checkAcknowledged()
}

// writeOffsetsMarker writes a marker, which every other writer precedes with a transactional commit.
func writeOffsetsMarker(c *driver.Caller, writer int64) error {
	if writer%2 == 1 {
		response, err := c.Ask(&kmsg.TxnOffsetCommitRequest{
			Version: 3, TransactionalID: "id", Group: "transactional", ProducerID: writer, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: "busy", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}},
			}},
		}, 3*time.Minute)
		if err != nil {
			return err
		}
		if code := response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
			return kerr.ErrorForCode(code)
		}
	}
	response, err := c.Ask(&kmsg.WriteTxnMarkersRequest{
		Version: 1,
		Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: writer, Committed: true,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "__consumer_offsets", Partitions: []int32{0}}},
		}},
	}, 3*time.Minute)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode)
}

const largeCommitPartitions = 30

// commitMuch commits 120 KB.
func commitMuch(c *driver.Caller, writer int64) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "busy"}
	for partition := range int32(largeCommitPartitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
			Partition: partition, Metadata: ptr(strings.Repeat("m", 4000)),
		})
	}
	response, err := c.Ask(&kmsg.OffsetCommitRequest{
		Version: 8, Group: fmt.Sprint("large-", writer), Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{topic},
	}, 3*time.Minute)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}
