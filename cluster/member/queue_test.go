package member

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta"
)

// forBothQueues runs a test for the creation and for the takeover of a topic's partitions. begin
// gives them to a new broker that has not started. That calls hook before it makes a directory.
func forBothQueues(t *testing.T, test func(t *testing.T, begin beginFunc, epoch int32)) {
	for epoch, name := range []string{"creation", "takeover"} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			test(t, func(partitions int, hook func(index int32)) *broker {
				if name == "creation" {
					b := c.addWithHook(1, hook)
					c.createTopic(b, partitions)
					return b
				}
				dead := c.add(1).start()
				c.createTopic(dead, partitions)
				dead.awaitLeads(0, 0)
				dead.die()
				b := c.addWithHook(2, hook)
				c.target(b)
				return b
			}, int32(epoch))
		})
	}
}

type beginFunc func(partitions int, hook func(index int32)) *broker

func (c *cluster) addWithHook(node int32, hook func(index int32)) *broker {
	c.fs = &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		name := strings.TrimSuffix(filepath.Base(op.Name), layout.TemporarySuffix)
		_, index, _, ok := layout.ParseIncomingDir(name)
		if !ok {
			_, index, ok = layout.ParsePartitionDir(name)
		}
		if ok && op.Kind == vfs.OpMkdir {
			hook(index)
		}
		return nil
	}}
	return c.add(node)
}

func (b *broker) awaitServes(index int32) {
	b.cluster.t.Helper()
	testutil.Await(b.cluster.t, fmt.Sprint("partition ", index, " is served"), func() bool {
		p, _ := b.Log.Current().Partition(topicID, index)
		return p.Holder == b.Self && p.Created && b.serving(index) != nil
	})
}

// newGate returns a channel and a function that closes it, which may be called again.
func newGate() (chan struct{}, func()) {
	gate := make(chan struct{})
	return gate, sync.OnceFunc(func() { close(gate) })
}

func TestHangingPartitionsHoldUpNoOthers(t *testing.T) {
	const hanging, partitions = firstWorkers + 1, 20
	forBothQueues(t, func(t *testing.T, begin beginFunc, epoch int32) {
		gate, open := newGate()
		defer open()
		b := begin(partitions, func(index int32) {
			if index < hanging {
				<-gate
			}
		})
		b.Start()
		for index := int32(hanging); index < partitions; index++ {
			b.awaitServes(index)
		}
		open()
		b.awaitLeads(epoch, 0)
	})
}

func TestHangingHolderHoldsUpNoOther(t *testing.T) {
	const last = memberWorkers + 1
	c := newCluster(t)
	hanging, other := c.add(1), c.add(2)
	gate, open := newGate()
	defer open()
	c.beforeSeal = func(id assignment.IncarnationID) {
		if id == hanging.Self {
			<-gate
		}
	}
	c.createTopic(hanging, last+1)
	c.change(func(c *assignment.Change) { c.EditTopic(topicID).Partitions[last].Holder = other.Self })
	hanging.die()
	other.die()
	b := c.add(3).start()
	c.target(b)
	b.awaitServes(last)
	open()
	b.awaitLeads(1, 0)
}

func TestSlowFenceLimitsWorkersAndDemandGoesFirst(t *testing.T) {
	const last = 3 * firstWorkers
	forBothQueues(t, func(t *testing.T, begin beginFunc, epoch int32) {
		gate, open := newGate()
		defer open()
		var begun atomic.Int32
		b := begin(last+1, func(index int32) {
			if index != last {
				begun.Add(1)
				<-gate
			}
		})
		b.throttle.confirmFence = func(func(error)) {}
		b.demand.Store(key{topicID, last}, true)
		b.Start()
		b.awaitServes(last)
		if n := begun.Load(); n > firstWorkers {
			t.Errorf("%d partitions were begun while the fence did not answer", n)
		}
		open()
		b.awaitLeads(epoch, 0)
	})
}

func TestPartitionsThatAreReadyShareAnAppend(t *testing.T) {
	const partitions = 20
	c := newCluster(t)
	b := c.add(1)
	c.createTopic(b, partitions)
	gate, open := newGate()
	defer open()
	c.log.BeforeUpdate = func() error {
		<-gate
		return nil
	}
	before := c.log.Current().Version
	b.Start()
	for index := range int32(partitions) {
		testutil.Await(t, "the partition is open", func() bool { return b.serving(index) != nil })
	}
	open()
	b.awaitLeads(0, 0)
	if appends := c.log.Current().Version - before; appends > 3 {
		t.Errorf("%d partitions took %d appends", partitions, appends)
	}
}

func TestOrderOfPartitions(t *testing.T) {
	b := newCluster(t).add(1)
	want := []partition{
		{key: key{meta.UUID{6}, 0}, name: "adopted", Partition: assignment.Partition{Created: true}},
		{key: key{meta.UUID{5}, 0}, name: meta.TransactionStateTopic},
		{key: key{meta.UUID{4}, 1}, name: "asked"},
		{key: key{meta.UUID{4}, 0}, name: "asked"},
		{key: key{meta.UUID{3}, 0}, name: "idle"},
		{key: key{meta.UUID{2}, 0}, name: "retried"},
	}
	b.demand.Store(want[2].key, true)
	b.demand.Store(want[2].topic, true)
	b.opens.pending[want[5].key] = retry{at: time.Now()}
	due := slices.Clone(want)
	slices.Reverse(due)
	for i, k := range b.opens.inOrder(due) {
		if k != want[i].key {
			t.Errorf("place %d has %v, want %v", i, k, want[i])
		}
	}
}

// A read of the fence queues behind one request of each worker.
func TestThrottleBoundsTheWaitForTheFence(t *testing.T) {
	for _, request := range []time.Duration{time.Millisecond, 20 * time.Millisecond, 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			workers, most := firstWorkers, 0
			th := &throttle{confirmFence: func(done func(error)) {
				time.AfterFunc(time.Duration(workers)*request, func() { done(nil) })
			}}
			for range 500 {
				workers = th.limit()
				most = max(most, workers)
				time.Sleep(throttleInterval)
			}
			fitting := int(slowFence / request)
			if most < min(fitting, memberWorkers) || most > min(fitting+firstWorkers, memberWorkers) {
				t.Errorf("requests of %v got up to %d workers", request, most)
			}
			time.Sleep(2 * throttleMemory)
			if workers := th.limit(); workers != firstWorkers {
				t.Errorf("after a pause there are %d workers", workers)
			}
		})
	}
}
