package bufpool

import (
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
)

// withoutCollections empties the list of oversized buffers, and keeps what is released afterwards.
// A test that calls it is not parallel.
func withoutCollections(t *testing.T) {
	percent := debug.SetGCPercent(-1)
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	runtime.GC()
}

func TestOversizedBuffersAreReusedUntilACollection(t *testing.T) {
	withoutCollections(t)
	const size = 3 << 20
	if allocs := testing.AllocsPerRun(50, func() { Get(size).Release() }); allocs > 0 {
		t.Errorf("Get and Release: %v allocations", allocs)
	}
	if b := Get(size * 9 / 10); cap(b.B) != Capacity(len(b.B)) {
		t.Errorf("Get(%d) has a capacity of %d, which its caller does not count", len(b.B), cap(b.B))
	}
	runtime.GC()
	if Reuse(size, size) != nil {
		t.Error("an idle buffer has survived a collection")
	}
}

func TestReuseTakesTheSmallestThatFits(t *testing.T) {
	withoutCollections(t)
	for _, b := range []*Buf{Get(5 << 20), Get(3 << 20), Get(7 << 20), Get(2 << 20), Get(4 << 20)} {
		b.Release()
	}
	const n = 2<<20 + 1
	var got []int
	for b := Reuse(n, 6<<20); b != nil; b = Reuse(n, 6<<20) {
		if len(b.B) != n || !b.Unshared() {
			t.Fatalf("a buffer of %d bytes with %d references", len(b.B), b.refs.Load())
		}
		got = append(got, cap(b.B)>>20)
	}
	if want := []int{3, 4, 5}; !slices.Equal(got, want) {
		t.Errorf("got buffers of %v MiB, want %v", got, want)
	}
}

func TestMakeReturnsZeroes(t *testing.T) {
	withoutCollections(t)
	used := Get(HugeBytes + 1)
	used.B[0] = 1
	used.Release()
	if Make(HugeBytes + 1)[0] != 0 {
		t.Error("Make has reused a buffer")
	}
}
