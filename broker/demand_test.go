package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/assignment"
)

func TestDemandIsNotedWhileThereIsNoLeader(t *testing.T) {
	b := newAssignedBroker(t, 2)
	caller := leadershipCaller{t: t, b: b.Broker, id: assignedTopic}
	setCreated := func(created bool) {
		b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Created = created })
	}
	byID := metadataRequest(12)
	byID.Topics = []kmsg.MetadataRequestTopic{{TopicID: assignedTopic}}
	all := metadataRequest(12)
	all.Topics = nil
	for name, c := range map[string]struct {
		ask                    func()
		forPartition, forTopic bool
	}{
		"Produce":          {func() { caller.produce(13) }, true, false},
		"Fetch":            {func() { caller.fetch(16) }, true, false},
		"Metadata by name": {func() { b.request(metadataRequest(12, "t")) }, false, true},
		"Metadata by id":   {func() { b.request(byID) }, false, true},
		"Metadata of all":  {func() { b.request(all) }, false, false},
	} {
		setCreated(true)
		c.ask()
		setCreated(false)
		if forPartition, forTopic := b.Demand(assignedTopic, 0); forPartition || forTopic {
			t.Errorf("%s: a request from before the loss of the leader counts", name)
		}
		c.ask()
		b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Target++ })
		forPartition, forTopic := b.Demand(assignedTopic, 0)
		if forPartition != c.forPartition || forTopic != c.forTopic {
			t.Errorf("%s: demand for the partition: %v, for the topic: %v", name, forPartition, forTopic)
		}
	}
}
