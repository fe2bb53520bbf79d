package group

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/coord/share"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// budgetWorld is one shard with a share of its own.
type budgetWorld struct {
	t             *testing.T
	config        Config
	share         *budget.Share
	log           coord.Log
	steps         *coord.Steps[*Machine]
	posted        []func(*Machine, *coord.Turn)
	nowMs, stepMs int64
	manyTopics    []string
}

func newBudgetWorld(t *testing.T, limitBytes int64) *budgetWorld {
	w := &budgetWorld{t: t, config: DefaultConfig(), log: coordtest.NewLog()}
	topics := map[string]string{"t": "50", "c": "50", "wide": "1000"}
	for i := range 100 {
		w.manyTopics = append(w.manyTopics, fmt.Sprint(i, "-orders-of-region"))
		topics[fmt.Sprint(w.manyTopics[i], "#", 128+i)] = "1"
	}
	image, members := testImage(topics), 0
	w.config.Image = func() *meta.Image { return image }
	w.config.NewMemberSuffix = func() string {
		members++
		return fmt.Sprintf("%036d", members)
	}
	w.config.InitialRebalanceDelayMs, w.config.Streams.InitialRebalanceDelayMs = 0, 0
	w.config.Share.AssignmentIntervalMs = 0
	w.config.Share.State = func() share.Store { return &share.MemoryStore{} }
	w.config.Share.Post = func(_ string, event func(*Machine, *coord.Turn)) {
		w.posted = append(w.posted, event)
	}
	w.load(limitBytes)
	t.Cleanup(w.unload)
	return w
}

func (w *budgetWorld) unload() {
	if w.steps != nil {
		w.steps.End(coord.ErrNotCoordinator)
		w.wantEmpty()
	}
}

func (w *budgetWorld) load(limitBytes int64) {
	w.unload()
	w.share = budget.NewShare("groups", limitBytes)
	w.config.Memory = coord.NewLedger(w.share, slog.New(slog.DiscardHandler), MemoryAdvice())
	var err error
	w.steps, err = coord.NewSteps(NewMachine(&w.config), w.log, w.nowMs, w.wallMs())
	testutil.Must(w.t, err)
}

func (w *budgetWorld) wallMs() int64 { return 1e12 + w.nowMs + w.stepMs }

// run adds a turn for the timers and messages that the events have caused.
func (w *budgetWorld) run(events ...func(*Machine, *coord.Turn)) {
	testutil.Must(w.t, w.steps.Turn(w.nowMs, w.wallMs(), events...))
	events, w.posted = w.posted, nil
	testutil.Must(w.t, w.steps.Turn(w.nowMs, w.wallMs(), events...))
}

func (w *budgetWorld) pass(ms int64) {
	w.nowMs += ms
	w.run()
}

func (w *budgetWorld) want(got, want int16) {
	w.t.Helper()
	if got != want {
		w.t.Fatalf("got %v, want %v; %+v", kerr.ErrorForCode(got), kerr.ErrorForCode(want), w.share.Usage())
	}
}

func (w *budgetWorld) wantEmpty() {
	w.t.Helper()
	if used := w.share.UsedBytes(); used != 0 {
		w.t.Errorf("%d bytes are still counted", used)
	}
}

// commit returns the code of the last of n partitions.
func (w *budgetWorld) commit(id string, first, n, metadataBytes int) (code int16) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "wide"}
	for p := range n {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
			Partition: int32(first + p), Metadata: new(strings.Repeat("m", metadataBytes)),
		})
	}
	req := &kmsg.OffsetCommitRequest{Version: 8, Group: id, Generation: -1}
	req.Topics = append(req.Topics, topic)
	w.run(func(m *Machine, t *coord.Turn) {
		m.OffsetCommit(t, req, func(r *kmsg.OffsetCommitResponse) { code = r.Topics[0].Partitions[n-1].ErrorCode })
	})
	return code
}

func (w *budgetWorld) commitPending(id string, producerID int64) (code int16) {
	req := &kmsg.TxnOffsetCommitRequest{Group: id, Generation: -1, ProducerID: producerID}
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: "wide", Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)},
	}
	w.run(func(m *Machine, t *coord.Turn) {
		m.TxnOffsetCommit(t, req, nil, func(r *kmsg.TxnOffsetCommitResponse) { code = r.Topics[0].Partitions[0].ErrorCode })
	})
	return code
}

// join also syncs if the member leads. It returns 0 for a join that waits or gets a member id.
func (w *budgetWorld) join(id string, version int16, metadataBytes int) int16 {
	req := &kmsg.JoinGroupRequest{
		Version: version, Group: id, ProtocolType: "consumer",
		SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
	}
	metadata := append(scriptMetadata("topics(t)"), make([]byte, metadataBytes)...)
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata}}
	var joined *kmsg.JoinGroupResponse
	w.run(func(m *Machine, t *coord.Turn) {
		m.JoinGroup(t, Client{ID: "c"}, req, func(r *kmsg.JoinGroupResponse) { joined = r })
	})
	if joined == nil || joined.ErrorCode == codeMemberIDRequired {
		return 0
	}
	code := joined.ErrorCode
	if code == 0 {
		sync := &kmsg.SyncGroupRequest{Group: id, MemberID: joined.MemberID, Generation: joined.Generation}
		sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: joined.MemberID, MemberAssignment: make([]byte, metadataBytes)},
		}
		w.run(func(m *Machine, t *coord.Turn) {
			m.SyncGroup(t, sync, func(r *kmsg.SyncGroupResponse) { code = r.ErrorCode })
		})
	}
	return code
}

func (w *budgetWorld) consume(id, memberID, regex string, topics ...string) (code int16) {
	req := firstBeat(id, topics...)
	req.MemberID, req.SubscribedTopicRegex = memberID, &regex
	w.run(func(m *Machine, t *coord.Turn) {
		m.ConsumerHeartbeat(t, Client{ID: "c"}, req, all, func(r *kmsg.ConsumerGroupHeartbeatResponse) { code = r.ErrorCode })
	})
	return code
}

func (w *budgetWorld) joinShare(id, memberID string, topics ...string) (code int16) {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: id, MemberID: memberID, SubscribedTopicNames: topics}
	for range 2 { // the second one gets the initialized partitions
		w.run(func(m *Machine, t *coord.Turn) {
			m.ShareHeartbeat(t, Client{ID: "c"}, req, func(r *kmsg.ShareGroupHeartbeatResponse) { code = r.ErrorCode })
		})
	}
	return code
}

func (w *budgetWorld) streamsBeat(req *kmsg.StreamsGroupHeartbeatRequest) (code int16) {
	w.run(func(m *Machine, t *coord.Turn) {
		m.StreamsHeartbeat(t, Client{ID: "c"}, req, func(r *kmsg.StreamsGroupHeartbeatResponse, _ []kmsg.TopicInfo) {
			code = r.ErrorCode
		})
	})
	return code
}

func (w *budgetWorld) joinStreams(id, memberID string) int16 {
	return w.streamsBeat(streamsJoinRequest(id, memberID, memberID, testTopology("stateful", 0)))
}

func (w *budgetWorld) endSessions() {
	for range 3 {
		w.pass(61_000)
	}
}

func (w *budgetWorld) deleteAll() {
	w.endSessions()
	for _, id := range w.steps.Machine.sortedIDs() {
		w.run(func(m *Machine, t *coord.Turn) { m.DeleteGroup(t, id, func(code int16) { w.want(code, 0) }) })
	}
}

func jobID(i int) string { return fmt.Sprintf("job-%032d", i) }

// budgetLoads each add their i-th item.
var budgetLoads = map[string]func(w *budgetWorld, i int) int16{
	"groups of 1 offset":     func(w *budgetWorld, i int) int16 { return w.commit(jobID(i), 0, 1, 0) },
	"groups of 100 offsets":  func(w *budgetWorld, i int) int16 { return w.commit(jobID(i), 0, 100, 0) },
	"offsets of 4 KB":        func(w *budgetWorld, i int) int16 { return w.commit("g", i, 1, 4000) },
	"10 more offsets":        func(w *budgetWorld, i int) int16 { return w.commit("g", 10*i, 10, 0) },
	"pending offsets":        func(w *budgetWorld, i int) int16 { return w.commitPending("g", int64(i)) },
	"member ids":             func(w *budgetWorld, _ int) int16 { return w.join("g", 5, 0) },
	"classic groups":         func(w *budgetWorld, i int) int16 { return w.join(jobID(i), 3, 50) },
	"classic members":        func(w *budgetWorld, _ int) int16 { return w.join("g", 3, 50) },
	"members of 20 KB":       func(w *budgetWorld, _ int) int16 { return w.join("g", 3, 20_000) },
	"consumer groups":        func(w *budgetWorld, i int) int16 { return w.consume(jobID(i), "m", "", "t") },
	"wide consumer groups":   func(w *budgetWorld, i int) int16 { return w.consume(jobID(i), "m", "", "wide") },
	"regular expressions":    func(w *budgetWorld, i int) int16 { return w.consume(jobID(i), "m", ".*orders.*") },
	"consumers of 100 names": func(w *budgetWorld, i int) int16 { return w.consume("g", jobID(i), "", w.manyTopics...) },
	"share groups":           func(w *budgetWorld, i int) int16 { return w.joinShare(jobID(i), "m", "t") },
	"wide share groups":      func(w *budgetWorld, i int) int16 { return w.joinShare(jobID(i), "m", w.manyTopics...) },
	"streams groups":         func(w *budgetWorld, i int) int16 { return w.joinStreams(jobID(i), "m") },
	"streams members":        func(w *budgetWorld, i int) int16 { return w.joinStreams("g", jobID(i)) },
}

// Not parallel: it measures the heap.
func TestEstimatesMatchTheHeap(t *testing.T) {
	testutil.SkipIfShort(t)
	const slackBytes = 150 << 10 // for the shard's buffers
	for name, add := range testutil.Sorted(budgetLoads) {
		t.Run(name, func(t *testing.T) {
			w := newBudgetWorld(t, 1<<30)
			w.log = &forgetfulLog{Log: coordtest.NewLog()}
			w.load(1 << 30)
			before, n := testutil.LiveHeapBytes(), int64(0)
			for ; w.share.UsedBytes() < 1<<20; n++ {
				w.want(add(w, int(n)), 0)
			}
			for _, state := range []string{"in use", "idle"} {
				heap, counted := testutil.LiveHeapBytes()-before, w.share.UsedBytes()
				t.Logf("%s: each takes %d bytes and counts as %d", state, heap/n, counted/n)
				if heap > counted*11/10+slackBytes || counted > heap*3/2+slackBytes {
					t.Errorf("%s: %d bytes are counted, and the heap has %d", state, counted, heap)
				}
				w.endSessions()
			}
		})
	}
}

func TestExistingGroupsWorkWhenTheShareIsFull(t *testing.T) {
	t.Parallel()
	for name, add := range testutil.Sorted(budgetLoads) {
		t.Run(name, func(t *testing.T) {
			const limitBytes = 512 << 10
			w := newBudgetWorld(t, limitBytes)
			work := func(round int) {
				w.want(w.commit("manual", 0, 1+round, 10*round), 0)
				w.want(w.commitPending("manual", 1<<40), 0)
				w.run(func(m *Machine, turn *coord.Turn) {
					m.EndTransaction(turn, 1<<40, 0, 0, true, false, func(err error) { testutil.Must(t, err) })
				})
				w.want(w.join("classic", 3, 50), 0)
				w.want(w.consume("consumer", jobID(round), "", "t"), 0)
				w.want(w.joinShare("share", jobID(round), "t"), 0)
				w.want(w.joinStreams("streams", jobID(round)), 0)
			}
			work(0)
			for i := 0; w.share.Usage().Refusals < 20; i++ {
				add(w, i)
				if w.share.UsedBytes() > limitBytes || i > 10_000 {
					t.Fatalf("after %d: %+v", i, w.share.Usage())
				}
			}
			w.want(w.commit("new", 0, 30, 4000), codeGroupMaxSizeReached)
			work(1)

			offsets := w.steps.Machine.Count().Offsets
			w.load(limitBytes / 4)
			if got := w.steps.Machine.Count().Offsets; got != offsets {
				t.Errorf("a smaller share loads %d of %d offsets", got, offsets)
			}
			work(2)
			w.deleteAll()
			w.wantEmpty()
			w.want(w.commit("new", 0, 1, 0), 0)
		})
	}
}

func TestFullShareTakesRestoredOffsetsAndRefusesTheMirror(t *testing.T) {
	t.Parallel()
	w := newBudgetWorld(t, 1000)
	mirrored := &kmsg.OffsetCommitRequest{Group: "mirrored", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "wide", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
	}}
	var code int16
	w.run(func(m *Machine, turn *coord.Turn) {
		saved := []meta.CommittedOffset{{Group: "restored", Offset: 7}}
		m.RestoreOffsets(turn, "wide", meta.UUID{1}, saved, func(err error) { testutil.Must(t, err) })
		m.CommitForMirror(turn, mirrored, func(r *kmsg.OffsetCommitResponse) { code = r.Topics[0].Partitions[0].ErrorCode })
	})
	w.want(code, codeGroupMaxSizeReached)
	if o, _ := w.steps.Machine.offsetOf("restored", "wide", 0); o.offset != 7 {
		t.Errorf("restored %+v", o)
	}
	w.want(w.commit("restored", 0, 1, usualTextBytes), 0)
	w.want(w.commit("restored", 0, 1, 4000), codeInvalidCommitSize)
}

func TestLoadDoesNotKeepDeletedGroups(t *testing.T) {
	t.Parallel()
	w := newBudgetWorld(t, 1<<20)
	for _, name := range []string{"groups of 1 offset", "classic groups", "consumer groups", "share groups", "streams groups"} {
		w.want(budgetLoads[name](w, int(w.nowMs)), 0)
		w.deleteAll()
	}
	m := NewMachine(&w.config)
	testutil.Must(t, w.log.(*coordtest.Log).Records(0, func(offset int64, key, value []byte) {
		testutil.Must(t, m.Replay(&coord.Record{Key: key, Value: value, Offset: offset}))
		if m.Groups() > 1 {
			t.Fatalf("%d groups are in memory at offset %d", m.Groups(), offset)
		}
	}))
	w.wantEmpty()
}

func TestClockStepsEndNoSessionAndNoOffset(t *testing.T) {
	t.Parallel()
	const monthMs = 30 * 24 * 3_600_000
	for _, stepMs := range []int64{monthMs, -monthMs} {
		w := newBudgetWorld(t, 1<<20)
		w.want(w.commit("manual", 0, 1, 0), 0)
		w.want(w.join("classic", 3, 0), 0)
		w.want(w.join("classic", 3, 0), 0) // starts a rebalance
		w.want(w.consume("consumer", "m", "", "t"), 0)
		w.want(w.joinShare("share", "m", "t"), 0)
		w.want(w.joinStreams("streams", "m"), 0)
		want := func(members, offsets int64) {
			t.Helper()
			if m := w.steps.Machine; m.usage.members != members || m.Count().Offsets != offsets {
				t.Fatalf("after a step of %d ms: %+v", stepMs, m.Count())
			}
		}
		w.stepMs = stepMs
		w.pass(9_000)
		want(5, 1)
		w.endSessions()
		w.pass(w.config.RetentionCheckIntervalMs)
		want(0, 1)
		w.pass(w.config.OffsetsRetentionMs + max(-stepMs, 0))
		want(0, 0)
	}
}

// As in Kafka, the stored times are all that a load has.
func TestLoadAfterAForwardStepOnlyShortensRetention(t *testing.T) {
	t.Parallel()
	w := newBudgetWorld(t, 1<<20)
	w.want(w.commit("manual", 0, 1, 0), 0)
	w.want(w.consume("consumer", "m", "", "t"), 0)
	w.stepMs = 24 * 3_600_000
	w.load(1 << 20)
	for _, step := range []struct{ ms, members, offsets int64 }{
		{9_000, 1, 1},
		{w.config.OffsetsRetentionMs - w.stepMs - 10_000, 0, 1},
		{w.config.RetentionCheckIntervalMs, 0, 0},
	} {
		w.pass(step.ms)
		if m := w.steps.Machine; m.usage.members != step.members || m.Count().Offsets != step.offsets {
			t.Fatalf("after %d ms: %+v", w.nowMs, m.Count())
		}
	}
}

// fullStore is a share coordinator without memory for new share partitions.
type fullStore struct{ share.MemoryStore }

func (*fullStore) Initialize(_ share.Key, _ int32, _ int64, done func(*kerr.Error)) {
	done(kerr.GroupMaxSizeReached)
}

func TestShareCoordinatorWithoutMemoryIsExplained(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	w := newBudgetWorld(t, 1<<20)
	w.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	w.config.Share.State = func() share.Store { return &fullStore{} }
	w.load(1 << 20)
	w.want(w.joinShare("workers", "m", "t"), 0)
	if !strings.Contains(log.String(), MemoryAdvice()) {
		t.Errorf("the log does not name the memory:\n%s", &log)
	}

	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "idle"}
	request.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
	}
	var response *kmsg.AlterShareGroupOffsetsResponse
	w.run(func(m *Machine, turn *coord.Turn) {
		m.AlterShareOffsets(turn, request, func(r *kmsg.AlterShareGroupOffsetsResponse) { response = r })
	})
	partition := response.Topics[0].Partitions[0]
	w.want(partition.ErrorCode, codeGroupMaxSizeReached)
	if *partition.ErrorMessage != MemoryAdvice() {
		t.Errorf("the client is told: %s", *partition.ErrorMessage)
	}
}

// Groups is the number of groups in memory.
func (m *Machine) Groups() int { return len(m.groups) }
