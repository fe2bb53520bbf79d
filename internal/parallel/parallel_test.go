package parallel

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestMapReturnsEveryErrorByIndex(t *testing.T) {
	t.Parallel()
	want := []error{errors.New("first"), nil, errors.New("third"), nil}
	for n := range len(want) + 1 {
		got := Map(n, 2, func(i int) error { return want[i] })
		if !slices.Equal(got, want[:n]) {
			t.Errorf("Map returns %v, want %v", got, want[:n])
		}
	}
}

func TestMapRunsAsManyCallsAsTheLimit(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int]int32{0: 1, 1: 1, 3: 3, 20: 10} {
		synctest.Test(t, func(t *testing.T) {
			var started atomic.Int32
			release := make(chan struct{})
			go Map(10, limit, func(int) error {
				started.Add(1)
				<-release
				return nil
			})
			synctest.Wait()
			if got := started.Load(); got != want {
				t.Errorf("limit %d: %d calls run at once, want %d", limit, got, want)
			}
			close(release)
			synctest.Wait()
			if got := started.Load(); got != 10 {
				t.Errorf("limit %d: %d calls ran, want 10", limit, got)
			}
		})
	}
}
