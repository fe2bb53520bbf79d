package driver

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// askUntilServed repeats a request while a coordinator is being created or loaded. code returns an answer's error.
func (c *Caller) askUntilServed(request kmsg.Request, code func(kmsg.Response) int16) error {
	for deadline := time.Now().Add(Patience); ; time.Sleep(20 * time.Millisecond) {
		answer, err := c.Ask(request, 0)
		if err != nil {
			return err
		}
		if err = kerr.ErrorForCode(code(answer)); err == nil {
			return nil
		}
		if !kerr.IsRetriable(err) || time.Now().After(deadline) {
			return fmt.Errorf("%s: %w", kmsg.NameForKey(request.Key()), err)
		}
	}
}

func dialCoordinator(address, group string) (*Caller, error) {
	c, err := Dial(address)
	if err != nil {
		return nil, err
	}
	if err := c.askUntilServed(&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: group},
		func(answer kmsg.Response) int16 { return answer.(*kmsg.FindCoordinatorResponse).ErrorCode }); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// StartShareGroup makes a share group that is at offset 0 of a topic's first partition.
func StartShareGroup(address, group, topic string) error {
	c, err := dialCoordinator(address, group)
	if err != nil {
		return err
	}
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}}
	return errors.Join(c.askUntilServed(request, func(answer kmsg.Response) int16 {
		altered := answer.(*kmsg.AlterShareGroupOffsetsResponse)
		if altered.ErrorCode != 0 || len(altered.Topics) == 0 {
			return altered.ErrorCode
		}
		return altered.Topics[0].Partitions[0].ErrorCode
	}), c.Close())
}

// HeartbeatGroup is a share or streams group whose members only send heartbeats.
type HeartbeatGroup struct {
	Address, Name, Topic string
	Members              int
	// Subtopologies of a streams group, each of which has a task for each partition; 0 makes a share group.
	Subtopologies int

	members []beater
}

type beater struct {
	id       string
	epoch    int32
	assigned bool           // it has a partition or a task
	tasks    []kmsg.TaskIDs // to be reported as owned; nil if they were
}

// Settle joins the members, and sends heartbeats until each has its final assignment.
func (g *HeartbeatGroup) Settle() (err error) {
	c, err := dialCoordinator(g.Address, g.Name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	for i := range g.Members {
		g.members = append(g.members, beater{id: base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "%16d", i))})
	}
	for deadline := time.Now().Add(2 * Patience); time.Now().Before(deadline); {
		stable := true
		for i := range g.members {
			m := &g.members[i]
			before, reports := m.epoch, m.tasks != nil
			if err := c.askUntilServed(g.request(m), m.receive); err != nil {
				return fmt.Errorf("group %s: %w", g.Name, err)
			}
			stable = stable && m.epoch == before && m.epoch == g.members[0].epoch && m.assigned && !reports && m.tasks == nil
		}
		if stable {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
	return fmt.Errorf("group %s is not stable after %v", g.Name, 2*Patience)
}

// request has only what has changed, as that of a Java client.
func (g *HeartbeatGroup) request(m *beater) kmsg.Request {
	if g.Subtopologies == 0 {
		request := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: g.Name, MemberID: m.id, MemberEpoch: m.epoch}
		if m.epoch == 0 {
			request.SubscribedTopicNames = []string{g.Topic}
		}
		return request
	}
	request := &kmsg.StreamsGroupHeartbeatRequest{Group: g.Name, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1}
	if m.epoch == 0 {
		request.RebalanceTimeoutMillis, request.ProcessID, request.Topology, m.tasks = 300_000, &m.id, &kmsg.StreamsGroupHeartbeatRequestTopology{}, []kmsg.TaskIDs{}
		for i := range g.Subtopologies {
			request.Topology.Subtopologies = append(request.Topology.Subtopologies,
				kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{SubtopologyID: fmt.Sprint(i), SourceTopics: []string{g.Topic}})
		}
	}
	if m.tasks != nil {
		request.ActiveTasks, request.StandbyTasks, request.WarmupTasks = m.tasks, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	}
	return request
}

func (m *beater) receive(answer kmsg.Response) (code int16) {
	switch answer := answer.(type) {
	case *kmsg.ShareGroupHeartbeatResponse:
		if code = answer.ErrorCode; code == 0 {
			m.epoch = answer.MemberEpoch
		}
		if answer.Assignment != nil {
			m.assigned = len(answer.Assignment.TopicPartitions) > 0
		}
	case *kmsg.StreamsGroupHeartbeatResponse:
		if code = answer.ErrorCode; code == 0 {
			m.epoch, m.tasks = answer.MemberEpoch, nil
		}
		if answer.ActiveTasks != nil {
			m.assigned, m.tasks = len(answer.ActiveTasks) > 0, slices.Clone(answer.ActiveTasks)
		}
	}
	return code
}
