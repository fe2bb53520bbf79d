package backup

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/contain"
	"kaas/internal/limits"
)

func TestHoldGrowsUntilTwoPassesFit(t *testing.T) {
	for passTime, wantLongest := range map[time.Duration]time.Duration{
		60 * time.Millisecond: limits.BackupHoldTime, 300 * time.Millisecond: 800 * time.Millisecond, time.Minute: backupLongestHold,
	} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var from, until time.Time // the coordinators' present pause
			var longest time.Duration
			h := holder{hold: func(context.Context) func() {
				mu.Lock()
				defer mu.Unlock()
				if time.Now().After(until) {
					from = time.Now()
				}
				until = time.Now().Add(limits.BackupHoldTime)
				longest = max(longest, until.Sub(from))
				return func() { until = time.Now().Add(-1) }
			}}
			found := false
			for pass := 0; pass < 20 && !found; pass++ {
				h.beforePass(t.Context())
				time.Sleep(passTime)
				mu.Lock()
				found = time.Now().Before(until) && time.Since(from) >= 2*passTime
				mu.Unlock()
			}
			h.release()
			if time.Sleep(time.Hour); found != (passTime < time.Minute) || longest > wantLongest || until.After(time.Now().Add(-time.Hour)) {
				t.Errorf("passes of %v: found %t; the longest pause was %v, and the last ended %v ago", passTime, found, longest, time.Since(until))
			}
		})
	}
}

func TestPanicOfARenewalEndsThePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holds, releases := 0, 0
		h := holder{pauses: 3, logger: slog.New(slog.DiscardHandler), hold: func(context.Context) func() {
			holds++
			if holds > 1 {
				panic(contain.Injected("renewal"))
			}
			return func() { releases++ }
		}}
		h.beforePass(t.Context())
		time.Sleep(time.Minute)
		h.release()
		if holds != 2 || releases != 1 {
			t.Errorf("%d holds and %d releases", holds, releases)
		}
	})
}
