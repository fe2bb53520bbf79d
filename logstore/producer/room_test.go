package producer

import "testing"

// full has as many producers as a partition keeps without packing; the one with id i was last heard of at i.
func full(t testing.TB) *States {
	t.Helper()
	s := New()
	for id := range int64(snapshotProducers) {
		s.Apply(data(t, id, 0, 0, id%1000 == 7, 1), Marker{}, Position{Offset: id}, id)
	}
	return s
}

// TestProducersAreBounded: above the bound those are packed that were silent for long, never one with an open transaction.
func TestProducersAreBounded(t *testing.T) {
	t.Parallel()
	const most, more = int64(snapshotProducers), 10_000
	const open = most/1000 + 1
	s := full(t)
	for id := most; id < most+more; id++ {
		s.Apply(data(t, id, 0, 0, false, 1), Marker{}, Position{Offset: id}, id)
		if int64(len(s.byID)) != min(id+1, most+open) {
			t.Fatalf("%d producers are not packed", len(s.byID))
		}
	}
	for id := range most + more {
		if s.known(id) == nil || (id >= more || id%1000 == 7) && s.byID[id] == nil {
			t.Fatalf("producer %d was forgotten or packed", id)
		}
	}
}

// BenchmarkAppendAtTheBound is what an append of a new producer costs under the partition's lock when the bound is reached.
func BenchmarkAppendAtTheBound(b *testing.B) {
	s := full(b)
	v := data(b, 1<<40, 0, 0, false, 1)
	at := int64(snapshotProducers)
	for b.Loop() {
		at++
		v[43], v[44], v[45], v[46], v[47], v[48], v[49], v[50] = 0, byte(at>>48), byte(at>>40), byte(at>>32), byte(at>>24), byte(at>>16), byte(at>>8), byte(at)
		s.Apply(v, Marker{}, Position{Offset: at}, at)
	}
}
