package txn

import (
	"fmt"
	"log/slog"
	"runtime"
	"testing"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"

	"github.com/twmb/franz-go/pkg/kerr"
)

// budgetShard is one shard with a share of its own. Job i has the producer id i.
type budgetShard struct {
	*coord.Steps[*Machine]
	t             *testing.T
	share         *budget.Share
	markers       []Markers
	nowMs, stepMs int64
}

func loadBudgetShard(t *testing.T, log coord.Log, limitBytes, stepMs int64) *budgetShard {
	s := &budgetShard{t: t, share: budget.NewShare("transactions", limitBytes), stepMs: stepMs}
	config := DefaultConfig()
	config.Memory = coord.NewLedger(s.share, slog.New(slog.DiscardHandler), MemoryAdvice())
	config.WriteMarkers = func(m Markers) { s.markers = append(s.markers, m) }
	var err error
	s.Steps, err = coord.NewSteps(NewMachine(&config, 0), log, 0, 1e12+stepMs)
	testutil.Must(t, err)
	return s
}

func (s *budgetShard) after(ms int64, events ...func(*Machine, *coord.Turn)) {
	s.nowMs += ms
	testutil.Must(s.t, s.Turn(s.nowMs, 1e12+s.nowMs+s.stepMs, events...))
}

func jobID(i int64) string { return fmt.Sprintf("job-%032d", i) }

func (s *budgetShard) start(i int64) (err error) {
	req := InitRequest{TransactionalID: jobID(i), TimeoutMs: 60_000, ProducerID: -1, FreshProducerID: i}
	s.after(0, func(m *Machine, t *coord.Turn) {
		m.InitProducerID(t, req, func(r InitResult) { err = kerr.ErrorForCode(r.Code) })
	})
	return err
}

func (s *budgetShard) add(i int64, partitions int32) (err error) {
	req := AddRequest{TransactionalID: jobID(i), ProducerID: i}
	for p := range partitions {
		req.Partitions = append(req.Partitions, TopicPartition{"orders", p})
	}
	s.after(0, func(m *Machine, t *coord.Turn) {
		m.AddPartitions(t, req, func(code int16) { err = kerr.ErrorForCode(code) })
	})
	return err
}

func (s *budgetShard) commit(i int64) {
	s.after(0, func(m *Machine, t *coord.Turn) {
		req := EndRequest{TransactionalID: jobID(i), ProducerID: i, Commit: true}
		m.EndTransaction(t, req, func(r EndResult) { testutil.Must(s.t, kerr.ErrorForCode(r.Code)) })
	})
}

func (s *budgetShard) writeMarkers() {
	s.after(0, func(m *Machine, t *coord.Turn) {
		for _, markers := range s.markers {
			m.MarkersWritten(t, markers, make([]MarkerResult, len(markers.Partitions)))
		}
	})
	s.markers = nil
}

// Not parallel: it measures the heap.
func TestEstimatesMatchTheHeap(t *testing.T) {
	for _, partitions := range []int32{0, 1, 100} {
		log := coordtest.NewLog()
		s := loadBudgetShard(t, log, 1<<30, 0)
		var n int64
		for ; s.share.UsedBytes() < 1<<20; n++ {
			testutil.Must(t, s.start(n))
			if partitions > 0 {
				testutil.Must(t, s.add(n, partitions))
				s.commit(n)
			}
		}
		counted, heap := s.share.UsedBytes(), testutil.LiveHeapBytes()
		s.End(coord.ErrNotCoordinator)
		s.Steps, s.markers = nil, nil
		heap -= testutil.LiveHeapBytes()
		runtime.KeepAlive(log)
		t.Logf("an id with %d partitions takes %d bytes and counts as %d", partitions, heap/n, counted/n)
		if heap > counted*11/10 || counted > heap*3/2 || s.share.UsedBytes() != 0 {
			t.Errorf("the heap had %d bytes; %d were counted, and %d still are", heap, counted, s.share.UsedBytes())
		}
	}
}

func TestExistingIDsWorkWhenTheShareIsFull(t *testing.T) {
	t.Parallel()
	const limitBytes = 256 << 10
	log := coordtest.NewLog()
	s := loadBudgetShard(t, log, limitBytes, 0)
	var ids, open int64
	for ids < 10_000 && s.start(ids) == nil {
		ids++
	}
	for s.add(open, 10) == nil {
		open++
	}
	if err := s.add(open, 10); err != kerr.CoordinatorNotAvailable || open < 10 || s.share.FreeBytes() < 0 {
		t.Fatalf("%v with %d ids and %d transactions: %+v", err, ids, open, s.share.Usage())
	}
	testutil.Must(t, s.add(0, 11))
	for _, s := range []*budgetShard{loadBudgetShard(t, log.Clone(), limitBytes/4, 0), s} {
		if err := s.start(ids); err != kerr.PolicyViolation || s.Machine.Transactions() != int(ids) {
			t.Fatalf("a new id gets %v, beside %d of %d", err, s.Machine.Transactions(), ids)
		}
		testutil.Must(t, s.start(ids-1))
		for i := range open {
			s.commit(i)
		}
		s.writeMarkers()
		testutil.Must(t, s.add(open, 10))
		s.commit(open)
		s.writeMarkers()
		s.after(DefaultConfig().ExpirationMs)
		if used := s.share.UsedBytes(); used != 0 {
			t.Errorf("%d bytes are counted after all ids have expired", used)
		}
	}
}

func TestTimeoutsIgnoreClockSteps(t *testing.T) {
	t.Parallel()
	const monthMs = 30 * 24 * 3_600_000
	for _, stepMs := range []int64{monthMs, -monthMs} {
		log := coordtest.NewLog()
		live := loadBudgetShard(t, log, 1<<20, 0)
		testutil.Must(t, live.start(0))
		testutil.Must(t, live.start(1))
		testutil.Must(t, live.add(1, 1))
		live.stepMs = stepMs
		// A load cannot tell a forward step from time that has passed.
		for _, s := range []*budgetShard{loadBudgetShard(t, log.Clone(), 1<<20, min(stepMs, 0)), live} {
			for _, step := range []struct{ ms, ongoing int64 }{{55_000, 1}, {10_000, 0}, {3_600_000, 0}} {
				s.after(step.ms)
				if states := s.Machine.Count(); states["Ongoing"] != step.ongoing || states["Empty"] != 1 {
					t.Fatalf("%d ms after a step of %d ms: %v", s.nowMs, s.stepMs, states)
				}
			}
		}
	}
}

// As in Kafka, the stored times are all that a load has.
func TestLoadAfterAForwardStepOnlyAbortsEarly(t *testing.T) {
	t.Parallel()
	log := coordtest.NewLog()
	before := loadBudgetShard(t, log, 1<<20, 0)
	testutil.Must(t, before.start(0))
	testutil.Must(t, before.start(1))
	testutil.Must(t, before.add(1, 1))
	s := loadBudgetShard(t, log.Clone(), 1<<20, 24*3_600_000)
	for _, ms := range []int64{15_000, 3_600_000} {
		s.after(ms)
		if states := s.Machine.Count(); states["PrepareAbort"]+states["CompleteAbort"] != 1 || states["Empty"] != 1 {
			t.Fatalf("after %d ms: %v", s.nowMs, states)
		}
	}
}

// Transactions is the number of transactional ids in memory.
func (m *Machine) Transactions() int { return len(m.transactions) }
