package broker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// assignedBroker is node 1 of a cluster whose topic t has one partition. The test plays cluster/member.
// Incarnation n belongs to node n.
type assignedBroker struct {
	*testBroker
	log      *assignment.Memory
	liveness *fakeLiveness
}

// uncached is a store that is never out of date.
type uncached struct{ meta.ResourceStore }

func (u uncached) Live() meta.ResourceStore     { return u.ResourceStore }
func (uncached) MayClean(*meta.KafkaTopic) bool { return true }

type fakeLiveness struct {
	failedNode atomic.Int32
	changed    chan struct{}
}

func (l *fakeLiveness) Changed() <-chan struct{} { return l.changed }

func (l *fakeLiveness) HasFailed(i *assignment.Incarnation) bool {
	return i.NodeID == l.failedNode.Load()
}

var assignedTopic = meta.UUID{1}

func newAssignedBroker(t *testing.T, holder assignment.IncarnationID) assignedBroker {
	b := assignedBroker{log: assignment.NewMemory("cluster")}
	b.liveness = &fakeLiveness{changed: make(chan struct{})}
	resources := newMemoryResources()
	resources.put("t", 1, 1)
	b.testBroker = newStoppedBroker(t, func(c *config.Broker, o *Options) {
		withResources(resources)(c, o)
		o.Cluster = &Cluster{Log: b.log, Self: 1, Liveness: b.liveness, Cache: uncached{o.Resources}}
	})
	b.prepare = func(b *Broker) { b.catalog.MoveWait = time.Minute }
	_, err := b.log.Update(t.Context(), func(c *assignment.Change) error {
		for node := range int32(2) {
			endpoints := map[string]meta.Endpoint{"PLAINTEXT": {Host: fmt.Sprint("host-", node+1), Port: 9092}}
			c.AddIncarnation(assignment.Incarnation{NodeID: node + 1, Phase: assignment.Running, Endpoints: endpoints})
		}
		c.PutTopic(&assignment.Topic{ID: assignedTopic, Name: "t", Phase: assignment.Active, Partitions: []assignment.Partition{{Holder: holder, Created: true}}})
		return nil
	})
	testutil.Must(t, err)
	b.start()
	if holder == 1 {
		b.open()
	}
	return b
}

func (b assignedBroker) change(change func(*assignment.Change, *assignment.Partition)) {
	_, err := b.log.Update(b.t.Context(), func(c *assignment.Change) error {
		change(c, &c.EditTopic(assignedTopic).Partitions[0])
		return nil
	})
	testutil.Must(b.t, err)
	testutil.Must(b.t, b.Settle(b.t.Context()))
}

func (b assignedBroker) open() {
	log, err := b.Store.Ensure("t", assignedTopic, 0, logstore.DefaultConfig())
	testutil.Must(b.t, err)
	b.Serve(assignedTopic, 0, log)
	testutil.Must(b.t, b.Settle(b.t.Context()))
}

func (b assignedBroker) awaitHeldProduce() {
	testutil.Await(b.t, "the produce is held", func() bool { return b.handler.busyQueues() == 1 })
}

func TestRefusalsWaitForTheNewLeader(t *testing.T) {
	b := newAssignedBroker(t, 1)
	consumer, producer := b.dial(), b.dial()
	session := fetchOf(t, b.Broker, fetchSpec{version: 16, topic: "t", partitions: map[int32]int64{0: 0}})
	consumer.send(session, 1)
	fetch := fetchOf(t, b.Broker, fetchSpec{version: 16, maxWait: 60_000, minBytes: 1, epoch: 1,
		session: consumer.receive(session, 1).(*kmsg.FetchResponse).SessionID})
	consumer.send(fetch, 2)
	testutil.Await(t, "the fetch is parked", func() bool { return parkedOn(b.Broker, "t", 0) == 1 })

	b.change(func(_ *assignment.Change, p *assignment.Partition) { p.MoveTo = 2 })
	left := b.catalog.Topic("t").Partitions[0]
	b.Withdraw(assignedTopic, 0)
	testutil.Must(t, b.Settle(t.Context()))
	produce := produceOne(t, b.Broker, 11, -1, "t", 0, testBatch("x"))
	producer.send(produce, 1)
	b.awaitHeldProduce()
	b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Holder, p.Epoch, p.MoveTo = 2, 1, 0 })

	produced := producer.receive(produce, 1).(*kmsg.ProduceResponse)
	p := produced.Topics[0].Partitions[0]
	if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 2 || p.CurrentLeader.LeaderEpoch != 1 || produced.Brokers[1].Host != "host-2" {
		t.Errorf("Produce: %+v", produced)
	}
	fetched := consumer.receive(fetch, 2).(*kmsg.FetchResponse)
	f := fetched.Topics[0].Partitions[0]
	if f.ErrorCode != kerr.NotLeaderForPartition.Code || f.CurrentLeader.LeaderID != 2 || f.CurrentLeader.LeaderEpoch != 1 || fetched.Brokers[1].Host != "host-2" {
		t.Errorf("Fetch: %+v", fetched)
	}
	if left.Fetches.Len() != 0 {
		t.Error("the fetch is still parked")
	}
}

func TestNewLeaderAppendsHeldRequestsInOrder(t *testing.T) {
	b := newAssignedBroker(t, 2)
	b.change(func(_ *assignment.Change, p *assignment.Partition) { p.MoveTo = 1 })
	producer := b.dial()
	produce := produceOne(t, b.Broker, 11, -1, "t", 0, testBatch("x"))
	for i := range int32(10) {
		producer.send(produce, i)
		if i == 4 {
			b.awaitHeldProduce()
			b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Holder, p.MoveTo = 1, 0 })
			b.open()
		}
	}
	for i := range int32(10) {
		if p := producer.receive(produce, i).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != int64(i) {
			t.Errorf("request %d: error %d, offset %d", i, p.ErrorCode, p.BaseOffset)
		}
	}
	if !b.Images.Load().LeadsAll() || b.catalog.View().HasMoves() {
		t.Error("the broker is not back on the fast path")
	}
}

func TestPartitionWithoutLeaderIsRetriable(t *testing.T) {
	for name, lose := range map[string]func(assignedBroker){
		"dead holder": func(b assignedBroker) {
			b.change(func(c *assignment.Change, _ *assignment.Partition) { c.EditIncarnation(2).Phase = assignment.Dead })
		},
		"not created": func(b assignedBroker) {
			b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Holder, p.Created = 1, false })
		},
		"cannot be opened": func(b assignedBroker) {
			b.Serve(assignedTopic, 0, nil)
			b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Holder = 1 })
		},
	} {
		b := newAssignedBroker(t, 2)
		lose(b)
		caller := leadershipCaller{t: t, b: b.Broker, id: assignedTopic}
		produced, _ := caller.produce(13)
		fetched, _ := caller.fetch(16)
		listed := b.request(metadataRequest(12, "t")).(*kmsg.MetadataResponse).Topics[0].Partitions[0].ErrorCode
		if notLeader := kerr.NotLeaderForPartition.Code; produced != notLeader || fetched != notLeader || listed != kerr.LeaderNotAvailable.Code {
			t.Errorf("%s: Produce %d, Fetch %d, Metadata %d", name, produced, fetched, listed)
		}
	}
}

func TestImageListsBrokersThatClientsCanUse(t *testing.T) {
	b := newAssignedBroker(t, 2)
	for _, c := range []struct {
		phase      assignment.Phase
		holder     assignment.IncarnationID
		brokers    []int32
		controller int32
	}{
		{assignment.Starting, 1, []int32{1}, 1},
		{assignment.Starting, 2, []int32{1, 2}, 2},
		{assignment.Running, 1, []int32{1, 2}, 2},
		{assignment.Stopping, 1, []int32{1, 2}, 2},
		{assignment.Stopped, 2, []int32{1}, 1},
		{assignment.Dead, 2, []int32{1}, 1},
	} {
		b.change(func(change *assignment.Change, p *assignment.Partition) {
			change.Controller, change.EditIncarnation(2).Phase, p.Holder = 2, c.phase, c.holder
		})
		image := b.Images.Load()
		var brokers []int32
		for _, broker := range image.Brokers {
			brokers = append(brokers, broker.ID)
		}
		if !slices.Equal(brokers, c.brokers) || image.ControllerID != c.controller {
			t.Errorf("%+v: brokers %v, controller %d", c, brokers, image.ControllerID)
		}
	}
}

func TestMetadataDropsAFailedBrokerWithoutAnAppend(t *testing.T) {
	b := newAssignedBroker(t, 2)
	b.change(func(c *assignment.Change, _ *assignment.Partition) { c.Controller = 2 })
	for _, step := range []struct {
		failedNode int32
		want       string
	}{
		{2, "1 brokers, controller 1, leader -1"},
		{0, "2 brokers, controller 2, leader 2"},
	} {
		b.liveness.failedNode.Store(step.failedNode)
		b.liveness.changed <- struct{}{}
		testutil.Await(t, step.want, func() bool {
			m := b.request(metadataRequest(12, "t")).(*kmsg.MetadataResponse)
			return step.want == fmt.Sprintf("%d brokers, controller %d, leader %d",
				len(m.Brokers), m.ControllerID, m.Topics[0].Partitions[0].Leader)
		})
	}
}
