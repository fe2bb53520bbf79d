//go:build kubernetes

package brokers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/logcopy"
	"kaas/internal/testkit/testutil"
)

// mirror is a cluster together with its source.
type mirror struct {
	*fixture
	here, there *kgo.Client
	last        picture
}

func TestThreeBrokersMirrorASource(t *testing.T) {
	testutil.Nightly(t, "waits for a move and two takeovers")
	c := newCluster(t)
	s := c.newSource()
	stopLoad := s.startLoad()
	c.Start(0, 1, 2)
	m := &mirror{fixture: c, here: c.client(), there: s.client(), last: c.settled()}
	m.follows("the start")
	c.awaitBalance()
	m.requireCoordinatorOnEachBroker()

	m.moveAll()
	m.follows("a move")

	victim := m.other(m.controller())
	c.Kill(victim)
	m.follows("a takeover")
	c.Start(victim)
	m.follows("a broker's return")

	stopLoad()
	beyond := m.last.leaders[0].epoch + 1000
	s.beginEpoch(beyond, m.awaitStableSource())
	if got := m.read(m.there, 0).LeaderEpoch; got < beyond {
		t.Fatalf("the source is in leader epoch %d, want %d", got, beyond)
	}
	stopLoad = s.startLoad()
	m.follows("a jump of the source's epochs")

	victim = m.controller()
	c.Kill(victim)
	m.follows("a change of the controller")
	c.Start(victim)
	m.follows("the old controller's return")

	stopLoad()
	runKaas(t, "mirror", "promote", topic, "--timeout", "1m", "--bootstrap", c.Node(0).Address)
	m.requireAllOfTheSource()
	m.acceptsWrites(false)

	// A promoted partition that followed again would get these records.
	writer := s.client(kgo.TransactionalID("forgotten"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, transact(t.Context(), writer, true))
	written := m.readAll(m.here)
	c.Kill(m.other(m.controller()))
	m.settle()
	for partition, log := range m.readAll(m.here) {
		if err := written[partition].PrefixOf(log); err != nil || log.End != written[partition].End {
			t.Errorf("after the takeover partition %d ends at %d, want %d: %v",
				partition, log.End, written[partition].End, err)
		}
	}
	m.acceptsWrites(false)
}

// await is eventually with the last error in its message.
func (m *mirror) await(what string, check func(context.Context) error) {
	m.t.Helper()
	err := errors.New("it was not tried")
	defer func() {
		if err != nil {
			m.t.Logf("%s: %v", what, err)
		}
	}()
	eventually(m.t, what, func() bool {
		ctx, cancel := context.WithTimeout(m.t.Context(), 10*time.Second)
		defer cancel()
		err = check(ctx)
		return err == nil
	})
}

func (m *mirror) read(client *kgo.Client, partition int32) (log *logcopy.Log) {
	m.t.Helper()
	m.await("a partition is read", func(ctx context.Context) (err error) {
		log, err = logcopy.Read(ctx, client, topic, partition)
		return err
	})
	return log
}

func (m *mirror) readAll(client *kgo.Client) (logs []*logcopy.Log) {
	m.t.Helper()
	for partition := range int32(mirroredPartitions) {
		logs = append(logs, m.read(client, partition))
	}
	return logs
}

// awaitStableSource waits for the markers of the last transaction.
func (m *mirror) awaitStableSource() (logs []*logcopy.Log) {
	eventually(m.t, "the source has no open transaction", func() bool {
		logs = m.readAll(m.there)
		return !slices.ContainsFunc(logs, func(log *logcopy.Log) bool { return log.Stable < log.End })
	})
	return logs
}

func (m *mirror) settle() {
	m.t.Helper()
	after := m.settled()
	m.epochsRose(m.last, after)
	m.last = after
}

// follows requires that records and commits from after an event arrive, and that the copy is a
// prefix of the source whenever it is read.
func (m *mirror) follows(event string) {
	m.t.Helper()
	m.t.Log("after", event)
	before := m.readAll(m.there)
	for partition := range int32(mirroredPartitions) {
		eventually(m.t, "the copy gets new records", func() bool {
			copied, original := m.read(m.here, partition), m.read(m.there, partition)
			if err := copied.PrefixOf(original); err != nil {
				m.t.Fatalf("partition %d: %v", partition, err)
			}
			return copied.Stable > before[partition].End
		})
	}
	for _, group := range mirroredGroups {
		m.await(group+" gets new offsets", func(ctx context.Context) error {
			copied, original, err := m.offsets(ctx, group)
			for partition := range copied {
				if copied[partition] > original[partition] {
					m.t.Fatalf("%s has the offsets %v here, and %v at the source", group, copied, original)
				}
				if copied[partition] <= before[partition].End {
					return fmt.Errorf("it has %v", copied)
				}
			}
			return err
		})
	}
	// Brokers learn of a raised epoch through the assignment, a moment after the leader.
	for node := range m.Running {
		m.await("Metadata has epochs above the source's", func(context.Context) error {
			for partition, l := range m.picture(node).leaders {
				if theirs := before[partition].LeaderEpoch; l.epoch <= theirs {
					return fmt.Errorf("broker %d has %d for partition %d, and the source %d", node, l.epoch, partition, theirs)
				}
			}
			return nil
		})
	}
	m.settle()
}

// offsets reads a group's offsets here, and then at the source.
func (m *mirror) offsets(ctx context.Context, group string) (copied, original []int64, err error) {
	var both [2][]int64
	for i, client := range []*kgo.Client{m.here, m.there} {
		fetched, err := kadm.NewClient(client).FetchOffsets(ctx, group)
		if err = errors.Join(err, fetched.Error()); err != nil {
			return nil, nil, err
		}
		for partition := range int32(mirroredPartitions) {
			both[i] = append(both[i], fetched[topic][partition].At)
		}
	}
	return both[0], both[1], nil
}

// requireCoordinatorOnEachBroker shows that offsets must travel, whichever broker is the controller.
func (m *mirror) requireCoordinatorOnEachBroker() {
	m.await("each broker coordinates a group", func(ctx context.Context) error {
		nodes := map[int32]bool{}
		found := kadm.NewClient(m.client()).FindGroupCoordinators(ctx, mirroredGroups...)
		for _, coordinator := range found {
			nodes[coordinator.NodeID] = true
		}
		if len(nodes) != len(m.Running) {
			return fmt.Errorf("the coordinators are %v", found)
		}
		return found.Error()
	})
}

// controller asks DescribeQuorum, because Metadata may name any broker that takes admin requests.
func (m *mirror) controller() (node int32) {
	m.await("the controller is known", func(ctx context.Context) error {
		request := kmsg.NewPtrDescribeQuorumRequest()
		request.Topics = []kmsg.DescribeQuorumRequestTopic{
			{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
		}
		response, err := request.RequestWith(ctx, m.here)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return err
		}
		node = response.Topics[0].Partitions[0].LeaderID
		if m.Running[node] == nil {
			return fmt.Errorf("it is %d", node)
		}
		return nil
	})
	return node
}

// other returns a running broker that is not this one.
func (m *mirror) other(not int32) int32 {
	nodes := slices.Sorted(maps.Keys(m.Running))
	return nodes[slices.IndexFunc(nodes, func(node int32) bool { return node != not })]
}

// moveAll moves each partition to the next broker.
func (m *mirror) moveAll() {
	m.settle()
	for partition, l := range m.last.leaders {
		runKaas(m.t, "topics", "move", topic, "--partition", fmt.Sprint(partition),
			"--to", fmt.Sprint((l.node+1)%3), "--bootstrap", m.Node(0).Address)
	}
}

// requireAllOfTheSource does not wait: the promotion has done that.
func (m *mirror) requireAllOfTheSource() {
	m.t.Helper()
	originals := m.readAll(m.there)
	for partition, log := range m.readAll(m.here) {
		original := originals[partition]
		if err := log.PrefixOf(original); err != nil || log.Stable != original.End {
			m.t.Fatalf("partition %d is stable up to %d, want %d: %v", partition, log.Stable, original.End, err)
		}
	}
	for _, group := range mirroredGroups {
		m.await("the offsets are read", func(ctx context.Context) error {
			copied, original, err := m.offsets(ctx, group)
			if !slices.Equal(copied, original) {
				m.t.Fatalf("%s has the offsets %v, want %v", group, copied, original)
			}
			return err
		})
	}
}

// acceptsWrites commits a transaction with the id that the source's producer had.
func (m *mirror) acceptsWrites(behindGap bool) {
	m.t.Helper()
	before := m.readAll(m.here)
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	writer := m.client(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(m.t, transact(ctx, writer, true))
	for partition := range int32(mirroredPartitions) {
		var log *logcopy.Log
		eventually(m.t, "the transaction is complete", func() bool {
			log = m.read(m.here, partition)
			return len(log.Committed) > len(before[partition].Committed) &&
				log.Stable == log.Committed[len(log.Committed)-1].Offset+2
		})
		got, theirs := log.Committed[len(log.Committed)-1], m.read(m.there, partition).LeaderEpoch
		if end := before[partition].End; got.Offset < end || (got.Offset > end) != behindGap || got.LeaderEpoch <= theirs {
			m.t.Errorf("partition %d has its new record at offset %d in epoch %d, after the end %d and epoch %d",
				partition, got.Offset, got.LeaderEpoch, before[partition].End, theirs)
		}
	}
}
