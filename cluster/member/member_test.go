package member

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/journal"
	"kaas/meta"
	"kaas/obs"
)

var topicID = meta.UUID{1}

// cluster is real log stores on one directory, with an assignment in memory. The test is the controller.
type cluster struct {
	t      *testing.T
	root   string
	log    *assignment.Memory
	sealed sync.Map
	// full makes appends to the assignment fail.
	full atomic.Bool
	// fs and beforeSeal may be set before a broker is added.
	fs         vfs.FS
	beforeSeal func(assignment.IncarnationID)
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	c := &cluster{t: t, root: t.TempDir(), log: assignment.NewMemory("cluster")}
	c.log.BeforeUpdate = func() error {
		if c.full.Load() {
			return errors.New("no space left on device")
		}
		return nil
	}
	return c
}

func (c *cluster) dir(id assignment.IncarnationID) string {
	return filepath.Join(c.root, fmt.Sprint(id))
}

func (c *cluster) Dir(_ string, id assignment.IncarnationID) (string, bool) { return c.dir(id), true }

func (c *cluster) Seal(id assignment.IncarnationID) error {
	if c.beforeSeal != nil {
		c.beforeSeal(id)
	}
	c.sealed.Store(id, true)
	return nil
}

func (c *cluster) WriteSizes(assignment.IncarnationID, sharedvolume.Sizes) error { return nil }

func (c *cluster) change(change func(*assignment.Change)) {
	_, err := c.log.Update(c.t.Context(), func(c *assignment.Change) error { change(c); return nil })
	testutil.Must(c.t, err)
}

func (c *cluster) createTopic(holder *broker, partitions int) {
	c.change(func(change *assignment.Change) {
		placed := assignment.Partition{Holder: holder.Self, Target: holder.NodeID}
		change.PutTopic(&assignment.Topic{ID: topicID, Name: "t", Phase: assignment.Active, Partitions: slices.Repeat([]assignment.Partition{placed}, partitions)})
	})
}

func (c *cluster) editAll(edit func(*assignment.Partition)) {
	c.change(func(change *assignment.Change) {
		partitions := change.EditTopic(topicID).Partitions
		for i := range partitions {
			edit(&partitions[i])
		}
	})
}

func (c *cluster) target(b *broker) { c.editAll(func(p *assignment.Partition) { p.Target = b.NodeID }) }

func (c *cluster) setPhase(b *broker, phase assignment.Phase) {
	c.change(func(change *assignment.Change) { change.EditIncarnation(b.Self).Phase = phase })
}

// broker is a Member with its store. It takes the place of the observer, and is its own fence.
type broker struct {
	*Member
	cluster *cluster
	id      assignment.IncarnationID
	offers  sync.Map
	// demand has the keys and topic ids that clients have asked for.
	demand sync.Map
}

func (b *broker) Serve(_ meta.UUID, index int32, log *logstore.Partition) { b.offers.Store(index, log) }
func (b *broker) Withdraw(_ meta.UUID, index int32)                       { b.offers.Delete(index) }
func (b *broker) Settle(context.Context) error                            { return nil }

func (b *broker) Demand(topic meta.UUID, index int32) (forPartition, forTopic bool) {
	_, forPartition = b.demand.Load(key{topic, index})
	_, forTopic = b.demand.Load(topic)
	return forPartition, forTopic
}

func (b *broker) Check() error {
	if _, sealed := b.cluster.sealed.Load(b.id); sealed {
		return sharedvolume.ErrSealed
	}
	return nil
}

func (b *broker) serving(index int32) *logstore.Partition {
	offer, _ := b.offers.Load(index)
	log, _ := offer.(*logstore.Partition)
	return log
}

// add returns a Running broker that has not started.
func (c *cluster) add(node int32) *broker {
	var id assignment.IncarnationID
	c.change(func(change *assignment.Change) {
		id = change.AddIncarnation(assignment.Incarnation{NodeID: node, Phase: assignment.Running}).ID
	})
	testutil.Must(c.t, os.MkdirAll(filepath.Join(c.dir(id), "incoming"), 0o755))
	return c.open(node, id)
}

func (c *cluster) open(node int32, id assignment.IncarnationID) *broker {
	b := &broker{cluster: c, id: id}
	store, err := logstore.Open(c.t.Context(), logstore.Options{
		Dirs: []string{c.dir(id)}, BrokerID: node, Fence: b, FenceFailed: func(error) {}, JournalBytes: 1 << 20,
		FS:          c.fs,
		ProducerIDs: func() (first, count int64, err error) { return 0, 1, nil },
	})
	testutil.Must(c.t, err)
	b.Member = New(Options{
		Log: c.log, Self: id, NodeID: node, Store: store, Volumes: c, Broker: b, Logger: obs.Discard(), Metrics: obs.NewRegistry(),
		End:      func(err error) { c.t.Errorf("the incarnation has ended: %v", err) },
		TookOver: func([]int32, int) {}, Moved: func([]int32, int) {},
		Drain: func(change *assignment.Change, id assignment.IncarnationID) {
			change.EditIncarnation(id).Phase = assignment.Stopping
		},
	})
	c.t.Cleanup(b.close)
	return b
}

func (b *broker) start() *broker {
	testutil.Must(b.cluster.t, b.Recover(b.cluster.t.Context()))
	b.Start()
	return b
}

func (b *broker) close() {
	b.Stop()
	_ = b.Store.Close(context.Background()) // a second call, or one after Abandon, may fail
}

// resume is the next process of the same incarnation. It has not started.
func (b *broker) resume() *broker {
	b.close()
	return b.cluster.open(b.NodeID, b.Self)
}

func (b *broker) die() {
	b.Store.Abandon()
	b.Stop()
	b.cluster.setPhase(b, assignment.Dead)
}

// awaitLeads waits until the broker serves all partitions in this epoch, with this many records each.
func (b *broker) awaitLeads(epoch int32, records int64) {
	b.cluster.t.Helper()
	testutil.Eventually(b.cluster.t, func() error {
		for i, p := range b.Log.Current().Topics[topicID].Partitions {
			if p.Holder != b.Self || p.Epoch != epoch || !p.Created || p.MoveTo != 0 {
				return fmt.Errorf("partition %d is %+v", i, p)
			}
			if log := b.serving(int32(i)); log == nil || log.LeaderEpoch() != epoch || log.HighWatermark() != records {
				return fmt.Errorf("partition %d is not served in epoch %d with %d records", i, epoch, records)
			}
		}
		return nil
	})
}

// write commits one record to each partition.
func (b *broker) write(epoch int32, records int64) {
	b.cluster.t.Helper()
	b.awaitLeads(epoch, records)
	for i := range b.Log.Current().Topics[topicID].Partitions {
		_, err := b.serving(int32(i)).AppendRecords(testutil.SampleBatch(), logstore.AppendOptions{LeaderEpoch: epoch})
		testutil.Must(b.cluster.t, err)
	}
	b.awaitLeads(epoch, records+1)
}

func TestMovesAndTakeoversKeepRecordsAndRaiseEpochs(t *testing.T) {
	c := newCluster(t)
	first, second := c.add(1).start(), c.add(2).start()
	c.createTopic(first, 40)
	first.write(0, 0)
	before := c.log.Current().Version
	c.target(second)
	second.write(1, 1)
	if first.serving(0) != nil || len(first.Store.All()) > 0 {
		t.Error("the old holder still has partitions")
	}
	if appends := c.log.Current().Version - before; appends > 4 {
		t.Errorf("moving 40 partitions took %d appends", appends)
	}

	second.die()
	c.target(first)
	first.write(2, 2)
	if second.Check() == nil {
		t.Error("the dead holder was not sealed")
	}
	if moves, takeovers := first.metrics.moves.Get(), first.metrics.takeovers.Get(); moves != 40 || takeovers != 40 {
		t.Errorf("%d moves and %d takeovers were counted", moves, takeovers)
	}
}

func TestRecoverTakesOverFromTheLastIncarnation(t *testing.T) {
	c := newCluster(t)
	old := c.add(1).start()
	c.createTopic(old, 2)
	old.write(0, 0)
	old.die()
	next := c.add(1)
	c.setPhase(next, assignment.Starting)
	testutil.Must(t, next.Recover(t.Context()))
	next.awaitLeads(1, 1)
}

func TestHolderDiesBeforeItCreates(t *testing.T) {
	c := newCluster(t)
	first, second := c.add(1), c.add(2).start()
	c.createTopic(first, 2)
	first.die()
	c.target(second)
	second.awaitLeads(1, 0)
}

func TestLostPartitionIsNeverCreatedEmpty(t *testing.T) {
	for _, holderDies := range []bool{false, true} {
		t.Run(fmt.Sprint("holder dies: ", holderDies), func(t *testing.T) {
			c := newCluster(t)
			first, second := c.add(1), c.add(2)
			c.createTopic(first, 1)
			c.editAll(func(p *assignment.Partition) { p.Created = true })
			actor, q := first, first.opens
			if holderDies {
				first.die()
				c.target(second)
				actor, q = second, second.takeovers
			}
			actor.start()
			testutil.Await(t, "the partition counts as failing", func() bool { return q.failing.Load() == 1 })
			if p, _ := c.log.Current().Partition(topicID, 0); p.Holder != first.Self || len(actor.Store.All()) > 0 || actor.serving(0) != nil {
				t.Errorf("the partition is %+v, and the store has %d", p, len(actor.Store.All()))
			}
		})
	}
}

func TestTakeoverGoesOnWhenTheJournalIsBack(t *testing.T) {
	c := newCluster(t)
	first, second := c.add(1).start(), c.add(2).start()
	c.createTopic(first, 2)
	records := int64(0)
	testutil.Await(t, "the holder has a journal", func() bool {
		first.write(0, records)
		records++
		marked, err := journal.Marked(vfs.OS, c.dir(first.id))
		testutil.Must(t, err)
		return marked
	})
	first.die()
	half, aside := filepath.Join(c.dir(first.id), journal.Names[0]), filepath.Join(c.root, "aside")
	testutil.Must(t, os.Rename(half, aside))
	c.target(second)
	testutil.Await(t, "both takeovers fail", func() bool { return second.takeovers.failing.Load() == 2 })
	testutil.Must(t, os.Rename(aside, half))
	second.awaitLeads(1, records)
}

// interruptedMove returns a stopped holder whose move is announced, and its successor.
func interruptedMove(t *testing.T, renamed bool) (c *cluster, holder, successor *broker) {
	c = newCluster(t)
	holder, successor = c.add(1).start(), c.add(2).start()
	c.createTopic(holder, 1)
	holder.write(0, 0)
	holder.Stop()
	c.editAll(func(p *assignment.Partition) { p.Target, p.MoveTo = 2, successor.Self })
	if renamed {
		testutil.Must(t, holder.Store.Release(logstore.Lead{Topic: "t", TopicID: topicID, LeaderEpoch: 1}, c.dir(successor.Self)))
	}
	return c, holder, successor
}

func TestInterruptedMove(t *testing.T) {
	for _, renamed := range []bool{false, true} {
		t.Run(fmt.Sprint("the holder resumes, renamed: ", renamed), func(t *testing.T) {
			_, holder, successor := interruptedMove(t, renamed)
			holder.resume().start()
			successor.awaitLeads(1, 1)
		})
		t.Run(fmt.Sprint("the holder resumes and the successor is dead, renamed: ", renamed), func(t *testing.T) {
			c, holder, successor := interruptedMove(t, renamed)
			successor.die()
			c.target(holder)
			holder.resume().start().awaitLeads(map[bool]int32{false: 0, true: 2}[renamed], 1)
		})
		t.Run(fmt.Sprint("the successor takes over, renamed: ", renamed), func(t *testing.T) {
			_, holder, successor := interruptedMove(t, renamed)
			holder.die()
			successor.awaitLeads(1, 1)
		})
		t.Run(fmt.Sprint("a third broker takes over, renamed: ", renamed), func(t *testing.T) {
			c, holder, successor := interruptedMove(t, renamed)
			testutil.Must(t, successor.pruneIncoming(t.Context()))
			third := c.add(3).start()
			c.target(third)
			holder.die()
			third.awaitLeads(1, 1)
			testutil.Must(t, successor.pruneIncoming(t.Context()))
			if left, err := os.ReadDir(filepath.Join(c.dir(successor.Self), "incoming")); err != nil || len(left) > 0 {
				t.Errorf("the successor's incoming/ has %v, %v", left, err)
			}
		})
	}
}

func TestFailedAppendsAreRetried(t *testing.T) {
	c := newCluster(t)
	b := c.add(1)
	c.createTopic(b, 1)
	c.full.Store(true)
	b.start()
	if p, _ := c.log.Current().Partition(topicID, 0); b.serving(0) == nil || p.Created {
		t.Errorf("on a full volume the partition is %+v and served: %v", p, b.serving(0) != nil)
	}
	c.full.Store(false)
	b.awaitLeads(0, 0)
}

func TestEpochOfTheRecordsIsNotLowered(t *testing.T) {
	c := newCluster(t)
	b := c.add(1)
	_, err := b.Store.EnsureIn(c.dir(b.Self), logstore.Lead{Topic: "t", TopicID: topicID, LeaderEpoch: 5}, logstore.DefaultConfig())
	testutil.Must(t, err)
	c.createTopic(b, 1)
	b.start().awaitLeads(5, 0)
}

func TestRestoredTopicIsOpenedAgain(t *testing.T) {
	c := newCluster(t)
	b := c.add(1).start()
	c.createTopic(b, 1)
	b.write(0, 0)
	c.change(func(c *assignment.Change) { c.EditTopic(topicID).Phase = assignment.Trashed })
	testutil.Must(t, b.Store.SetAside("t", topicID, 0))
	closed := b.serving(0)
	c.change(func(c *assignment.Change) { c.EditTopic(topicID).Phase = assignment.Active })
	testutil.Await(t, "another log is served", func() bool { return b.serving(0) != closed })
	b.write(0, 1)
}

func TestHandOver(t *testing.T) {
	c := newCluster(t)
	first, second := c.add(1).start(), c.add(2).start()
	c.createTopic(first, 3)
	first.write(0, 0)
	c.target(second)
	testutil.Must(t, first.HandOver(t.Context()))
	if c.log.Current().Refers(first.Self) {
		t.Error("the broker still holds partitions after the hand-over")
	}
	c.setPhase(first, assignment.Stopped)
	testutil.Must(t, second.HandOver(t.Context()))
	second.awaitLeads(1, 1) // the last broker keeps them
}
