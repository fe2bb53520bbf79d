package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/kube/rules"
	"kaas/meta"
)

// clusterHarness has the brokers 1 to 3, whose incarnation ids are their node ids, and the topic t
// with two partitions on broker 1. Broker 3 lacks their volume.
type clusterHarness struct {
	*harness
	log   *assignment.Memory
	topic meta.UUID
}

func newClusterHarness(t *testing.T) *clusterHarness {
	h := &clusterHarness{harness: newHarness(t, harnessOptions{notServing: true}), log: assignment.NewMemory("c"), topic: meta.NewUUID()}
	h.admin.Cluster = &Cluster{Log: h.log}
	h.change(func(c *assignment.Change) {
		for i, volume := range []string{"data", "data", "other"} {
			c.AddIncarnation(assignment.Incarnation{NodeID: int32(i + 1), Phase: assignment.Running, Volumes: []string{volume}})
		}
		p := assignment.Partition{Holder: 1, Created: true, Target: 1, Preferred: 1, Volume: "data"}
		c.PutTopic(&assignment.Topic{ID: h.topic, Name: "t", Phase: assignment.Active, Partitions: []assignment.Partition{p, p}})
	})
	return h
}

// change edits the assignment and publishes its image.
func (h *clusterHarness) change(edit func(*assignment.Change)) {
	state, err := h.log.Update(h.t.Context(), func(c *assignment.Change) error { edit(c); return nil })
	testutil.Must(h.t, err)
	topic := &meta.Topic{Name: "t", ID: h.topic}
	for _, p := range state.Topics[h.topic].Partitions {
		topic.Partitions = append(topic.Partitions, meta.PartitionInfo{Leader: int32(p.Holder)})
	}
	h.images.Store(meta.NewImage("c", 1, 1, []meta.BrokerInfo{{ID: 1}, {ID: 2}, {ID: 3}}, []*meta.Topic{topic}))
}

func (h *clusterHarness) partition() assignment.Partition {
	return h.log.Current().Topics[h.topic].Partitions[0]
}

func (h *clusterHarness) reassign(replicas []int32, mayChangeFactor bool) (int16, string) {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.AllowReplicationFactorChange = mayChangeFactor
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}
	one := h.call(request, 1).(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0]
	return one.ErrorCode, text(one.ErrorMessage)
}

func (h *clusterHarness) listed() (list string) {
	for _, topic := range h.call(kmsg.NewPtrListPartitionReassignmentsRequest(), 0).(*kmsg.ListPartitionReassignmentsResponse).Topics {
		for _, p := range topic.Partitions {
			list += fmt.Sprint(topic.Topic, p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas)
		}
	}
	return list
}

func TestReassignmentInACluster(t *testing.T) {
	t.Parallel()
	h := newClusterHarness(t)
	before := h.partition()
	for _, bad := range []struct {
		replicas        []int32
		mayChangeFactor bool
		code            *kerr.Error
		message         string
	}{
		{nil, true, kerr.NoReassignmentInProgress, ""},
		{[]int32{2, 1}, true, kerr.InvalidReplicaAssignment, "one copy"},
		{[]int32{2, 1}, false, kerr.InvalidReplicationFactor, "from 1 to 2"},
		{[]int32{3}, true, kerr.InvalidReplicaAssignment, "volume data"},
		{[]int32{9}, true, kerr.InvalidReplicaAssignment, "no such broker"},
	} {
		if code, message := h.reassign(bad.replicas, bad.mayChangeFactor); code != bad.code.Code || !strings.Contains(message, bad.message) || h.partition() != before {
			t.Errorf("%v: %d %s %+v", bad.replicas, code, message, h.partition())
		}
	}
	if code, _ := h.reassign([]int32{2}, true); code != 0 || h.listed() != "t0 [2 1] [2] [1]" || !h.partition().Pinned {
		t.Errorf("%d %s %+v", code, h.listed(), h.partition())
	}
	if code, _ := h.reassign(nil, true); code != 0 || h.listed() != "" || h.partition() != before {
		t.Errorf("after the cancellation: %d %s %+v", code, h.listed(), h.partition())
	}
	h.reassign([]int32{2}, true)
	h.change(func(c *assignment.Change) {
		partitions := c.EditTopic(h.topic).Partitions
		partitions[0].Holder, partitions[1].Target = 2, 2
	})
	if got := h.listed(); got != "" {
		t.Errorf("a finished reassignment or a move of the controller is listed: %s", got)
	}
}

func TestPreferredElectionInACluster(t *testing.T) {
	t.Parallel()
	h := newClusterHarness(t)
	h.change(func(c *assignment.Change) { c.EditTopic(h.topic).Partitions[0].Preferred = 2 })
	request, version := kmsg.NewPtrElectLeadersRequest(), h.log.Current().Version
	reply := h.submit(request, 2)
	<-h.log.Changed(version)
	h.change(func(c *assignment.Change) {
		c.EditTopic(h.topic).Partitions[0].Holder = assignment.IncarnationID(h.partition().Target)
	})
	if got := h.decode(reply, request, 2).(*kmsg.ElectLeadersResponse).Topics; len(got) != 1 || len(got[0].Partitions) != 1 || got[0].Partitions[0].ErrorCode != 0 || h.partition().Holder != 2 {
		t.Errorf("%+v %+v", got, h.partition())
	}

	h.change(func(c *assignment.Change) {
		partitions := c.EditTopic(h.topic).Partitions
		partitions[0].Preferred, partitions[0].Pinned, partitions[1].Preferred = 9, true, 9
	})
	request.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0, 1, 2}}}
	got := h.call(request, 2).(*kmsg.ElectLeadersResponse).Topics[0].Partitions
	for i, want := range []*kerr.Error{kerr.PreferredLeaderNotAvailable, kerr.ElectionNotNeeded, kerr.UnknownTopicOrPartition} {
		if got[i].ErrorCode != want.Code {
			t.Errorf("partition %d: %d, want %v", i, got[i].ErrorCode, want)
		}
	}
}

func quorumRequest(topic string) *kmsg.DescribeQuorumRequest {
	return &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: topic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
}

func TestDescribeQuorumInACluster(t *testing.T) {
	t.Parallel()
	h := newClusterHarness(t)
	describe := func(topic string) kmsg.DescribeQuorumResponseTopicPartition {
		return h.call(quorumRequest(topic), 2).(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0]
	}
	if got := describe(rules.MetadataTopicName); got.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("without a controller: %+v", got)
	}
	h.change(func(c *assignment.Change) { c.Controller, c.ControllerEpoch = 2, 7 })
	if got := describe(rules.MetadataTopicName); got.ErrorCode != 0 || got.LeaderID != 2 || got.LeaderEpoch != 7 || len(got.CurrentVoters) != 3 || got.CurrentVoters[2].LogEndOffset != got.HighWatermark {
		t.Errorf("%+v", got)
	}
	if got := describe("t"); got.ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("%+v", got)
	}
}
