package groupcommit

import (
	"math"
	"testing"
	"time"
)

func TestLimitFollowsTheBandwidth(t *testing.T) {
	t.Parallel()
	const nowMs = 5000
	for _, c := range []struct {
		name       string
		blockBytes int64
		took       time.Duration
		want       int64
	}{
		{"1 GB/s", 1_000_000, time.Millisecond, 400_000},
		{"125 MB/s", 1_000_000, 8 * time.Millisecond, 50_000},
		{"stalled", 1_000_000, time.Minute, commitDirectMinBytes},
		{"small blocks, high latency", 64_000, 5 * time.Millisecond, math.MaxInt64},
	} {
		var b Bandwidth
		b.Wrote(c.blockBytes, c.took, nowMs)
		if got := b.LimitBytes(nowMs); got != math.MaxInt64 {
			t.Errorf("%s: a limit of %d after one block", c.name, got)
		}
		for range 200 {
			b.Wrote(c.blockBytes, c.took, nowMs)
		}
		if got := b.LimitBytes(nowMs + commitRateMs - 1); got != c.want {
			t.Errorf("%s: the limit is %d, want %d", c.name, got, c.want)
		}
		if got := b.LimitBytes(nowMs + commitRateMs); got != math.MaxInt64 {
			t.Errorf("%s: the limit is still %d when it has expired", c.name, got)
		}
	}
}
