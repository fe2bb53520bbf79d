package index

import (
	"sync/atomic"
	"testing"
)

// Batch i has the offsets from 3i and the bytes from 100i on.
func TestRecentKnowsTheNewestBatches(t *testing.T) {
	t.Parallel()
	var r Recent
	var size atomic.Int64
	for n := int64(1); n <= 3*recentBatches; n++ {
		r.Add(int32(3*(n-1)), 100*(n-1))
		size.Store(100 * n)
		for i := range n {
			want := n-i < recentBatches // the slot of the oldest one may be being written
			for _, offset := range []int64{3 * i, 3*i + 2} {
				if at, bytes, ok := r.Find(uint64(offset), &size); ok != want || ok && (at != 100*i || bytes != 100) {
					t.Fatalf("of %d batches, offset %d: %d bytes at %d, %t", n, offset, bytes, at, ok)
				}
			}
			for _, position := range []int64{100 * i, 100*i + 99} {
				if at, ok := r.Boundary(position); ok != want || ok && at != 100*i {
					t.Fatalf("of %d batches, position %d: a batch at %d, %t", n, position, at, ok)
				}
			}
		}
	}
}

func TestRecentIsRightOrSilentBesideAWriter(t *testing.T) {
	t.Parallel()
	var r Recent
	var size atomic.Int64
	const batches = 500_000
	go func() {
		for i := range int64(batches) {
			r.Add(int32(3*i), 100*i)
			size.Store(100 * (i + 1))
		}
	}()
	for lag := int64(0); size.Load() < 100*batches; lag = (lag + 1) % (recentBatches + 2) {
		i := size.Load()/100 - 1 - lag
		if i < 0 {
			continue
		}
		if at, ok := r.Boundary(100*i + 50); ok && at != 100*i {
			t.Fatalf("batch %d begins at %d", i, at)
		}
		if at, bytes, ok := r.Find(uint64(3*i+1), &size); ok && (at != 100*i || bytes != 100) {
			t.Fatalf("batch %d has %d bytes at %d", i, bytes, at)
		}
	}
}
