package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord/share"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

type (
	acquiredRange  = kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	acquiredRanges map[int32][]acquiredRange
)

// acquireAll takes what all partitions give now.
func (c *shareConsumer) acquireAll() acquiredRanges {
	call, all := c.poll(1<<30), acquiredRanges{}
	for _, topic := range receive[*kmsg.ShareFetchResponse](c.t, call.request, call.sink).Topics {
		for _, p := range topic.Partitions {
			if len(p.AcquiredRecords) > 0 {
				all[p.Partition] = p.AcquiredRecords
			}
		}
	}
	return all
}

// ackAll gives the records the types in turn, and returns how many it has accepted.
func (c *shareConsumer) ackAll(all acquiredRanges, types ...int8) (accepted int) {
	for partition, ranges := range all {
		var acks []shareAck
		for _, r := range ranges {
			ack := shareAck{FirstOffset: r.FirstOffset, LastOffset: r.LastOffset}
			for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
				kind := types[int(offset)%len(types)]
				ack.AcknowledgeTypes = append(ack.AcknowledgeTypes, kind)
				if kind == share.Accept {
					accepted++
				}
			}
			acks = append(acks, ack)
		}
		request := c.ackRequest(acks...)
		request.Topics[0].Partitions[0].Partition = partition
		c.start(request).is(fmt.Sprint("p", partition))
	}
	return accepted
}

// drain accepts all records, and checks the memory meanwhile.
func (c *shareConsumer) drain(memory *budget.Share) (accepted int) {
	for idle := 0; idle < 2; idle++ { // a poll may only begin a load
		for all := c.acquireAll(); len(all) > 0; all = c.acquireAll() {
			if memory.UsedBytes() > 2*memory.LimitBytes() {
				c.t.Fatalf("%+v", memory.Usage())
			}
			accepted += c.ackAll(all, share.Accept)
		}
	}
	return accepted
}

func TestMixedAcknowledgementsTakeBoundedMemory(t *testing.T) {
	const partitions, records = 20, 1000
	f := newShareFixture(t, partitions)
	memory := budget.NewShare("groups", 256<<10)
	f.shares.GroupMemory = memory
	a := f.consumer("a")
	a.acquireAll()
	for partition := range int32(partitions) {
		f.produce(partition, records, 0)
	}
	all := a.acquireAll()
	if len(all) != partitions {
		t.Errorf("only %d partitions give records", len(all))
	}
	accepted := a.ackAll(all, share.Release, share.Accept)
	if accepted += a.drain(memory); accepted != partitions*records {
		t.Errorf("%d records were accepted", accepted)
	}
	a.disconnect()
	awaitEmptyShares(t, memory)
	testutil.Await(t, "nothing is counted", func() bool {
		partitions, offsets := f.shares.Usage()
		return partitions == 0 && offsets == 0
	})
}

func TestFullShareLeavesFewRecordsInFlight(t *testing.T) {
	f := newShareFixture(t, 1)
	memory := budget.NewShare("groups", 1<<20)
	f.shares.GroupMemory = memory
	f.produce(0, 100, 0)
	memory.Take(1 << 20)
	a := f.consumer("a")
	a.fetch(100).is("p0 0-7#1 [0-99]")
	a.poll(100, accept(1, 7)).is("p0")
	a.fetch(100, accept(0, 0)).is("p0 8-15#1 [0-99]")
	memory.Release(1 << 20)
	a.fetch(100).is("p0 16-99#1 [0-99]")
}

func TestFragmentedSharePartitionLeavesMemoryToOthers(t *testing.T) {
	f := newShareFixture(t, 1)
	memory := budget.NewShare("groups", 1<<20)
	f.shares.GroupMemory = memory
	memory.Take(1 << 19)
	f.produce(0, 201, 0)
	f.produce(0, 300, 0)
	a := f.consumer("a")
	a.fetch(1).is("p0 0-200#1 [0-200]")
	types := slices.Repeat([]int8{share.Accept, share.Reject}, 100)
	a.poll(1, shareAck{FirstOffset: 1, LastOffset: 200, AcknowledgeTypes: types}).is("p0")
	a.fetch(1, accept(0, 0)).is("p0 201-500#1 [201-500]")
}

func TestFragmentedSharePartitionsLoadInTurn(t *testing.T) {
	const partitions, records = 10, 400
	f := newShareFixture(t, partitions)
	memory := budget.NewShare("groups", 96<<10)
	f.shares.GroupMemory = memory
	stored := share.State{StateEpoch: 1}
	for offset := int64(1); offset < records; offset += 2 {
		stored.Batches = append(stored.Batches, share.StateBatch{
			First: offset, Last: offset, State: share.Acknowledged, DeliveryCount: 1,
		})
	}
	for partition := range int32(partitions) {
		f.produce(partition, records, 0)
		key := share.Key{Group: "g", TopicID: f.topic, Partition: partition}
		f.store.Write(key, stored, func(err *kerr.Error) {
			if err != nil {
				t.Fatal(err)
			}
		})
	}

	// A real coordinator answers after all of them have been opened.
	late := &lateShareReads{Store: f.store, count: partitions}
	f.shares.UseStateStore(late)
	if accepted := f.consumer("a").drain(memory); accepted != partitions*records/2 {
		t.Errorf("%d records were accepted", accepted)
	}
}

// lateShareReads answers its first count reads together.
type lateShareReads struct {
	share.Store
	count int
	reads []func()
}

func (s *lateShareReads) Read(key share.Key, epoch int32, done func(share.State, *kerr.Error)) {
	s.reads = append(s.reads, func() { s.Store.Read(key, epoch, done) })
	if s.count--; s.count <= 0 {
		reads := s.reads
		s.reads = nil
		for _, read := range reads {
			read()
		}
	}
}

func TestAcknowledgementTypesAreNoEntries(t *testing.T) {
	types := slices.Repeat([]int8{share.Accept}, 2*limits.RequestEntries)
	ack := shareAck{LastOffset: int64(len(types)) - 1, AcknowledgeTypes: types}
	a := newShareFixture(t, 1).consumer("a")
	a.poll(1).is("p0")
	a.ack(ack).is("p0 INVALID_RECORD_STATE") // it has reached the share partition
}
