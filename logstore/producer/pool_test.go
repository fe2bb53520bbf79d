package producer

import (
	"encoding/binary"
	"errors"
	"runtime"
	"sync"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/base/budget"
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

// Each partition has had all of the share once, and snapshots wait meanwhile.
func TestShareCoversTheHeap(t *testing.T) {
	heapBytes := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // for pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	p := poolOf(10_000)
	before := heapBytes()
	var all []*States
	for n := range int64(10) {
		s := memberOf(p)
		flood(t, s, n*20_000, n*20_000+10_000)
		s.Snapshot()
		flood(t, s, n*20_000+10_000, (n+1)*20_000)
		all = append(all, s)
	}
	each := (heapBytes() - before) / p.used()
	t.Logf("%d bytes for each producer", each)
	if each > stateBytes-wideEntryBytes || each < stateBytes/3 || p.used() != int64(p.Capacity()) {
		t.Errorf("%d producers take %d bytes each", p.used(), each)
	}
	for _, s := range all {
		s.Leave()
	}
	if p.used() != 0 || p.idle.Load() != 0 {
		t.Errorf("%d stay counted, %d as idle", p.used(), p.idle.Load())
	}
}

func TestLockedPartitionDoesNotStopEviction(t *testing.T) {
	t.Parallel()
	p := poolOf(80)
	frozen, other := memberOf(p), memberOf(p)
	flood(t, frozen, 0, 70)
	frozen.lock.Lock()
	flood(t, other, 100, 1000)
	frozen.lock.Unlock()
	if frozen.Len() != 70 || other.Len() != 10 {
		t.Fatalf("%d and %d producers", frozen.Len(), other.Len())
	}
	if !p.Trim() || frozen.Len() != 60 || other.Len() != 10 {
		t.Errorf("after the thaw, %d and %d producers", frozen.Len(), other.Len())
	}
}

func TestConcurrentEviction(t *testing.T) {
	t.Parallel()
	p := poolOf(800)
	var all []*States
	var writers sync.WaitGroup
	for range 4 {
		s := memberOf(p)
		all = append(all, s)
		writers.Go(func() { flood(t, s, 0, 5000) })
	}
	writers.Wait()
	p.Trim()
	known := int64(0)
	for _, s := range all {
		known += int64(s.Len())
	}
	if evicted := p.share.Usage().Evictions; known != p.used() || known > 700 || known+evicted != 20_000 {
		t.Errorf("%d known, %d counted, %d evicted", known, p.used(), evicted)
	}
}

func TestWaitingSnapshotKeepsTheTransactionOfAnEvictedProducer(t *testing.T) {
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
	if s.byID[1] != nil || !got.Open(1, 0) || got.Len() != 1 || p.used() != int64(s.Len()) {
		t.Errorf("the snapshot has %+v; %d counted for %d", got.Producers(), p.used(), s.Len())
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
	if len(s.verifying) != 70 || !errors.Is(err, ErrNoMemory) {
		t.Errorf("%d verifications, and the first gets %v", len(s.verifying), err)
	}
}
