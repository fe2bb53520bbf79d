//go:build overload

package overload

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/process"
)

const (
	// bystanderName is the bystander's topic and group.
	bystanderName = "bystander"
	// requestTimeout is the Java client's default, after which it would give a request up.
	requestTimeout = 30 * time.Second
)

// stretched adapts a timeout or a pause to an emulated processor, which runs the loads too.
func stretched(duration time.Duration) time.Duration {
	if *emulated {
		return 10 * duration
	}
	return duration
}

// bystander is an ordinary application that was there before the loads: an idempotent producer and
// a member of a group.
type bystander struct {
	client
	producerID int64
	member     kmsg.OffsetCommitRequest
	acked      int64
	slowest    time.Duration
}

func (c *container) newBystander() *bystander {
	b := &bystander{client: c.client()}
	var err error
	b.producerID, err = b.initProducer(nil)
	process.Must(c.t, err)
	joined, err := ask[*kmsg.JoinGroupResponse](b.client, &kmsg.JoinGroupRequest{
		Group: bystanderName, ProtocolType: "test",
		SessionTimeoutMillis: int32(stretched(45 * time.Second).Milliseconds()),
		Protocols:            []kmsg.JoinGroupRequestProtocol{{Name: "test"}},
	})
	process.Must(c.t, err)
	process.Must(c.t, kerr.ErrorForCode(joined.ErrorCode))
	b.member = kmsg.OffsetCommitRequest{
		Group: bystanderName, Generation: joined.Generation, MemberID: joined.MemberID,
	}
	synced, err := ask[*kmsg.SyncGroupResponse](b.client, &kmsg.SyncGroupRequest{
		Group: bystanderName, Generation: joined.Generation, MemberID: joined.MemberID,
	})
	process.Must(c.t, err)
	process.Must(c.t, kerr.ErrorForCode(synced.ErrorCode))
	process.Must(c.t, b.round())
	return b
}

// round produces a batch of the Java client's default size, reads it, commits it and heartbeats.
func (b *bystander) round() error {
	started := time.Now()
	batch := batchOf(b.producerID, int32(b.acked), kmsg.Record{Value: make([]byte, 16<<10)})
	offset, err := b.produce(bystanderName, 1, batch)
	if err != nil || offset != b.acked {
		return fmt.Errorf("batch %d got offset %d: %v", b.acked, offset, err)
	}
	b.acked++
	if read, err := b.firstBatch(bystanderName, offset); err != nil || read.FirstOffset != offset {
		return fmt.Errorf("a fetch of offset %d got %d: %v", offset, read.FirstOffset, err)
	}
	if err := b.commit(b.member, b.acked, ""); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	beat, err := ask[*kmsg.HeartbeatResponse](b.client, &kmsg.HeartbeatRequest{
		Group: bystanderName, Generation: b.member.Generation, MemberID: b.member.MemberID,
	})
	if err != nil {
		return err
	}
	b.slowest = max(b.slowest, time.Since(started))
	if b.slowest > stretched(requestTimeout) {
		return fmt.Errorf("a round took %v", b.slowest)
	}
	return kerr.ErrorForCode(beat.ErrorCode)
}
