//go:build compat

package compat

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

const (
	shareGroup  = "workers"
	shareTopic  = "jobs"
	shareMember = "worker"
)

// The offsets of shareTopic, named after what has happened to their records. Only the first lies
// before the group's start offset.
const (
	acceptedFirst = iota
	releasedOnce
	acceptedOutOfOrder
	rejected
	releasedTwice
	pending
	neverDelivered
)

// writeShareGroup leaves a member, and a record in each state.
func (b *instance) writeShareGroup() {
	b.createTopic(shareTopic, nil)
	producer := b.client()
	for offset := range neverDelivered {
		b.produce(producer, shareTopic, 0, fmt.Sprint(offset), []byte("job"))
	}
	var start kadm.Offsets
	start.AddOffset(shareTopic, 0, 0, -1)
	testutil.Eventually(b.t, func() error {
		altered, err := b.admin.AlterShareGroupOffsets(b.ctx, shareGroup, start)
		return errors.Join(err, altered.Error())
	})
	var epoch int32
	testutil.Await(b.t, "the member has its partition", func() bool {
		response := b.shareHeartbeat(epoch)
		epoch = response.MemberEpoch
		return response.Assignment != nil && len(response.Assignment.TopicPartitions) > 0
	})

	session := b.newShareSession(shareMember)
	session.acquireUpTo(pending)
	session.acknowledge(acceptedFirst, kgo.AckAccept)
	session.acknowledge(acceptedOutOfOrder, kgo.AckAccept)
	session.acknowledge(rejected, kgo.AckReject)
	session.acknowledge(releasedTwice, kgo.AckRelease)
	session.acquireUpTo(releasedTwice)
	session.acknowledge(releasedTwice, kgo.AckRelease)
	session.acknowledge(releasedOnce, kgo.AckRelease)
	b.produce(producer, shareTopic, 0, "last", []byte("job"))
}

// checkShareGroup requires that the member goes on in its epoch, and that exactly the unfinished
// records are delivered.
func (b *instance) checkShareGroup() {
	b.t.Helper()
	members := b.describeShareGroup().Members
	if len(members) != 1 {
		b.t.Fatalf("the share group has the members %+v, want one", members)
	}
	b.shareHeartbeat(members[0].MemberEpoch)

	// As in Kafka, an acquisition is not stored, so that of the pending record does not count.
	want := map[int64]int16{releasedOnce: 2, releasedTwice: 3, pending: 1, neverDelivered: 1}
	got := b.newShareSession("successor").acquireUpTo(neverDelivered)
	if !maps.Equal(got, want) {
		b.t.Errorf("the share group's delivery counts by offset are %v, want %v", got, want)
	}
}

func (b *instance) shareGroupLines() []string {
	group := b.describeShareGroup()
	lines := []string{fmt.Sprintf("share group %s epoch %d assignment epoch %d",
		group.GroupState, group.GroupEpoch, group.AssignmentEpoch)}
	for _, member := range group.Members {
		lines = append(lines, fmt.Sprintf("share member %s epoch %d client %s subscribes to %v",
			member.MemberID, member.MemberEpoch, member.ClientID, member.SubscribedTopicNames))
		for _, topic := range member.Assignment.TopicPartitions {
			lines = append(lines, fmt.Sprintf("share member %s has %s %v",
				member.MemberID, topic.Topic, topic.Partitions))
		}
	}
	described := value(b.admin.DescribeShareGroupOffsets(b.ctx, shareGroup))(b.t)
	testutil.Must(b.t, described.Error())
	if offset, found := described[shareGroup].Offsets.Lookup(shareTopic, 0); found {
		testutil.Must(b.t, offset.Err)
		lines = append(lines, fmt.Sprintf("share partition starts at %d lag %d", offset.StartOffset, offset.Lag))
	}
	return lines
}

func (b *instance) describeShareGroup() kmsg.ShareGroupDescribeResponseGroup {
	b.t.Helper()
	request := kmsg.ShareGroupDescribeRequest{GroupIDs: []string{shareGroup}}
	group := value(request.RequestWith(b.ctx, b.requests))(b.t).Groups[0]
	testutil.Must(b.t, kerr.ErrorForCode(group.ErrorCode))
	return group
}

func (b *instance) shareHeartbeat(epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	b.t.Helper()
	request := kmsg.ShareGroupHeartbeatRequest{
		GroupID: shareGroup, MemberID: shareMember, MemberEpoch: epoch,
		SubscribedTopicNames: []string{shareTopic},
	}
	response := value(request.RequestWith(b.ctx, b.requests))(b.t)
	testutil.Must(b.t, kerr.ErrorForCode(response.ErrorCode))
	return response
}

// shareSession sends single requests. A consumer fetches ahead, which changes delivery counts.
type shareSession struct {
	b       *instance
	leader  *kgo.Broker
	topicID [16]byte
	member  string
	epoch   int32
}

func (b *instance) newShareSession(member string) *shareSession {
	b.t.Helper()
	// The broker releases the records of a connection that closes.
	client := b.client(kgo.ConnIdleTimeout(10 * time.Minute))
	topic := value(kadm.NewClient(client).ListTopics(b.ctx, shareTopic))(b.t)[shareTopic]
	testutil.Must(b.t, topic.Err)
	leader := client.Broker(int(topic.Partitions[0].Leader))
	return &shareSession{b: b, leader: leader, topicID: topic.ID, member: member}
}

// acquireUpTo fetches until it has the record at last. It returns the delivery count of each offset.
func (s *shareSession) acquireUpTo(last int64) map[int64]int16 {
	t := s.b.t
	t.Helper()
	counts := map[int64]int16{}
	testutil.Eventually(t, func() error {
		request := kmsg.ShareFetchRequest{
			GroupID: new(shareGroup), MemberID: &s.member, ShareSessionEpoch: s.epoch,
			MaxWaitMillis: 50, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
			Topics: []kmsg.ShareFetchRequestTopic{{
				TopicID:    s.topicID,
				Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}},
			}},
		}
		s.epoch++
		response := value(request.RequestWith(s.b.ctx, s.leader))(t)
		testutil.Must(t, kerr.ErrorForCode(response.ErrorCode))
		for _, topic := range response.Topics {
			partition := topic.Partitions[0]
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return err
			}
			for _, acquired := range partition.AcquiredRecords {
				for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
					counts[offset] = acquired.DeliveryCount
				}
			}
		}
		if counts[last] == 0 {
			return fmt.Errorf("offset %d is not among the delivered %v", last, counts)
		}
		return nil
	})
	return counts
}

func (s *shareSession) acknowledge(offset int64, status kgo.AckStatus) {
	t := s.b.t
	t.Helper()
	batches := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
		{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(status)}},
	}
	request := kmsg.ShareAcknowledgeRequest{
		GroupID: new(shareGroup), MemberID: &s.member, ShareSessionEpoch: s.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID:    s.topicID,
			Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}},
		}},
	}
	s.epoch++
	response := value(request.RequestWith(s.b.ctx, s.leader))(t)
	testutil.Must(t, kerr.ErrorForCode(response.ErrorCode))
	testutil.Must(t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}
