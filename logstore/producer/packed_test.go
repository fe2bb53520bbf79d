package producer

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
)

func TestPackingLosesNothing(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testutil.Seed(t), 1))
	number := func() int64 {
		return []int64{0, -1, math.MaxInt64, math.MinInt64, random.Int64N(300), random.Int64()}[random.IntN(6)]
	}
	var p packed
	want := map[int64]entry{}
	for range 20_000 {
		id := random.Int64N(2000) << (50 * random.IntN(2))
		e, isPacked := want[id]
		if got := p.find(id); (got != nil) != isPacked || isPacked && *got != e {
			t.Fatalf("producer %d is %+v, want %+v", id, got, e)
		}
		if random.IntN(3) == 0 {
			p.take(id)
			delete(want, id)
			continue
		}
		e = entry{epoch: int16(number()), coordinatorEpoch: int32(number()), txnFirstOffset: -1}
		e.id, e.usedMs, e.lastTimestampMs, e.marked = id, number(), number(), random.IntN(2) == 0
		for range random.IntN(Window + 1) {
			e.add(Batch{int32(number()), int32(number()), number(), number()})
		}
		p.put(&e)
		want[id] = e
	}
	if p.count != len(want) {
		t.Errorf("%d producers are counted, want %d", p.count, len(want))
	}
	for id := range want {
		p.take(id)
	}
	if p.count != 0 || p.heapBytes() != 0 || p.fileBytes != 0 {
		t.Errorf("after the last producer: %+v", p)
	}
}

// States that pack must decide, describe and encode as those that do not, also in snapshots that
// wait while producers are packed, unpacked and expired.
func TestPackedProducersBehaveAsOthers(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testutil.Seed(t), 1))
	plain, tight := New(), memberOf(poolOf(2000))
	var plainLock sync.Mutex
	var waiting []*Snapshot
	var want [][]byte
	for nowMs := int64(1); nowMs <= 25_000; nowMs++ {
		id, epoch := random.Int64N(4000), int16(random.IntN(2))
		v := data(t, id, epoch, random.Int32N(3), id%16 == 0, 1)
		repeated, err := plain.Check(v, true)
		gotRepeated, gotErr := tight.Check(v, true)
		if !reflect.DeepEqual(repeated, gotRepeated) || (err == nil) != (gotErr == nil) {
			t.Fatalf("got %+v and %v, want %+v and %v", gotRepeated, gotErr, repeated, err)
		}
		var marker Marker
		if plain.Open(id, epoch) {
			v, marker, repeated, err = batch.EndTxnMarker(nil, id, epoch, true, 0, 0), Marker{valid: true}, nil, nil
		}
		for _, s := range []*States{plain, tight} {
			if repeated != nil {
				s.Seen(id, nowMs)
			} else if err == nil {
				s.Apply(v, marker, Position{Offset: nowMs}, nowMs)
			}
		}
		switch random.IntN(2000) {
		case 0:
			plain.Expire(&plainLock, nowMs, 15_000)
			tight.Expire(tight.lock, nowMs, 15_000)
		case 1, 2:
			waiting, want = append(waiting, tight.Snapshot()), append(want, plain.Encode())
		case 3, 4, 5:
			for i, snapshot := range waiting {
				if !bytes.Equal(snapshot.Encode(tight.lock), want[i]) {
					t.Fatalf("snapshot %d of %d differs", i, len(waiting))
				}
			}
			waiting, want = nil, nil
		}
	}
	described := func(s *States) []Producer {
		return slices.SortedFunc(slices.Values(s.Producers()), func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	}
	if tight.packed.count == 0 || !slices.Equal(described(plain), described(tight)) ||
		!reflect.DeepEqual(plain.LastBatches(&plainLock), tight.LastBatches(tight.lock)) {
		t.Errorf("the producers differ, and %d are packed", tight.packed.count)
	}
}

func TestLargeSnapshotIsDecodedIntoBlocks(t *testing.T) {
	t.Parallel()
	s := New()
	for n := range int64(3 * decodedProducers) {
		id := n % (2 * decodedProducers)
		s.Apply(data(t, id, 0, int32(n/(2*decodedProducers)), id == 9, 1), Marker{}, Position{Offset: n}, n)
	}
	got, err := Decode(s.Encode())
	testutil.Must(t, err)
	if len(got.byID) != 1 || !got.Open(9, 0) || !bytes.Equal(got.Encode(), s.Encode()) {
		t.Errorf("%d producers, of which %d are not packed", got.Len(), len(got.byID))
	}
}

// Kafka writes the producers of a snapshot in any order.
func TestBlocksLoadInAnyOrder(t *testing.T) {
	t.Parallel()
	ids := rand.New(rand.NewPCG(testutil.Seed(t), 1)).Perm(1000)
	var p packed
	for some := range slices.Chunk(ids, blockEntries) {
		entries := make([]entry, len(some))
		for i, id := range some {
			entries[i].id = int64(id)
		}
		p.load(entries)
	}
	for _, id := range ids {
		if p.find(int64(id)) == nil {
			t.Fatalf("producer %d is missing", id)
		}
	}
}
