package broker

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/group"
	"kaas/coord/share"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// newShareGroupBroker has the group "g", whose start offset in partition 0 of "t" is 3.
func newShareGroupBroker(t *testing.T) *Broker {
	b := newDataBroker(t, testTopics{"t": 2, meta.ConsumerOffsetsTopic: 1, meta.ShareGroupStateTopic: 1})
	awaitCoordinators(t, b)
	testutil.Await(t, "the start offset is set", func() bool { return alterShareOffset(t, b) == 0 })
	return b
}

func alterShareOffset(t *testing.T, b *Broker) int16 {
	r := call[*kmsg.AlterShareGroupOffsetsResponse](t, b, testSession(), &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 3}}}}})
	if r.ErrorCode != 0 {
		return r.ErrorCode
	}
	return r.Topics[0].Partitions[0].ErrorCode
}

func describeShareOffsets(t *testing.T, b *Broker, partitions ...int32) kmsg.DescribeShareGroupOffsetsResponseGroup {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: "g"}
	if partitions != nil {
		asked.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: partitions}}
	}
	request := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}}
	return call[*kmsg.DescribeShareGroupOffsetsResponse](t, b, testSession(), request).Groups[0]
}

func TestShareGroupLag(t *testing.T) {
	t.Parallel()
	b := newShareGroupBroker(t)
	id := b.Images.Load().Topic("t").ID
	(&shareFixture{Broker: b, t: t, topic: id}).produce(0, 10, 1)
	written := make(chan *kerr.Error, 1)
	b.coordinators.ShareState().Write(share.Key{Group: "g", TopicID: id}, share.State{StateEpoch: 1, StartOffset: 3, CompleteCount: 2,
		Batches: []share.StateBatch{{First: 5, Last: 6, State: share.Acknowledged, DeliveryCount: 1}}}, func(err *kerr.Error) { written <- err })
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	var got [][2]int64
	for _, p := range describeShareOffsets(t, b, 0, 1, 0, 2, -1).Topics[0].Partitions {
		got = append(got, [2]int64{p.StartOffset, p.Lag})
	}
	if want := [][2]int64{{3, 5}, {-1, -1}, {3, 5}, {-1, -1}, {-1, -1}}; !slices.Equal(got, want) {
		t.Errorf("start offsets and lags %v, want %v", got, want)
	}
	testutil.Await(t, "the snapshot has the start offset", func() bool {
		all := b.coordinators.CommittedOffsets()
		return len(all) == 1 && slices.Equal(all[0].Offsets, []group.PartitionOffset{{Topic: "t", TopicID: id, Offset: 3, Completed: 2}})
	})
	deleted := call[*kmsg.DeleteGroupsResponse](t, b, testSession(), &kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
	if p := describeShareOffsets(t, b, 0).Topics[0].Partitions[0]; deleted.Groups[0].ErrorCode != 0 || p.StartOffset != -1 {
		t.Errorf("after %+v: %+v", deleted, p)
	}
}

func TestShareGroupAuthorization(t *testing.T) {
	t.Parallel()
	b := newShareGroupBroker(t)
	heartbeat := func() int16 {
		request := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t"}}
		return call[*kmsg.ShareGroupHeartbeatResponse](t, b, testSession(), request).ErrorCode
	}
	describe := func() int16 {
		return call[*kmsg.ShareGroupDescribeResponse](t, b, testSession(), &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"g"}}).Groups[0].ErrorCode
	}
	alter := func() int16 { return alterShareOffset(t, b) }
	remove := func() int16 {
		request := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}
		r := call[*kmsg.DeleteShareGroupOffsetsResponse](t, b, testSession(), request)
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].ErrorCode
	}
	groupDenied, topicDenied := kerr.GroupAuthorizationFailed.Code, kerr.TopicAuthorizationFailed.Code
	for i, tc := range []struct {
		denied string
		want   int16
		ask    func() int16
	}{
		{"READ GROUP g", groupDenied, alter},
		{"READ TOPIC t", topicDenied, alter},
		{"DELETE GROUP g", groupDenied, remove},
		{"READ TOPIC t", topicDenied, remove},
		{"DESCRIBE GROUP g", groupDenied, func() int16 { return describeShareOffsets(t, b).ErrorCode }},
		{"DESCRIBE TOPIC t", topicDenied, func() int16 { return describeShareOffsets(t, b, 0).Topics[0].Partitions[0].ErrorCode }},
		{"DESCRIBE TOPIC t", 0, func() int16 { return int16(len(describeShareOffsets(t, b).Topics)) }},
		{"DESCRIBE TOPIC u", 1, func() int16 { return int16(len(describeShareOffsets(t, b).Topics)) }},
		{"READ GROUP g", groupDenied, heartbeat},
		{"DESCRIBE TOPIC t", topicDenied, heartbeat},
		{"DESCRIBE TOPIC u", 0, heartbeat},
		{"DESCRIBE GROUP g", groupDenied, describe},
		{"DESCRIBE TOPIC t", topicDenied, describe},
		{"DESCRIBE TOPIC u", 0, describe},
	} {
		b.Authorizer = deny{tc.denied: true} // no request is under way between two of them
		if got := tc.ask(); got != tc.want {
			t.Errorf("case %d, %s denied: got %d, want %d", i, tc.denied, got, tc.want)
		}
	}
}
