//go:build objectstorage

package objectstorage

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/workqueue"
	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

// TestReleasedRecordWaitsForTheBucket releases a record that has left the volume since its
// delivery. The group needs the bucket for it, although it has kept up with the log.
func TestReleasedRecordWaitsForTheBucket(t *testing.T) {
	t.Parallel()
	const topic, group = "jobs", "workers"
	k := newBucket(t)
	b := k.broker(append(workqueue.Settings(time.Minute), tiering)...).start()
	b.create(topic, "remote.storage.enable=true", "local.retention.bytes=1")
	session := b.newShareSession(topic, group)
	b.write(topic, 1)
	session.awaitDelivery(0, 1)
	b.write(topic, 1)
	b.awaitLocalStart(topic, 1)

	k.Set(s3env.Faults{BlackHole: true})
	release := acknowledgement{AcknowledgeTypes: []int8{int8(kgo.AckRelease)}}
	if got := slices.Concat(session.fetch(release), session.fetch()); len(got) > 0 {
		t.Fatalf("without the bucket, the group got %+v", got)
	}

	k.Set(s3env.OnlyDownloads())
	session.awaitDelivery(0, 2)
	session.awaitDelivery(1, 1)
}

type (
	acknowledgement = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	acquiredRange   = kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
)

// shareSession acquires one record at a time from partition 0. A consumer would fetch ahead.
type shareSession struct {
	t       *testing.T
	to      *kgo.Broker
	group   string
	topicID [16]byte
	epoch   int32
}

func (b *site) newShareSession(topic, group string) *shareSession {
	b.t.Helper()
	client := b.client()
	testutil.Eventually(b.t, func() error {
		return (&workqueue.Queue{Group: group, Topic: topic}).Start(b.t.Context(), client, 1)
	})
	topics, err := kadm.NewClient(client).ListTopics(b.t.Context(), topic)
	must(b.t, err)
	return &shareSession{t: b.t, to: client.SeedBrokers()[0], group: group, topicID: topics[topic].ID}
}

// fetch sends one request, which must get no error.
func (s *shareSession) fetch(acks ...acknowledgement) (acquired []acquiredRange) {
	s.t.Helper()
	request := &kmsg.ShareFetchRequest{
		GroupID: &s.group, MemberID: new("AAAAAAAAAAAAAAAAAAAAAg"), ShareSessionEpoch: s.epoch,
		MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 1, BatchSize: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID:    s.topicID,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}},
		}},
	}
	s.epoch++
	response, err := request.RequestWith(s.t.Context(), s.to)
	must(s.t, err)
	must(s.t, kerr.ErrorForCode(response.ErrorCode))
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			must(s.t, kerr.ErrorForCode(partition.ErrorCode))
			must(s.t, kerr.ErrorForCode(partition.AcknowledgeErrorCode))
			acquired = append(acquired, partition.AcquiredRecords...)
		}
	}
	return acquired
}

// awaitDelivery requires that the next delivery has this offset and delivery count.
func (s *shareSession) awaitDelivery(offset int64, count int16) {
	s.t.Helper()
	var got []acquiredRange
	eventually(s.t, "a record is delivered", func() bool {
		got = s.fetch()
		return len(got) > 0
	})
	first := got[0]
	if len(got) > 1 || first.FirstOffset != offset || first.LastOffset != offset || first.DeliveryCount != count {
		s.t.Fatalf("got %+v, want delivery %d of offset %d", got, count, offset)
	}
}
