package producer

import (
	"encoding/binary"
	"errors"
	"runtime"
	"sync"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

func poolOf(states int64) *Pool {
	return NewPool(budget.NewShare("", states*stateBytes), func() int64 { return 0 })
}

func memberOf(p *Pool) *States {
	s := New()
	s.Join(p, new(sync.Mutex), 0)
	return s
}

// flood applies a batch of each producer in [from, to). Its id is also the time.
func flood(t *testing.T, s *States, from, to int64) {
	const producerIDAt = 43
	v := data(t, 0, 0, 0, false, 1)
	for id := from; id < to; id++ {
		binary.BigEndian.PutUint64(v[producerIDAt:], uint64(id))
		s.lock.Lock()
		s.Apply(v, Marker{}, Position{}, id)
		s.lock.Unlock()
	}
}

// Each partition has had much of the share once.
func TestShareCoversTheHeap(t *testing.T) {
	testutil.SkipIfShort(t)
	heapBytes := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // for pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	p := poolOf(20_000)
	before := heapBytes()
	var all []*States
	for n := range int64(10) {
		s := memberOf(p)
		flood(t, s, n*20_000, n*20_000+10_000)
		snapshot := s.Snapshot()
		flood(t, s, n*20_000+10_000, (n+1)*20_000)
		snapshot.Encode(s.lock)
		all = append(all, s)
	}
	packedBytes := p.packedBytes.Load()
	each := (heapBytes() - before - packedBytes*103/100) / p.used() // their count may be 3 % low
	packedEach := packedBytes / (200_000 - p.used())
	t.Logf("%d bytes for each producer, and %d for each packed one", each, packedEach)
	if each > stateBytes-wideEntryBytes || each < stateBytes/3 || packedEach > 12 || p.share.FreeBytes() < 0 {
		t.Errorf("%d producers take %d bytes each, and the packed ones %d", p.used(), each, packedEach)
	}
	for _, s := range all {
		s.Leave()
	}
	p.holdersMu.Lock()
	defer p.holdersMu.Unlock()
	if p.share.UsedBytes() != 0 || len(p.holders) != 0 || p.idle.Load() != 0 {
		t.Errorf("%d stay counted, %d as idle", p.used(), p.idle.Load())
	}
}

func TestLockedPartitionDoesNotStopPacking(t *testing.T) {
	t.Parallel()
	p := poolOf(800)
	frozen, other := memberOf(p), memberOf(p)
	flood(t, frozen, 0, 500)
	frozen.lock.Lock()
	flood(t, other, 1000, 3000)
	frozen.lock.Unlock()
	if len(frozen.byID) != 500 || other.Len() != 2000 || p.share.FreeBytes() < 0 {
		t.Fatalf("%d and %d producers in %+v", len(frozen.byID), other.Len(), p.share.Usage())
	}
	if !p.Trim() || frozen.Len() != 500 || frozen.packed.count == 0 || p.crowded() {
		t.Errorf("after the thaw, %d of %d producers are packed", frozen.packed.count, frozen.Len())
	}
}

func TestConcurrentPacking(t *testing.T) {
	t.Parallel()
	p := poolOf(800)
	var all []*States
	var writers sync.WaitGroup
	for range 4 {
		s := memberOf(p)
		all = append(all, s)
		writers.Go(func() { flood(t, s, 0, 5000) })
	}
	writers.Go(func() {
		for range 100 {
			p.Trim()
		}
	})
	writers.Wait()
	p.Trim()
	known, unpacked := 0, 0
	for _, s := range all {
		known += s.Len()
		unpacked += len(s.byID)
	}
	if known != 20_000 || int64(unpacked) != p.used() || p.share.FreeBytes() < 0 {
		t.Errorf("%d known, %d not packed, %d counted", known, unpacked, p.used())
	}
}

func TestWaitingSnapshotKeepsTheTransactionOfAPackedProducer(t *testing.T) {
	t.Parallel()
	p := poolOf(800)
	s := memberOf(p)
	s.Apply(data(t, 1, 0, 0, true, 1), Marker{}, Position{Offset: 5}, 1)
	flood(t, s, 2, 500)
	snapshot := s.Snapshot()
	s.Apply(batch.EndTxnMarker(nil, 1, 0, false, 0, 0), Marker{valid: true}, Position{}, 500)
	flood(t, s, 500, 5000)
	got, err := Decode(snapshot.Encode(s.lock))
	if err != nil {
		t.Fatal(err)
	}
	if s.byID[1] != nil || !got.Open(1, 0) || got.Len() != 499 || p.used() != int64(len(s.byID)) {
		t.Errorf("the snapshot has %d producers; %d counted for %d", got.Len(), p.used(), len(s.byID))
	}
}

func TestVerificationsAreEvicted(t *testing.T) {
	t.Parallel()
	s := memberOf(poolOf(80))
	guard := s.BeginVerification(0, 0, 0, true, 0)
	for id := range int64(1000) {
		s.BeginVerification(id, 0, 0, true, id)
	}
	err := s.CheckGuard(data(t, 0, 0, 0, true, 1), guard)
	if len(s.verifying) != s.pool.Capacity() || !errors.Is(err, ErrNoMemory) {
		t.Errorf("%d verifications, and the first gets %v", len(s.verifying), err)
	}
}
