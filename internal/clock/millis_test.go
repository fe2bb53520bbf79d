package clock

import (
	"math"
	"testing"
	"time"
)

func TestSaturation(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for ms, want := range map[int64]int64{
		0: 0, -1: -1, math.MaxInt32: math.MaxInt32, NeverMs: NeverMs,
		1e13: NeverMs, math.MaxInt64: NeverMs, math.MinInt64: -NeverMs,
	} {
		if got := (2 * FromMillis(ms)).Milliseconds(); got != 2*want {
			t.Errorf("twice %d ms is %d ms", ms, got)
		}
		if got := AddMillis(now.UnixMilli(), ms) - now.UnixMilli(); got != want {
			t.Errorf("%d ms from now is in %d ms", ms, got)
		}
	}
	if now.Add(FromMillis(math.MaxInt64)).UnixNano() < now.UnixNano() {
		t.Error("never lies in the past")
	}
}
