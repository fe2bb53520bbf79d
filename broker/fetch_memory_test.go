package broker

import (
	"errors"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/broker/fetchreply"
	"kaas/broker/purgatory"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/netio"
)

// countFetchMemory gives a broker that has no clients yet its shares.
func countFetchMemory(b *Broker, limitBytes int64) {
	memory := budget.New(limitBytes)
	memory.Groups.Take(limitBytes) // leaves nothing to borrow
	b.memory.Requests, b.memory.Responses, b.memory.Sessions = memory.Requests, memory.Responses, memory.Sessions
	b.dispatch.answers = b.newAnswerBudget()
	b.data.purgatory.Memory.Requests, b.data.sessions.share = memory.Requests, memory.Sessions
}

func idleFetchOf(partitions int32) fetchSpec {
	spec := fetchSpec{version: 12, maxWait: 3_600_000, minBytes: 1, epoch: -1, topic: "t", partitions: map[int32]int64{}}
	for index := range partitions {
		spec.partitions[index] = 0
	}
	return spec
}

func awaitParkedFetches(t *testing.T, b *Broker, count int) {
	t.Helper()
	testutil.Await(t, "the fetches are parked", func() bool { return b.data.purgatory.Deadlines.Len() == count })
}

func TestFetchesThatCannotParkAreAnsweredAndPaced(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	countFetchMemory(b, 16<<20) // parks one wide fetch
	address := serve(t, b, nil)
	wide, narrow := fetchOf(t, b, idleFetchOf(1000)), fetchOf(t, b, idleFetchOf(1))
	parked, early, small, gone := dialRaw(t, address), dialRaw(t, address), dialRaw(t, address), dialRaw(t, address)
	parked.send(wide, 1)
	awaitParkedFetches(t, b, 1)
	began := time.Now()
	for id := range int32(3) {
		early.send(wide, id)
		early.receive(wide, id)
	}
	if took := time.Since(began); took < 2*purgatory.MinPause {
		t.Errorf("three idle fetches took %v", took)
	}
	small.send(narrow, 1)
	gone.send(narrow, 1)
	awaitParkedFetches(t, b, 3)
	awaitEmptyShares(t, b.memory.Responses)
	if err := errors.Join(gone.Conn.(*net.TCPConn).SetLinger(0), gone.Close()); err != nil {
		t.Fatal(err)
	}
	awaitParkedFetches(t, b, 2)

	put(t, b, "t", 0, "news")
	for _, c := range []*rawConn{parked, small} {
		topic := c.receive(wide, 1).(*kmsg.FetchResponse).Topics[0]
		if topic.Topic != "t" || len(topic.Partitions[0].RecordBatches) == 0 {
			t.Errorf("no records of topic %q", topic.Topic)
		}
	}
	awaitEmptyShares(t, b.memory.Requests, b.memory.Responses)
}

func TestFetchCapacityIsCloseToTheNeed(t *testing.T) {
	t.Parallel()
	for partitions := 1; partitions <= fetchPartitionsKept; partitions++ {
		capacity := fetchCapacity(partitions)
		if capacity < partitions || capacity > partitions+partitions/16 {
			t.Fatalf("%d partitions get room for %d", partitions, capacity)
		}
		if fetchPoolOf(capacity-1) == fetchPoolOf(capacity) {
			t.Fatalf("the pool for %d partitions takes smaller operations", capacity)
		}
	}
}

func TestFetchesBorrowUntilStateNeedsTheMemory(t *testing.T) {
	t.Parallel()
	const consumers = 6 // the minimums hold one
	b := newDataBroker(t, testTopics{"t": 1})
	memory := budget.New(16 << 20)
	b.data.purgatory.Memory.Requests = memory.Requests
	b.data.sessions.init(100, memory.Sessions, time.Now)
	spec := idleFetchOf(1000)
	spec.epoch = fetchSessionInitial
	for range consumers {
		send(t, b, testConnection(), fetchOf(t, b, spec))
	}
	awaitParkedFetches(t, b, consumers)
	spec.maxWait = 0
	for range consumers {
		waitFor(t, send(t, b, testConnection(), fetchOf(t, b, spec)))
	}
	if u := memory.Sessions.Usage(); u.Refusals > 0 || u.UsedBytes < 2*memory.Sessions.MinimumBytes() {
		t.Errorf("with a free pool: %+v", u)
	}
	memory.Groups.Take(memory.Groups.LimitBytes())
	memory.Reclaim()
	if u := memory.Sessions.Usage(); u.UsedBytes == 0 || u.UsedBytes > memory.Sessions.MinimumBytes() {
		t.Errorf("with a full pool: %+v", u)
	}
}

func TestFetchSessionsFitTheirShare(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	countFetchMemory(b, 16<<20) // one session of 1,000 partitions
	fetch := func(partitions, session, epoch int32) *kmsg.FetchResponse {
		spec := idleFetchOf(partitions)
		spec.maxWait, spec.session, spec.epoch = 0, session, epoch
		request := fetchOf(t, b, spec)
		return receive[*kmsg.FetchResponse](t, request, send(t, b, testConnection(), request))
	}
	first, second := fetch(1000, 0, 0), fetch(1000, 0, 0)
	if first.SessionID == 0 || second.SessionID != 0 || len(second.Topics[0].Partitions) != 1000 {
		t.Fatalf("sessions %d and %d", first.SessionID, second.SessionID)
	}
	if code := fetch(1000, fetch(1, 0, 0).SessionID, 1).ErrorCode; code != 70 {
		t.Errorf("a session that outgrows the share: error %d, want FETCH_SESSION_ID_NOT_FOUND", code)
	}
	fetch(0, first.SessionID, fetchSessionFinal)
	awaitEmptyShares(t, b.memory.Sessions)
	fetch(1000, 0, 0)
	if b.data.sessions.expire(fetchSessionExpiry); b.memory.Sessions.UsedBytes() == 0 {
		t.Error("a new session has expired")
	}
	b.data.sessions.expire(0)
	awaitEmptyShares(t, b.memory.Sessions)
}

// It measures the heap of the process, so it is not parallel.
func TestFetchEstimatesMatchTheHeap(t *testing.T) {
	b := newDataBroker(t, testTopics{"t": 300})
	countFetchMemory(b, 4<<30)
	heap := func() int64 {
		for {
			idle := bufpool.Idle()
			runtime.GC()
			runtime.GC() // empties the pools
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			if idle == bufpool.Idle() { // buffers that were trimmed meanwhile may still be in the heap
				return int64(stats.HeapAlloc) - idle
			}
		}
	}
	compare := func(share *budget.Share, spec fetchSpec, use func(kmsg.Request)) {
		const count = 40
		request, before := fetchOf(t, b, spec), heap()
		for range count {
			use(request)
		}
		actual, counted := (heap()-before)/count, share.UsedBytes()/count
		t.Logf("%s: %d bytes each, %d counted", share.Usage().Name, actual, counted)
		if counted < actual*85/100 || counted > 2*actual {
			t.Error("the estimate is wrong")
		}
	}
	spec := idleFetchOf(1000)
	spec.maxWait, spec.epoch = 0, fetchSessionInitial
	compare(b.memory.Sessions, spec, func(r kmsg.Request) { waitFor(t, send(t, b, testConnection(), r)) })

	var unread []*unreadFetchSink
	spec = idleFetchOf(300)
	for index := range spec.partitions {
		put(t, b, "t", index, strings.Repeat("x", 2*fetchreply.SmallRecordsBytes))
	}
	compare(b.memory.Responses, spec, func(request kmsg.Request) {
		sink := &unreadFetchSink{replySink: newReplySink()}
		r := testRequest(t, b, request, sink)
		r.Answers = b.dispatch.answers
		b.handleFetch(r)
		waitFor(t, sink.replySink)
		unread = append(unread, sink)
	})
	for _, sink := range unread {
		sink.release()
	}
	awaitEmptyShares(t, b.memory.Responses)

	spec = idleFetchOf(1000)
	for index := range spec.partitions {
		spec.partitions[index] = 1
	}
	compare(b.memory.Requests, spec, func(r kmsg.Request) { send(t, b, testConnection(), r) })
}

// unreadFetchSink keeps the pieces of a response as a slot of netio does.
type unreadFetchSink struct {
	*replySink
	pieces []unreadPiece
}

type unreadPiece struct {
	buf  *bufpool.Buf
	file netio.FileRange
}

func (s *unreadFetchSink) Bytes(b *bufpool.Buf)   { s.pieces = append(s.pieces, unreadPiece{buf: b}) }
func (s *unreadFetchSink) File(r netio.FileRange) { s.pieces = append(s.pieces, unreadPiece{file: r}) }

func (s *unreadFetchSink) release() {
	for _, piece := range s.pieces {
		if piece.buf != nil {
			piece.buf.Release()
		} else {
			piece.file.Pin.Release()
		}
	}
}

func TestFetchThatCouldNotCopyWaitsForMemoryNextTime(t *testing.T) {
	t.Parallel()
	b, _, _, all := onNetwork(t)
	countFetchMemory(b, 16<<20)
	other := otherRequest(b.dispatch.answers)
	held := []*bufpool.Buf{other.CountedBuffer(1 << 20), other.CountedBuffer(128 << 10)}
	b.dispatch.readers.forget(connectionOf(other)) // it has no socket
	all.maxWait = 3_600_000
	request, c := fetchOf(t, b, all), dialRaw(t, serve(t, b, nil))
	records := func() int {
		return len(c.receive(request, 1).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
	}
	c.send(request, 1)
	if bytes := records(); bytes != 0 {
		t.Fatalf("%d bytes were copied without memory", bytes)
	}
	c.send(request, 1)
	testutil.Await(t, "the fetch waits", func() bool { return b.memory.Responses.Usage().Waiting == 1 })
	for _, buf := range held {
		buf.Release()
	}
	if records() == 0 {
		t.Error("no records after the wait")
	}
	awaitEmptyShares(t, b.memory.Responses)
}

func TestShareFetchThatCannotParkIsAnswered(t *testing.T) {
	f := newShareFixture(t, 1)
	share := budget.NewShare("requests", 8<<10) // parks one
	f.data.purgatory.Memory.Requests = share
	parked := f.consumer("a").fetch(1).waits()
	f.awaitParked(1)
	other := f.consumer("b")
	waitFor(t, send(t, f.Broker, other.conn, other.fetchRequest(1)))
	f.append(0, testBatch("x"), logstore.OriginClient)
	parked.is("p0 0-0#1 [0-0]")
	awaitEmptyShares(t, share)
}

// otherRequest is the first request of another connection. Tests take memory in its name.
func otherRequest(answers *codec.AnswerBudget) *codec.Request {
	session := &testConnection().Session
	r := codec.NewRequest(nil, codec.Header{}, nil, bufpool.Get(0), session, releasingSink{}, time.Now(), nil)
	r.Answers = answers
	return r
}
