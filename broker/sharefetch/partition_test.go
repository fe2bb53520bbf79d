package sharefetch

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/served"
	"kaas/codec/batch"
	"kaas/coord/share"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

// Package broker tests both requests against a whole broker. These tests need a share partition's insides.

// heldStore keeps writes back while holding is set. Only the test's goroutine may cause writes.
type heldStore struct {
	share.MemoryStore
	holding bool
	held    []func()
}

func (s *heldStore) Write(key share.Key, change share.State, done func(*kerr.Error)) {
	if s.holding {
		s.held = append(s.held, func() { s.MemoryStore.Write(key, change, done) })
		return
	}
	s.MemoryStore.Write(key, change, done)
}

// openSharePartition loads the group "g" at offset 0 of a log with one record.
func openSharePartition(t *testing.T) (*sharePartition, *heldStore) {
	logger := slog.New(slog.DiscardHandler)
	logs, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{t.TempDir()}, Logger: logger, BrokerID: 1})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, logs.Close(context.Background())) })
	p := &served.Partition{TopicName: "t", TopicID: meta.UUID{1}}
	p.Log, err = logs.Ensure(p.TopicName, p.TopicID, 0, logstore.DefaultConfig())
	testutil.Must(t, err)
	var builder batch.Builder
	builder.Append(time.Now().UnixMilli(), nil, []byte("v"))
	records, err := builder.Build(nil)
	testutil.Must(t, err)
	_, err = p.Log.AppendRecords(records, logstore.AppendOptions{LeaderEpoch: p.Log.LeaderEpoch()})
	testutil.Must(t, err)

	images := &meta.Images{}
	images.Store(meta.NewImage("cluster", 1, 1, nil, nil))
	s := New(Options{
		Images: images, Config: config.DefaultBroker(), Logs: logs, Logger: logger, Faults: &obs.Limited{},
		GroupMemory: budget.NewShare("groups", 1<<20),
	})
	t.Cleanup(s.Stop)
	store := &heldStore{}
	s.UseStateStore(store)
	store.Initialize(keyOf("g", p), 1, 0, func(err *kerr.Error) {
		if err != nil {
			t.Fatal(err)
		}
	})
	sp, code := s.open("g", p)
	if code != nil || len(p.Watchers()) != 1 || s.GroupMemory.UsedBytes() == 0 {
		t.Fatalf("it is not loaded: %v", code)
	}
	return sp, store
}

func awaitGone(t *testing.T, sp *sharePartition) {
	t.Helper()
	s := sp.server
	testutil.Await(t, "the share partition has left the memory", func() bool {
		return len(s.table.all()) == 0 && len(sp.partition.Watchers()) == 0 && s.GroupMemory.UsedBytes() == 0
	})
}

func TestIdleSharePartitionLeavesTheMemory(t *testing.T) {
	t.Parallel()
	sp, _ := openSharePartition(t)
	sp.mu.Lock()
	sp.server.idleTime = 5 * time.Millisecond
	sp.timer.Reset(0)
	sp.mu.Unlock()
	awaitGone(t, sp)
}

func TestRetiringSharePartitionWaitsForItsWrite(t *testing.T) {
	t.Parallel()
	sp, store := openSharePartition(t)
	settings := sp.server.groupConfig("g")
	sp.mu.Lock()
	sp.use(&settings)
	fetch := share.Fetch{Member: "a", MaxRecords: 1, BatchSize: 1, Batches: []share.LogBatch{{}}}
	sp.apply(func(m *share.Partition) { m.Acquire(nil, &fetch, sp.server.nowMs()) })
	sp.mu.Unlock()

	store.holding = true
	result := errNoLocks
	accept := []share.Ack{{Types: []int8{share.Accept}}}
	sp.acknowledge("a", &settings, accept, func(err *share.PartitionError) { result = err })
	sp.retire()
	if len(store.held) != 1 || len(sp.server.table.all()) != 1 {
		t.Fatalf("it has left with %d writes in flight, which a load would miss", len(store.held))
	}
	store.held[0]()
	if result != nil {
		t.Errorf("the acknowledgement: %+v", result)
	}
	awaitGone(t, sp)
}
