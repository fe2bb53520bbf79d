//go:build !nofence

package volume

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A read that is running may have seen the fence before the caller's write, so it does not count. All who wait share the next.
func TestCallersShareTheNextRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads, confirmed atomic.Int64
		answers := make(chan error)
		g := NewFenceGuard(func() error { return <-answers }, func(error) {}, &reads)
		count := func(err error) {
			if err == nil {
				confirmed.Add(1)
			}
		}
		go func() { count(g.Confirm()) }()
		synctest.Wait()
		for range 10 {
			go func() { count(g.Confirm()) }()
		}
		g.ConfirmAsync(count)
		for _, want := range []int64{1, 12} {
			synctest.Wait()
			answers <- nil
			synctest.Wait()
			if confirmed.Load() != want {
				t.Fatalf("%d callers are confirmed, want %d", confirmed.Load(), want)
			}
		}
		if reads.Load() != 2 {
			t.Errorf("%d reads", reads.Load())
		}
	})
}

func TestFirstFailureIsFinal(t *testing.T) {
	var reads atomic.Int64
	sealed, ends := errors.New("sealed"), 0
	answer := sealed
	g := NewFenceGuard(func() error { return answer }, func(error) { ends++ }, &reads)
	for range 2 {
		if err := g.Confirm(); !errors.Is(err, ErrFenced) || !errors.Is(err, sealed) {
			t.Errorf("Confirm: %v", err)
		}
		answer = nil
	}
	g.End(errors.New("later"))
	if ends != 1 || reads.Load() != 1 || !errors.Is(g.Err(), sealed) {
		t.Errorf("ended %d times after %d reads with %v", ends, reads.Load(), g.Err())
	}
}

func TestEndReleasesThoseWhoWaitForAHungRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers, results := make(chan error), make(chan error)
		g := NewFenceGuard(func() error { return <-answers }, func(error) {}, new(atomic.Int64))
		for range 2 {
			go func() { results <- g.Confirm() }()
			synctest.Wait()
		}
		g.End(errors.New("abandoned"))
		if err := <-results; !errors.Is(err, ErrFenced) {
			t.Errorf("the waiting caller got %v", err)
		}
		answers <- nil
		if err := <-results; !errors.Is(err, ErrFenced) {
			t.Errorf("the reading caller got %v", err)
		}
	})
}

func TestWatchReadsOnlyWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		g := NewFenceGuard(func() error { return nil }, func(error) {}, &reads)
		stop := make(chan struct{})
		defer close(stop)
		go g.Watch(time.Second, stop)
		time.Sleep(6500 * time.Millisecond)
		if n := reads.Load(); n != 3 {
			t.Errorf("%d reads in six idle intervals", n)
		}
		for range 10 {
			if err := g.Confirm(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(300 * time.Millisecond)
		}
		if n := reads.Load() - 3; n != 10 {
			t.Errorf("%d reads for 10 commits", n)
		}
	})
}
