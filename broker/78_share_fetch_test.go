package broker

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth/quota"
	"kaas/cluster/assignment"
	"kaas/codec"
	"kaas/codec/batch"
	"kaas/coord/share"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta/config"
)

func TestShareRecordsLeaveAsFileRanges(t *testing.T) {
	f := newShareFixture(t, 1)
	for range 4 {
		f.produce(0, 10, 10_000)
	}
	f.consumer("a").fetch(10).is("p0 0-9#1 [0-9]")
	call := f.consumer("b").fetch(15)
	call.is("p0 10-29#1 [10-19] [20-29]")
	if len(call.sink.cold) != 1 {
		t.Fatalf("the response has %d file ranges, want 1", len(call.sink.cold))
	}
}

func TestAcknowledgementIsAnsweredAfterItsCommit(t *testing.T) {
	f := newShareFixture(t, 1)
	for range 4 {
		f.produce(0, 10, 1)
	}
	a, b := f.consumer("a"), f.consumer("b")
	a.fetch(10).is("p0 0-9#1 [0-9]")
	b.fetch(10).is("p0 10-19#1 [10-19]")
	f.store.hold()
	alone, withFetch := a.ack(accept(0, 9)), b.fetch(10, accept(10, 19))
	f.consumer("c").fetch(10).is("p0 20-29#1 [20-29]") // it does not wait for the commits of others
	alone.waits()
	withFetch.waits()
	f.store.finish(nil)
	alone.is("p0")
	withFetch.is("p0 30-39#1 [30-39]")

	f.store.hold()
	failed := b.ack(accept(30, 39))
	f.store.finish(kerr.CoordinatorNotAvailable)
	failed.is("p0 COORDINATOR_NOT_AVAILABLE")
	b.ack(accept(30, 39)).is("p0")
}

func TestShareFetchBounds(t *testing.T) {
	f := newShareFixture(t, 2)
	for range 30 {
		f.produce(0, 2, 50_000)
	}
	f.produce(1, 2, 50_000)
	a := f.consumer("a")
	r := a.fetchRequest(1)
	r.ShareAcquireMode = 1 // record limit
	a.start(r).is("p0 0-0#1 [0-1] p1")
	r = a.fetchRequest(100)
	r.MaxBytes = 1 // the first batch comes whole; this epoch begins with partition 1
	a.start(r).is("p1 0-1#1 [0-1]")
	r = a.fetchRequest(100)
	r.MaxBytes = 250_000
	a.start(r).is("p0 1-1#1 2-3#1 [0-1] [2-3]")
	if got := f.consumer("b").fetch(50).text(); !strings.HasPrefix(got, "p0 4-53#1 [4-5]") {
		t.Fatal(got)
	}
	a.fetch(0).is("")
}

func TestShareFetchDividesMaxBytes(t *testing.T) {
	f := newShareFixture(t, 3)
	for range 6 {
		f.produce(0, 1, 50_000)
		f.produce(2, 1, 50_000)
	}
	a := f.consumer("a")
	r := a.fetchRequest(100)
	r.MaxBytes = 220_000
	a.start(r).is("p0 0-1#1 [0-0] [1-1] p1 p2 0-1#1 [0-0] [1-1]")
}

// A read is sized by earlier records, and must grow when later ones are larger.
func TestShareFetchOfGrowingRecords(t *testing.T) {
	f := newShareFixture(t, 1)
	f.produce(0, 3, 1)
	a := f.consumer("a")
	a.fetch(3).is("p0 0-2#1 [0-2]")
	for range 4 {
		f.produce(0, 1, 100_000)
	}
	a.fetch(3).is("p0 3-5#1 [3-3] [4-4] [5-5]")
}

func TestShareRequestsThatAreRefused(t *testing.T) {
	f := newShareFixture(t, 1, func(c *config.Broker) { c.GroupShareMaxShareSessions = 1 })
	f.produce(0, 1, 1)
	for want, changes := range map[string][]func(*kmsg.ShareFetchRequest){
		"INVALID_REQUEST": {
			func(r *kmsg.ShareFetchRequest) { r.GroupID = nil },
			func(r *kmsg.ShareFetchRequest) { r.MemberID = nil },
			func(r *kmsg.ShareFetchRequest) { r.MemberID = new(strings.Repeat("m", 37)) },
			func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true },
			func(r *kmsg.ShareFetchRequest) {
				r.Topics[0].Partitions[0].AcknowledgementBatches = []shareAck{accept(0, 0)}
			},
		},
		"SHARE_SESSION_NOT_FOUND": {
			func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 7 },
			func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = -1 },
		},
		"p0 UNKNOWN_TOPIC_ID":            {func(r *kmsg.ShareFetchRequest) { r.Topics[0].TopicID[0]++ }},
		"p-1 UNKNOWN_TOPIC_OR_PARTITION": {func(r *kmsg.ShareFetchRequest) { r.Topics[0].Partitions[0].Partition = -1 }},
		"p0 UNKNOWN_SERVER_ERROR":        {func(r *kmsg.ShareFetchRequest) { r.GroupID, r.MaxWaitMillis = new("without state"), 1 }},
	} {
		for _, change := range changes {
			c := f.consumer("a")
			r := c.fetchRequest(1)
			change(r)
			c.start(r).is(want)
			c.disconnect()
			testutil.Await(t, "the session has ended", func() bool { return f.metric("kaas_share_sessions") == 0 })
		}
	}
	a := f.consumer("a")
	a.ack().is("INVALID_SHARE_SESSION_EPOCH")
	a.epoch = 0
	a.fetch(1).is("p0 0-0#1 [0-0]")
	f.consumer("b").poll(1).is("SHARE_SESSION_LIMIT_REACHED")
	a.ack(accept(1, 0)).is("p0 INVALID_REQUEST")
	a.ack(accept(0, math.MaxInt64)).is("p0 INVALID_REQUEST")
	a.poll(1, ackOf(share.Renew, 0, 0)).is("p0 ack:INVALID_REQUEST")

	f.Authorizer = deny{"READ TOPIC t": true}
	a.fetch(1, accept(0, 0)).is("p0 TOPIC_AUTHORIZATION_FAILED ack:TOPIC_AUTHORIZATION_FAILED")
	a.ack(accept(0, 0)).is("p0 TOPIC_AUTHORIZATION_FAILED")
	f.Authorizer = deny{"READ GROUP g": true}
	a.fetch(1).is("GROUP_AUTHORIZATION_FAILED")
	a.ack().is("GROUP_AUTHORIZATION_FAILED")
	f.Authorizer = deny{}
	a.fetch(1).is("INVALID_SHARE_SESSION_EPOCH")
}

func TestWaitingShareFetchesTakeTurns(t *testing.T) {
	f := newShareFixture(t, 1)
	consumers := []*shareConsumer{f.consumer("a"), f.consumer("b"), f.consumer("c")}
	var calls []shareCall
	for _, c := range consumers {
		calls = append(calls, c.fetch(10).waits())
	}
	for i := range 7 {
		f.produce(0, 1, 1)
		calls[i%3].is(fmt.Sprintf("p0 %d-%[1]d#1 [%[1]d-%[1]d]", i))
		calls[i%3] = consumers[i%3].fetch(10, accept(int64(i), int64(i))).waits()
	}
	f.AnswerParked()
	for _, call := range calls {
		call.is("p0")
	}
}

func TestWhatEndsTheWaitOfAShareFetch(t *testing.T) {
	const again = "p0 0-9#2 [0-9]"
	for name, test := range map[string]struct {
		event func(holder, waiter *shareConsumer)
		want  string
	}{
		"capacity":   {func(h, _ *shareConsumer) { h.ack(accept(0, 9)) }, "p0 10-19#1 [10-19]"},
		"release":    {func(h, _ *shareConsumer) { h.ack(ackOf(share.Release, 0, 9)) }, again},
		"close":      {func(h, _ *shareConsumer) { h.epoch = -1; h.ack().is("") }, again},
		"disconnect": {func(h, _ *shareConsumer) { h.disconnect() }, again},
		"lock timeout": {func(h, _ *shareConsumer) {
			h.configure(map[string]string{"share.record.lock.duration.ms": "1000"})
			r := h.ackRequest(ackOf(share.Renew, 0, 9))
			r.IsRenewAck = true
			h.start(r).is("p0")
		}, again},
		"altered offsets": {func(h, _ *shareConsumer) { h.initialize(0, 2, 15) }, "p0 15-19#1 [10-19]"},
		"next request":    {func(_, w *shareConsumer) { w.ack().is("") }, ""},
		"own disconnect":  {func(_, w *shareConsumer) { w.disconnect() }, ""},
		"deleted topic":   {func(h, _ *shareConsumer) { testutil.Must(h.t, h.DropTopic(h.t.Context(), "t")) }, "p0 UNKNOWN_TOPIC_OR_PARTITION"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newShareFixture(t, 1, func(c *config.Broker) {
				c.GroupSharePartitionMaxRecordLocks, c.GroupShareMinRecordLockDurationMs = 10, 1000
			})
			f.produce(0, 10, 1)
			f.produce(0, 10, 1)
			holder, waiter := f.consumer("holder"), f.consumer("waiter")
			holder.fetch(100).is("p0 0-9#1 [0-9]")
			call := waiter.fetch(100).waits()
			test.event(holder, waiter)
			call.is(test.want)
			f.awaitParked(0)
		})
	}
}

func TestShareFetchWaitsForMinBytes(t *testing.T) {
	f := newShareFixture(t, 1)
	a := f.consumer("a")
	f.produce(0, 1, 1)
	r := a.fetchRequest(10)
	r.MinBytes = 1000
	call := a.start(r).waits()
	f.produce(0, 1, 1000)
	call.is("p0 0-1#1 [0-0] [1-1]")
	f.produce(0, 1, 1)
	r = a.fetchRequest(10)
	r.MinBytes, r.MaxWaitMillis = 1000, 5
	a.start(r).is("p0 2-2#1 [2-2]")
}

func TestForgottenSharePartition(t *testing.T) {
	f := newShareFixture(t, 2)
	a := f.consumer("a")
	a.poll(10).is("p0 p1")
	f.produce(1, 1, 1)
	r := a.fetchRequest(10)
	r.MaxWaitMillis, r.ForgottenTopicsData = 0, []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: f.topic, Partitions: []int32{1}}}
	a.start(r).is("")
}

func TestShareOffsetReset(t *testing.T) {
	for strategy, want := range map[string]int64{"latest": 3, "earliest": 1, "by_duration:PT90M": 2, "by_duration:PT1M": 3} {
		f := newShareFixture(t, 1)
		f.store.Delete(share.Key{Group: "g", TopicID: f.topic}, func(*kerr.Error) {})
		f.initialize(0, 2, share.NoOffset)
		f.configure(map[string]string{"share.auto.offset.reset": strategy})
		for hours := range 3 {
			var builder batch.Builder
			builder.Append(time.Now().Add(time.Duration(hours-3)*time.Hour).UnixMilli(), nil, nil)
			records, err := builder.Build(nil)
			testutil.Must(t, err)
			f.append(0, records, logstore.OriginClient)
		}
		_, err := f.log(0).DeleteRecords(1)
		testutil.Must(t, err)
		a := f.consumer("a")
		r := a.fetchRequest(1)
		r.MinBytes = 0
		a.start(r).text()
		f.store.Summary(share.Key{Group: "g", TopicID: f.topic}, func(stored share.State, _ *kerr.Error) {
			if stored.StartOffset != want {
				t.Errorf("%s: the stored start offset is %d, want %d", strategy, stored.StartOffset, want)
			}
		})
	}
}

func TestShareFetchAfterDeleteRecords(t *testing.T) {
	f := newShareFixture(t, 1)
	for range 3 {
		f.produce(0, 10, 1)
	}
	a := f.consumer("a")
	a.fetch(10).is("p0 0-9#1 [0-9]")
	_, err := f.log(0).DeleteRecords(25)
	testutil.Must(t, err)
	a.fetch(10).is("")
	a.fetch(10, accept(0, 9)).is("p0 25-29#1 [20-29]")
}

func TestShareGroupBeyondTheEndOfTheLog(t *testing.T) {
	f := newShareFixture(t, 1)
	f.store.Read(share.Key{Group: "g", TopicID: f.topic}, 0, func(state share.State, _ *kerr.Error) {
		state.StartOffset, state.Batches = 50, []share.StateBatch{{First: 50, Last: 59, State: share.Acknowledged, DeliveryCount: 1}}
		f.store.Write(share.Key{Group: "g", TopicID: f.topic}, state, func(*kerr.Error) {})
	})
	call := f.consumer("a").fetch(10).waits()
	f.produce(0, 1, 1)
	call.is("p0 0-0#1 [0-0]")
}

func TestRepairOfLostOffsetsIsRepeated(t *testing.T) {
	f := newShareFixture(t, 1)
	key := share.Key{Group: "g", TopicID: f.topic}
	f.store.Read(key, 0, func(state share.State, _ *kerr.Error) {
		state.Batches = []share.StateBatch{{First: 0, Last: 9, State: share.Acknowledged, DeliveryCount: 1}}
		f.store.Write(key, state, func(*kerr.Error) {})
	})
	f.store.hold()
	f.consumer("a").fetch(10).waits()
	testutil.Await(t, "the repair is sent", func() bool { f.store.mu.Lock(); defer f.store.mu.Unlock(); return len(f.store.held) > 0 })
	f.store.finish(kerr.CoordinatorNotAvailable)
	testutil.Await(t, "the offsets are free again", func() (free bool) {
		f.store.Summary(key, func(stored share.State, _ *kerr.Error) { free = stored.FirstUnfinished() == 0 })
		return free
	})
}

func TestWaitingShareFetchHoldsNoMemoryForResponses(t *testing.T) {
	f := newShareFixture(t, 50)
	budget := &codec.AnswerBudget{LimitBytes: 1 << 20}
	r := testRequest(t, f.Broker, f.consumer("a").fetchRequest(1), newReplySink())
	r.Answers = budget
	r.API.Handle(r)
	f.awaitParked(1)
	if used := budget.UsedBytes(); used != 0 {
		t.Errorf("%d bytes are reserved", used)
	}
	f.AnswerParked()
}

func TestShareFetchOfCommittedRecords(t *testing.T) {
	f := newShareFixture(t, 1)
	f.configure(map[string]string{"share.isolation.level": "read_committed"})
	write := func(producer int64, sequence int32) {
		f.append(0, buildBatch(batch.Builder{Transactional: true, HasProducer: true, ProducerID: producer, BaseSequence: sequence}, "x"), logstore.OriginClient)
	}
	for sequence := range int32(20) {
		write(1, sequence)
	}
	write(2, 0)
	a := f.consumer("a")
	call := a.fetch(1).waits()
	endTransaction(t, f.log(0), 2, true)
	endTransaction(t, f.log(0), 1, false)
	call.is("p0 20-20#1 [20-20]")
	write(1, 20)
	endTransaction(t, f.log(0), 1, true)
	f.produce(0, 1, 1)
	a.fetch(10).is("p0 21-25#1 [21-21] [22-22] [23-23] [24-24] [25-25]")
}

func TestColdShareRecordsLeaveTheLoop(t *testing.T) {
	f := newShareFixture(t, 2)
	f.produce(0, 1, 1)
	f.produce(1, 1, 100_000)
	f.data.resident = func(s *logstore.Slice) bool { return s.Len < 1000 }
	resume := occupyColdWorkers(f.Broker)
	call := f.consumer("a").fetch(10)
	early := isEnded(call.sink)
	close(resume)
	if call.is("p0 0-0#1 [0-0] p1 0-0#1 [0-0]"); early {
		t.Fatal("records that are not in memory were read on the loop")
	}
}

func TestShareFetchFromANetworkVolume(t *testing.T) {
	b, volume, _, _ := onNetwork(t)
	f := shareFixtureOn(t, b)
	f.produce(0, 2, 10_000)
	volume.afterRead.Store(new(func(read []byte) { clear(read[len(read)-1:]); read[len(read)-2] ^= 1 }))
	a := f.consumer("a")
	r := a.fetchRequest(10)
	r.Topics[0].Partitions = r.Topics[0].Partitions[1:2]
	a.start(r).is("p1 CORRUPT_MESSAGE")
	volume.afterRead.Store(nil)
	call := f.consumer("b").fetch(10)
	if call.is("p0 0-2#1 [0-0] [1-2] p1 0-0#1 [0-0] p2 0-0#1 [0-0]"); len(call.sink.cold) != 0 {
		t.Fatal("a file range of a network volume was handed to the loop")
	}
}

func TestShareFetchFromTheBucket(t *testing.T) {
	b, remote := tieredBroker(t, nil)
	f := shareFixtureOn(t, b)
	call := f.consumer("a").fetch(10)
	f.awaitParked(1)
	call.waits()
	remote.end()
	call.is("p0 0-0#1 [0-0] p1")
}

func TestSharePartitionsLeaveTheMemory(t *testing.T) {
	f := newShareFixture(t, 2)
	memory := budget.NewShare("groups", 2<<10) // holds one share partition
	f.shares.GroupMemory = memory
	a := f.consumer("a")
	a.poll(1).is("p0 p1 REPLICA_NOT_AVAILABLE")
	a.disconnect()
	f.awaitLoaded(0)
	awaitEmptyShares(t, memory)

	f = newShareFixture(t, 1)
	f.produce(0, 1, 1)
	a = f.consumer("a")
	a.fetch(1).is("p0 0-0#1 [0-0]")
	f.store.hold()
	call := a.ack(accept(0, 0))
	a.disconnect()
	testutil.Await(t, "the session has ended", func() bool { return f.metric("kaas_share_sessions") == 0 })
	f.awaitLoaded(1) // a load now would miss the write
	f.store.finish(nil)
	call.is("p0")
	f.awaitLoaded(0)
	f.consumer("b").poll(1).is("p0")
}

type testFence struct{ sealed atomic.Bool }

func (f *testFence) Check() error {
	if f.sealed.Load() {
		return errors.New("sealed")
	}
	return nil
}

func TestDeposedLeaderDeliversAndAcknowledgesNothing(t *testing.T) {
	fence := &testFence{}
	b := newDataBrokerWith(t, logstore.Options{Fence: fence, ProducerIDs: func() (int64, int64, error) { return 0, 1000, nil }}, testTopics{"t": 1})
	f := shareFixtureOn(t, b)
	f.produce(0, 1, 1)
	f.produce(0, 1, 1)
	a := f.consumer("a")
	a.fetch(1).is("p0 0-0#1 [0-0]")
	f.store.hold()
	call := a.ack(accept(0, 0))
	f.store.finish(kerr.FencedLeaderEpoch)
	call.is("p0 NOT_LEADER_FOR_PARTITION")
	f.awaitLoaded(0)
	fence.sealed.Store(true)
	a.fetch(1).is("p0 NOT_LEADER_FOR_PARTITION")
}

func TestShareRequestsNameTheNewLeader(t *testing.T) {
	b := newAssignedBroker(t, 1)
	f := shareFixtureOn(t, b.Broker)
	a := f.consumer("a")
	call := a.fetch(1).waits()
	b.change(func(_ *assignment.Change, p *assignment.Partition) { p.MoveTo = 2 })
	b.Withdraw(assignedTopic, 0)
	testutil.Must(t, b.Settle(t.Context()))
	call.waits()
	b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Holder, p.Epoch, p.MoveTo = 2, 1, 0 })
	fetched := receive[*kmsg.ShareFetchResponse](t, call.request, call.sink)
	if p := fetched.Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 2 || p.CurrentLeader.LeaderEpoch != 1 ||
		!slices.ContainsFunc(fetched.NodeEndpoints, func(n kmsg.ShareFetchResponseNodeEndpoint) bool { return n.Host == "host-2" }) {
		t.Errorf("ShareFetch: %+v", fetched)
	}
	call = a.ack(accept(0, 0))
	acked := receive[*kmsg.ShareAcknowledgeResponse](t, call.request, call.sink)
	if p := acked.Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 2 || len(acked.NodeEndpoints) == 0 {
		t.Errorf("ShareAcknowledge: %+v", acked)
	}
	f.awaitLoaded(0)
}

// This one uses sockets and the real share coordinator.
func TestShareFetchOverTheNetwork(t *testing.T) {
	b := startQuotaBroker(t, map[string]float64{quota.ConsumerByteRate: 100_000})
	f := &shareFixture{Broker: b.Broker, t: t, topic: b.createTopic("t", 1, nil).ID}
	initialized := make(chan *kerr.Error, 1)
	b.coordinators.ShareState().Initialize(share.Key{Group: "g", TopicID: f.topic}, 1, 0, func(err *kerr.Error) { initialized <- err })
	if err := <-initialized; err != nil {
		t.Fatal(err)
	}
	f.produce(0, 1, 1)
	for count := range int16(2) { // each closed connection releases the record
		response := b.request(f.consumer(fmt.Sprint(count)).fetchRequest(1)).(*kmsg.ShareFetchResponse)
		if got := response.Topics[0].Partitions[0].AcquiredRecords; len(got) != 1 || got[0].DeliveryCount != count+1 || response.AcquisitionLockTimeoutMillis != 30_000 {
			t.Fatalf("%+v", response)
		}
	}
	f.awaitLoaded(0)
	f.produce(0, 1, 900_000)
	consumer, conn := f.consumer("c"), b.dial()
	// A fetch takes one second of the quota, and only its first batch may exceed that.
	for _, oversized := range []bool{false, true} {
		large := consumer.fetchRequest(2) // it runs on the pool
		large.UnknownTags.Set(99, make([]byte, limits.InlineBodyBytes))
		conn.send(large, 1)
		response := conn.receive(large, 1).(*kmsg.ShareFetchResponse)
		if size := len(response.Topics[0].Partitions[0].Records); size == 0 || size > 900_000 != oversized || response.ThrottleMillis > 0 != oversized {
			t.Fatalf("%d bytes, throttled for %d ms", size, response.ThrottleMillis)
		}
	}
}

func TestConcurrentShareConsumersGetEachRecordOnce(t *testing.T) {
	network, _, _, _ := onNetwork(t)
	for _, b := range []*Broker{newDataBroker(t, testTopics{"t": 1}), network} {
		b.Config.GroupSharePartitionMaxRecordLocks = 100
		f := shareFixtureOn(t, b)
		var deliveries [2000]atomic.Int32
		var total atomic.Int32
		var consumers sync.WaitGroup
		for i := range 8 {
			c := f.consumer(fmt.Sprint(i))
			consumers.Go(func() {
				for acks := []shareAck(nil); !b.data.purgatory.Stopping(); {
					r := c.fetchRequest(25, acks...)
					r.Topics[0].Partitions, acks = r.Topics[0].Partitions[:1], nil
					for _, topic := range receive[*kmsg.ShareFetchResponse](t, r, c.start(r).sink).Topics {
						for _, a := range topic.Partitions[0].AcquiredRecords {
							for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
								deliveries[offset].Add(1)
								total.Add(1)
							}
							acks = append(acks, accept(a.FirstOffset, a.LastOffset))
						}
					}
				}
			})
		}
		for log := f.log(0); log.LogEndOffset() < int64(len(deliveries)); {
			f.produce(0, min(10, len(deliveries)-int(log.LogEndOffset())), 100)
		}
		testutil.Await(t, "all records are delivered", func() bool { return int(total.Load()) >= len(deliveries) })
		b.data.answerParked()
		consumers.Wait()
		for offset := range deliveries {
			if n := deliveries[offset].Load(); n != 1 {
				t.Fatalf("offset %d was delivered %d times", offset, n)
			}
		}
	}
}

func TestRecreatedTopicHasNoOldShareState(t *testing.T) {
	f := newShareFixture(t, 1)
	f.produce(0, 5, 1)
	old := f.consumer("a")
	old.fetch(5).is("p0 0-4#1 [0-4]")
	testutil.Must(t, f.DropTopic(t.Context(), "t"))
	testutil.Must(t, f.TopicCreator.EnsureTopic(t.Context(), "t", 1, nil))
	old.fetch(5, accept(0, 4)).is("p0 UNKNOWN_TOPIC_ID ack:UNKNOWN_TOPIC_ID")
	f = shareFixtureOn(t, f.Broker)
	f.produce(0, 2, 1)
	f.consumer("b").fetch(5).is("p0 0-1#1 [0-1]")
}
