package coordinators

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/cluster/assignment"
	"kaas/coord"
	"kaas/coord/shardlog"
	"kaas/coord/share"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
	"kaas/netio/peer"
)

type shareAnswer struct {
	share.State
	err *kerr.Error
}

func awaitShare(call func(done func(share.State, *kerr.Error))) shareAnswer {
	answers := make(chan shareAnswer, 1)
	call(func(state share.State, err *kerr.Error) { answers <- shareAnswer{state, err} })
	return <-answers
}

// shareCluster has a share partition that broker a leads. Its state is on c, and its group on b.
type shareCluster struct {
	*testCluster
	jobs, states *logstore.Partition
	key          share.Key
}

func newShareCluster(t *testing.T) *shareCluster {
	k := &shareCluster{testCluster: newTestCluster(t)}
	for _, b := range k.brokers() {
		b.submitWork = func(work func()) bool { go work(); return true }
	}
	k.jobs, k.states = k.addTopic("jobs", k.a), k.addTopic(meta.ShareGroupStateTopic, k.c)
	k.key = share.Key{Group: "workers", TopicID: k.jobs.TopicID}
	k.want(k.initialize(1, 0), nil)
	return k
}

// settled repeats a call whose retries have run out, as on a busy machine.
func (k *shareCluster) settled(call func(done func(share.State, *kerr.Error))) (a shareAnswer) {
	testutil.Await(k.t, "an answer", func() bool { a = awaitShare(call); return a.err != kerr.CoordinatorNotAvailable })
	return a
}

func (k *shareCluster) initialize(epoch int32, start int64) shareAnswer {
	return k.settled(func(done func(share.State, *kerr.Error)) {
		k.b.ShareState().Initialize(k.key, epoch, start, func(err *kerr.Error) { done(share.State{}, err) })
	})
}

func (k *shareCluster) read(b *testBroker, leaderEpoch int32) shareAnswer {
	return k.settled(func(done func(share.State, *kerr.Error)) { b.ShareState().Read(k.key, leaderEpoch, done) })
}

func (k *shareCluster) accept(b *testBroker, change share.State, offset int64) shareAnswer {
	change.Batches = []share.StateBatch{{First: offset, Last: offset, State: share.Acknowledged, DeliveryCount: 1}}
	return k.settled(func(done func(share.State, *kerr.Error)) {
		b.ShareState().Write(k.key, change, func(err *kerr.Error) { done(share.State{}, err) })
	})
}

func (k *shareCluster) want(a shareAnswer, err *kerr.Error) share.State {
	k.t.Helper()
	if a.err != err {
		k.t.Errorf("got the error %v, want %v", a.err, err)
	}
	return a.State
}

func (k *shareCluster) wantAccepted(s share.State, last int64) {
	k.t.Helper()
	if len(s.Batches) != 1 || s.Batches[0].First != 0 || s.Batches[0].Last != last {
		k.t.Errorf("got %+v, want the offsets 0 to %d", s, last)
	}
}

func TestShareStateFollowsItsCoordinator(t *testing.T) {
	k := newShareCluster(t)
	state := k.want(k.read(k.a, 0), nil)
	var next atomic.Int64
	var stop atomic.Bool
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for !stop.Load() {
				k.want(k.accept(k.a, state, next.Add(1)-1), nil)
			}
		})
	}
	for _, move := range [][2]*testBroker{{k.c, k.a}, {k.a, k.b}, {k.b, k.c}} {
		k.move(k.states, move[0], move[1])
		before := next.Load()
		testutil.Await(t, "writes go on", func() bool { return next.Load() > before+20 })
	}
	stop.Store(true)
	writers.Wait()
	k.move(k.states, k.c, k.b)
	k.wantAccepted(k.want(k.read(k.a, 0), nil), next.Load()-1)
}

func TestDeposedShareLeaderIsFenced(t *testing.T) {
	k := newShareCluster(t)
	state := k.want(k.read(k.a, 0), nil)
	k.want(k.accept(k.a, state, 0), nil)
	k.a.stale.Store(k.log.Current())
	k.takeOver(k.jobs, k.b)
	k.wantAccepted(k.want(k.read(k.b, 1), nil), 0)
	k.want(k.accept(k.a, state, 1), kerr.FencedLeaderEpoch)
	k.want(k.read(k.a, 0), kerr.FencedLeaderEpoch)
	k.wantAccepted(k.want(k.read(k.b, 1), nil), 0)
}

func TestShareLeaderOverrulesAnEpochOfAnotherHistory(t *testing.T) {
	k := newShareCluster(t)
	k.want(k.read(k.a, 9), nil)
	k.want(k.accept(k.a, k.want(k.read(k.a, 0), nil), 0), nil)
}

func TestDeposedShareCoordinatorDoesNotAnswer(t *testing.T) {
	k := newShareCluster(t)
	k.a.stale.Store(k.log.Current())
	k.c.stale.Store(k.log.Current())
	k.c.sealed.Store(true)
	k.takeOver(k.states, k.b)
	k.want(k.initialize(2, 7), nil)
	k.want(awaitShare(func(done func(share.State, *kerr.Error)) {
		k.a.shares.Send(&share.StateRequest{Op: share.OpRead, Key: k.key}, done)
	}), kerr.CoordinatorNotAvailable)
	k.a.stale.Store(nil)
	if s := k.want(k.read(k.a, 0), nil); s.StartOffset != 7 {
		t.Errorf("got %+v", s)
	}
}

func TestShareLeaderLearnsOfAlteredOffsets(t *testing.T) {
	k := newShareCluster(t)
	state := k.want(k.read(k.a, 0), nil)
	var told atomic.Bool
	k.a.ShareState().Watch(func(key share.Key) { told.Store(key == k.key) })
	if k.want(k.initialize(2, share.NoOffset), nil); told.Load() {
		t.Error("the leader was disturbed although the state has stayed")
	}
	if k.want(k.initialize(2, 5), nil); !told.Load() {
		t.Error("the leader was not told before the answer")
	}
	k.want(k.accept(k.a, state, 0), kerr.FencedStateEpoch)
	k.key.Partition = 1
	k.want(k.initialize(2, 5), kerr.UnknownTopicOrPartition)
}

// A broker of the last release holds the shard and does not know the method.
func TestShareStateWaitsForAnOlderBroker(t *testing.T) {
	k := newShareCluster(t)
	var refusals atomic.Int64
	k.c.peers.Handle(peer.ShareState, func(request []byte, respond func([]byte, error)) {
		if refusals.Add(1) < 3 {
			respond(nil, errors.New("method 6 is not served"))
			return
		}
		k.c.mode.(*cluster).serveShareState(append(request, "a field of a later release"...), respond)
	})
	k.want(awaitShare(func(done func(share.State, *kerr.Error)) { k.a.ShareState().Read(k.key, 0, done) }), nil)
}

func TestShareStateGoesWithADeletedTopicOnly(t *testing.T) {
	for _, loaded := range []bool{true, false} {
		t.Run(fmt.Sprint("loaded ", loaded), func(t *testing.T) {
			k := newShareCluster(t)
			startOffset := func() int64 {
				return k.settled(func(done func(share.State, *kerr.Error)) { k.b.ShareState().Summary(k.key, done) }).StartOffset
			}
			k.setPhase(k.jobs, assignment.Trashed)
			if k.move(k.states, k.c, k.b); startOffset() != 0 {
				t.Fatal("a topic in the trash has lost its state")
			}
			if !loaded {
				k.b.release(k.states)
			}
			if k.setPhase(k.jobs, assignment.Deleted); !loaded {
				k.takeOver(k.states, k.c)
			}
			testutil.Await(t, "the state is gone", func() bool { return startOffset() == share.NoOffset })
		})
	}
}

// shareShard opens a partition of __share_group_state with small segments, and configures its machine.
func shareShard(t *testing.T, files vfs.FS) (*logstore.Store, *logstore.Partition, share.MachineConfig) {
	store, err := logstore.Open(context.Background(), logstore.Options{Dirs: []string{"/data"}, FS: files, Logger: slog.New(slog.DiscardHandler)})
	testutil.Must(t, err)
	config := logstore.DefaultConfig()
	config.SegmentBytes, config.FileDeleteDelayMs = 1024, 0
	log, err := store.Ensure(meta.ShareGroupStateTopic, [16]byte{1}, 0, config)
	testutil.Must(t, err)
	return store, log, share.MachineConfig{UpdatesPerSnapshot: 500, PruneIntervalMs: 1, Log: prunedLog{new(shareState), log},
		Deleted: func([16]byte) bool { return false }, Damage: new(atomic.Int64), Logger: slog.New(slog.DiscardHandler)}
}

// The power fails at operations of the disk, with a random part of what was not synced, while the log is pruned.
func TestShareStateSurvivesACrashAnywhere(t *testing.T) {
	t.Parallel()
	seed := testutil.Seed(t)
	random, files := rand.New(rand.NewPCG(seed, 5)), vfs.NewRecording()
	testutil.Must(t, errors.Join(files.MkdirAll("/data"), files.SyncDir("/")))
	oneCrash := make(chan struct{}, 1)
	var accepted atomic.Int64
	busy, idle := share.Key{Group: "busy"}, share.Key{Group: "idle"}
	store, log, config := shareShard(t, &vfs.Faulty{FS: files, Before: func(op vfs.Op) error {
		oneCrash <- struct{}{}
		defer func() { <-oneCrash }()
		before := accepted.Load()
		if before == 0 || random.IntN(3) != 0 {
			return nil
		}
		clone, err := files.Clone(random.IntN)
		testutil.Must(t, err)
		store, log, config := shareShard(t, clone)
		steps, err := coord.NewSteps(share.NewMachine(config), shardlog.New(log), 1, 1)
		testutil.Must(t, err)
		whole := 0
		for key, s := range steps.Machine.All {
			if key == idle && s.StartOffset == 7 || key == busy && len(s.Batches) == 1 && s.Batches[0].First == 0 && s.Batches[0].Last >= before-1 {
				whole++
			}
		}
		if whole != 2 || config.Damage.Load() > 0 {
			t.Errorf("a crash before %+v has lost state, with %d records accepted", op, before)
		}
		testutil.Must(t, errors.Join(store.Close(context.Background()), clone.Close()))
		return nil
	}})
	steps, err := coord.NewSteps(share.NewMachine(config), shardlog.New(log), 1, 1)
	testutil.Must(t, err)
	var nowMs int64
	handle := func(op share.Op, key share.Key, state share.State) {
		answered := false
		nowMs += 100
		testutil.Must(t, steps.Turn(nowMs, nowMs, func(m *share.Machine, turn *coord.Turn) {
			m.Handle(turn, &share.StateRequest{Op: op, Key: key, State: state}, func(_ share.State, err *kerr.Error) { answered = err == nil })
		}))
		testutil.Await(t, "the commit", func() bool { return steps.Turn(nowMs, nowMs) == nil && answered })
	}
	handle(share.OpInitialize, idle, share.State{StartOffset: 7})
	handle(share.OpInitialize, busy, share.State{})
	for offset := int64(0); offset < 30 || log.LogStartOffset() < 20 && offset < 300; offset++ {
		handle(share.OpWrite, busy, share.State{Batches: []share.StateBatch{{First: offset, Last: offset, State: share.Acknowledged}}})
		accepted.Store(offset + 1)
	}
	if accepted.Store(0); log.LogStartOffset() < 20 {
		t.Errorf("the log starts at %d", log.LogStartOffset())
	}
	testutil.Must(t, store.Close(context.Background()))
}
