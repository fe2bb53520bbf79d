package logstore

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// seventyProducers is a budget for 70 producers that are not packed, of which 60 may have an open transaction.
func seventyProducers(o *Options) {
	o.Memory = &budget.Budget{Producers: budget.NewShare("", 80*384)}
}

func isDuplicate(t *testing.T, p *Partition, id int64, sequence int32) bool {
	t.Helper()
	return put(t, p, produced(id, 0, sequence, false, "v")).Duplicate
}

// floodUntilRefused appends for new producers from an id on, and returns the first that is refused.
func floodUntilRefused(t *testing.T, h *harness, p *Partition, id int64) int64 {
	t.Helper()
	for last := id + 10_000; id < last; id++ {
		_, err := p.AppendRecords(produced(id, 0, 0, false, "job"), AppendOptions{})
		if errors.Is(err, ErrNoProducerMemory) {
			return id
		}
		testutil.Must(t, err)
		p.Env.Memory.TrimProducers()
	}
	t.Fatalf("no producer was refused: %+v", h.o.Memory.Producers.Usage())
	return 0
}

func TestProducerThatMayRetrySurvivesAFloodAndARestart(t *testing.T) {
	t.Parallel()
	for _, stop := range []func(*harness){(*harness).stop, (*harness).kill} {
		var j jumping
		j.clockMs.Store(time.Now().UnixMilli())
		h := start(t, seventyProducers, j.options)
		p := h.partition("t")
		put(t, p, produced(1, 0, 0, false, "pay"))
		refused := floodUntilRefused(t, h, p, 100)
		await(t, p, p.LogEndOffset())
		stop(h)
		j.clockMs.Add((48 * time.Hour).Milliseconds())
		h.open()
		p = h.partition("t")
		j.pass(t, h, 14*time.Minute)
		h.s.ExpireProducers()
		floodUntilRefused(t, h, p, refused)
		if !isDuplicate(t, p, 1, 0) || !isDuplicate(t, p, 100, 0) || isDuplicate(t, p, 1, 1) {
			t.Error("a retry was stored again")
		}
	}
}

func TestProducersThatCannotRetryAreForgotten(t *testing.T) {
	t.Parallel()
	var j jumping
	h := start(t, inMemory(t), seventyProducers, j.options)
	quiet, busy := h.partition("quiet"), h.partition("busy")
	put(t, quiet, produced(1, 0, 0, true, "open"))
	put(t, quiet, produced(2, 0, 0, false, "idle"))
	put(t, quiet, produced(3, 5, 0, false, "a later epoch"))
	next := int64(100)
	for n := range int32(10) {
		put(t, quiet, produced(4, 0, n, false, "steady"))
		put(t, busy, produced(4, 0, n, false, "steady"))
		next = floodUntilRefused(t, h, busy, next)
		next = floodUntilRefused(t, h, h.partition(fmt.Sprint("jobs", n%3)), next)
		j.pass(t, h, 14*time.Minute)
		busy.Env.Memory.TrimProducers()
		if !isDuplicate(t, quiet, 4, n) || !isDuplicate(t, busy, 4, n) {
			t.Fatalf("the steady producer was forgotten in round %d", n)
		}
		j.pass(t, h, 2*time.Minute)
		busy.Env.Memory.TrimProducers()
	}
	evicted := h.o.Memory.Producers.Usage().Evictions
	if len(quiet.Producers().List()) != 2 || quiet.LastStableOffset() != 0 || evicted < 2000 {
		t.Errorf("%d were evicted, leaving %+v", evicted, quiet.Producers().List())
	}
	if isDuplicate(t, quiet, 2, 7) || !isDuplicate(t, quiet, 2, 7) {
		t.Error("a forgotten producer must go on at any sequence")
	}
	_, err := quiet.AppendRecords(produced(3, 4, 0, true, "fenced"), AppendOptions{Verify: true})
	if !errors.Is(err, ErrUnverified) {
		t.Errorf("a forgotten producer's transaction does not go to the coordinator: %v", err)
	}
}

func TestOpenTransactionsFillTheShare(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), seventyProducers)
	p := h.partition("t")
	for id := range int64(60) {
		put(t, p, produced(id, 0, 0, true, "v"))
	}
	_, err := p.AppendRecords(produced(60, 0, 0, true, "v"), AppendOptions{})
	if !errors.Is(err, ErrNoProducerMemory) || h.o.Memory.Producers.Usage().Refusals != 1 {
		t.Fatalf("one more transaction: %v", err)
	}
	put(t, p, produced(0, 0, 1, true, "goes on"))
	if isDuplicate(t, p, 100, 0) || !isDuplicate(t, p, 100, 0) {
		t.Error("an idempotent producer has no room")
	}
	marker := batch.EndTxnMarker(nil, 0, 0, true, 0, 0)
	if _, err := p.AppendRecords(marker, AppendOptions{Origin: OriginCoordinator}); err != nil {
		t.Fatal(err)
	}
	put(t, p, produced(60, 0, 0, true, "v"))
}

func TestStartWithMoreProducersThanFit(t *testing.T) {
	t.Parallel()
	for _, stop := range []func(*harness){(*harness).stop, (*harness).kill} {
		for _, topics := range [][2]string{{"a", "b"}, {"b", "a"}} {
			var j jumping
			h := start(t, j.options, func(o *Options) { o.NumRecoveryThreadsPerDataDir = 1 })
			j.clockMs.Store(time.Now().UnixMilli() - 500) // the times of files take part
			for _, topic := range topics {
				p := h.partition(topic)
				for id := range int64(200) {
					j.upMs.Add(1)
					b := batch.Builder{HasProducer: true, ProducerID: id, Transactional: id < 50}
					b.Append(j.clockMs.Add(1), nil, nil)
					if _, err := p.AppendRecords(build(&b), AppendOptions{}); err != nil {
						t.Fatal(err)
					}
				}
				await(t, p, 200)
			}
			stop(h)
			seventyProducers(&h.o)
			j.upMs.Store(0)
			h.open()
			older, newer := h.partition(topics[0]), h.partition(topics[1])
			for _, p := range []*Partition{older, newer} {
				if open := len(p.Producers().OpenTransactions()); open != 50 || p.LogEndOffset() != 200 {
					t.Errorf("%d open transactions, %d records", open, p.LogEndOffset())
				}
			}
			known := len(older.Producers().List()) + len(newer.Producers().List())
			if known != 400 || !isDuplicate(t, newer, 199, 0) || !isDuplicate(t, newer, 196, 0) {
				t.Errorf("%v: %d producers, %d of them newer", topics, known, len(newer.Producers().List()))
			}
		}
	}
}

func TestProducersAreCountedOnce(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), seventyProducers, func(o *Options) {
		o.Dirs, o.ReopenIntervalMs = []string{"/a", "/b"}, 1
	})
	counted := func(when string, want int64) {
		t.Helper()
		if u := h.o.Memory.Producers.Usage(); u.UsedBytes != want*384 || u.Evictions != 0 {
			t.Errorf("after %s: %+v, want %d producers", when, u, want)
		}
	}
	p := h.partition("t")
	for id := range int64(50) {
		put(t, p, produced(id, 0, 0, id == 0, "v"))
	}
	p.Fail(errors.New("a fault"))
	testutil.Await(t, "the recovery", func() bool { return p.Err() == nil })
	counted("a recovery", 50)
	if err := h.s.MoveTo("t", 0, "/b"); err != nil {
		t.Fatal(err)
	}
	testutil.Await(t, "the move", func() bool { return p.Dir().Path == "/b" })
	counted("a move", 50)
	h.stop()
	counted("a stop", 0)
	h.open()
	counted("a start", 50)
	if err := h.s.Delete("t", 0); err != nil {
		t.Fatal(err)
	}
	counted("a deletion", 0)
}

func TestProducerExpiryIgnoresClockSteps(t *testing.T) {
	t.Parallel()
	for _, stepMs := range []int64{-tenYearsMs, tenYearsMs} {
		var j jumping
		h := start(t, inMemory(t), j.options)
		known := func() int {
			h.s.ExpireProducers()
			return len(h.partition("t").Producers().List())
		}
		put(t, h.partition("t"), produced(1, 0, 0, false, "v"))
		j.clockMs.Add(stepMs)
		afterStep := known()
		h.restart()
		afterRestart := known()
		j.clockMs.Add(stepMs)
		j.upMs.Add(86_400_000)
		if afterDay := known(); afterStep != 1 || afterRestart != 1 || afterDay != 0 {
			t.Errorf("step of %d ms: %d, %d and %d producers", stepMs, afterStep, afterRestart, afterDay)
		}
	}
}

// One batch has more keys than the map, and one segment has many such batches.
func TestCleanerFollowsItsShare(t *testing.T) {
	t.Parallel()
	share := budget.NewShare("", 4096)
	h := start(t, inMemory(t), func(o *Options) { o.Memory = &budget.Budget{Cleaner: share} })
	p := h.partition("t", compacted, func(c *Config) { c.SegmentBytes = 10_000 })
	for n := range 8 {
		var pairs []string
		for key := range 200 {
			pairs = append(pairs, fmt.Sprintf("%d=%d", key, n))
		}
		put(t, p, keyed(batch.Compression(n%2), h.s.nowMs(), pairs...))
	}
	put(t, p, keyed(0, h.s.nowMs(), "last="+strings.Repeat("x", 9900)))
	rounds := 0
	for ; h.s.compactor.CleanDirtiest(); rounds++ {
		if share.UsedBytes() != 0 {
			t.Fatalf("%d bytes stay in use after a round", share.UsedBytes())
		}
	}
	left := everything(t, p, ReadUncommitted)
	if rounds < 10 || len(left) != 201 || left[0].offset != 1400 {
		t.Errorf("%d rounds left %d records from %d on", rounds, len(left), left[0].offset)
	}
}

func TestIndexesFollowTheMemoryLimit(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), func(o *Options) {
		o.Memory = &budget.Budget{LimitBytes: 16 * partition.MemoryPerIndexEntryBytes}
	})
	p := h.partition("t")
	for n := range 500 {
		put(t, p, records(fmt.Sprintf("%05000d", n)))
	}
	if entries := p.Segments().Active().Index.Writable().Offsets.Len(); entries > 100 {
		t.Errorf("the index has %d entries", entries)
	}
	if got := values(t, p, 333, ReadUncommitted); len(got) != 167 {
		t.Errorf("%d records from offset 333 on", len(got))
	}
	s := h.s
	h.stop()
	if left := s.env.Memory.ActiveBytes(); left != 0 {
		t.Errorf("%d bytes stay counted", left)
	}
}

func TestAbortedTransactionsLeaveTheMemory(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), func(o *Options) {
		o.Memory = &budget.Budget{LimitBytes: 4 * partition.MemoryPerAbortedBytes}
	})
	p := h.partition("t")
	for n := range int32(200) {
		put(t, p, produced(1, 0, n, true, "v"))
		marker := batch.EndTxnMarker(nil, 1, 0, false, 0, 1000)
		if _, err := p.AppendRecords(marker, AppendOptions{Origin: OriginCoordinator}); err != nil {
			t.Fatal(err)
		}
	}
	await(t, p, 400)
	removeFiles := func() {
		for _, suffix := range []string{layout.TxnIndexSuffix, layout.TxnCopySuffix, layout.SumsSuffix} {
			if err := h.s.fs.Remove(layout.SegmentFile(p.Path(), 0, suffix)); err != nil {
				t.Fatal(err)
			}
		}
	}
	// Without these files, a start replays every segment or rebuilds its transaction index.
	restartWithout := func(pattern string) func() {
		return func() {
			h.stop()
			filesGone(0, 0, pattern).do(t, h.o.FS, p.Path())
			h.open()
		}
	}
	changes := []func(){
		func() {}, h.s.closeIdle, h.restart, restartWithout("leader-epoch-checkpoint"),
		restartWithout("*.txnindex"), restartWithout("*.snapshot"), removeFiles,
	}
	for step, change := range changes {
		change()
		p = h.partition("t")
		if err := partition.WriteSeals(&p.Log); err != nil {
			t.Fatal(err)
		}
		aborted, err := p.Reader().Aborted(nil, 0, 400, nil)
		inMemory := 0
		for _, g := range p.Segments().All {
			inMemory += g.Txns.InMemory()
		}
		if err != nil || len(aborted) != 200 || inMemory > 50 {
			t.Errorf("step %d: %d found, %d in memory: %v", step, len(aborted), inMemory, err)
		}
	}
}

func TestRecoveriesFollowTheMemoryLimit(t *testing.T) {
	t.Parallel()
	var opening atomic.Bool
	var most atomic.Int64
	memory := budget.New(64 << 20)
	fsys := &vfs.Faulty{FS: memoryVolume(t), Before: func(vfs.Op) error {
		if used := memory.Producers.UsedBytes(); opening.Load() && used > most.Load() {
			most.Store(used)
		}
		return nil
	}}
	h := start(t, inMemory(t), func(o *Options) { o.FS, o.NumRecoveryThreadsPerDataDir = fsys, 8 })
	for n := range 4 {
		p := h.partition(fmt.Sprint("t", n))
		for id := range int64(10_000) {
			if _, err := p.AppendRecords(produced(id, 0, 0, false, "v"), AppendOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		await(t, p, 10_000)
	}
	h.kill()
	h.o.Memory = &memory
	opening.Store(true)
	h.open()
	if most.Load() > 2*memory.Producers.LimitBytes() || memory.Producers.FreeBytes() < 0 {
		t.Errorf("%d bytes during the start, then %+v", most.Load(), memory.Producers.Usage())
	}
	for _, p := range h.s.All() {
		if !isDuplicate(t, p, 9999, 0) {
			t.Errorf("%s has forgotten its last producer", p.Topic)
		}
	}
	if half := h.s.journalHalfBytes(); half != 4<<20 {
		t.Errorf("a half of the journal may have %d bytes", half)
	}
}
