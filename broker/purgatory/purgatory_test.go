package purgatory

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// Whoever signals and whoever parks agree on one owner, and no signal is lost.
func TestParkStateHasOneOwner(t *testing.T) {
	t.Parallel()
	var state State
	state.Own()
	var owners atomic.Int32
	owners.Store(1)
	var seen, sent atomic.Int64
	own := func() { // runs as owner until it parks
		for {
			if owners.Load() != 1 {
				t.Error("two owners")
			}
			if state.Take()&Dirty != 0 {
				seen.Add(1)
			}
			owners.Add(-1)
			if state.Park() {
				return
			}
			owners.Add(1)
		}
	}
	own()
	var wait sync.WaitGroup
	for range 4 {
		wait.Go(func() {
			for range 20_000 {
				sent.Add(1)
				if state.Signal(Dirty) {
					owners.Add(1)
					own()
				}
			}
		})
	}
	wait.Wait()
	if bits := state.bits.Load(); bits != 0 {
		t.Fatalf("bits %b are left: a signal was lost", bits)
	}
	if seen.Load() == 0 || seen.Load() > sent.Load() {
		t.Fatalf("%d of %d signals were seen", seen.Load(), sent.Load())
	}
}

// +checklocksignore: no other goroutine has the list.
func TestWakeReachesExactlyTheLinkedRequests(t *testing.T) {
	t.Parallel()
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		var list PartitionList
		var waiters [3]Waiter
		var woken []int
		for i := range waiters {
			r := &Request{}
			r.Continue = func() {
				woken = append(woken, i)
				r.Take()
				r.Park()
			}
			list.Add(&waiters[i], r)
		}
		for n, i := range order {
			waiters[i].Remove()
			woken = nil
			list.Wake()
			slices.Sort(woken)
			if want := slices.Sorted(slices.Values(order[n+1:])); !slices.Equal(woken, want) {
				t.Errorf("after the removal of %v, %v were woken", order[:n+1], woken)
			}
		}
		if list.Len() != 0 || list.head != nil {
			t.Errorf("after the removal of %v, the list is not empty", order)
		}
	}
}
