package clock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestRestGrowsWithThePassUpToABound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r PassDelay
		for items, want := range map[int]time.Duration{0: 0, 10: 100 * time.Microsecond, 1000: 10 * time.Millisecond, 1e6: 100 * time.Millisecond} {
			r.Begin(items)
			began := time.Now()
			if !Sleep(t.Context(), r.Left()) || time.Since(began) != want || r.Left() != 0 {
				t.Errorf("after %d items: rested %v, want %v", items, time.Since(began), want)
			}
		}
	})
}

func TestSleepEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if Sleep(ctx, time.Hour) || Sleep(ctx, 0) {
		t.Error("the sleep is reported as whole")
	}
}
