package compaction

import (
	"testing"
	"time"

	"kaas/logstore/partition"
)

func TestOnlyARecentlyCompactedLogWakesAThread(t *testing.T) {
	t.Parallel()
	const backoffMs = 15_000
	clock := partition.NewClock(time.Now, func() time.Duration { return 0 })
	log := &partition.Log{Env: &partition.Env{Clock: clock}}
	for name, c := range map[string]struct {
		compactedMs int64
		want        int
	}{
		"never compacted":    {0, 0},
		"a backoff ago":      {clock.UpMs() - backoffMs, 0},
		"within the backoff": {clock.UpMs() - backoffMs + 1, maxRolled},
	} {
		compactor := NewCompactor(Options{BackoffMs: backoffMs}, nil, nil, nil)
		var j Job
		j.Init(log)
		j.compactedMs.Store(c.compactedMs)
		for range maxRolled + 1 { // the janitor must not wait for a busy thread
			compactor.Rolled(&j)
		}
		if got := len(compactor.rolled); got != c.want {
			t.Errorf("%s: %d rolls wait for a thread, want %d", name, got, c.want)
		}
		compactor.Stop()
	}
}
