package logstore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
)

func TestBusyLogEndsTheCleanersBackoff(t *testing.T) {
	t.Parallel()
	options := CleanerOptions{BackoffMs: time.Hour.Milliseconds()}
	h := start(t, inMemory(t), func(o *Options) { o.Cleaner = options })
	p := h.partition("busy", compacted, func(c *Config) { c.MinCleanableDirtyRatio = 0.01 })
	// A batch fills a segment.
	roll := func() {
		pair := fmt.Sprintf("key=%d %s", p.HighWatermark(), strings.Repeat("x", 400))
		put(t, p, keyed(batch.None, h.s.nowMs(), pair))
	}
	isClean := func() bool { return p.Progress.CleanedTo.Load() == p.HighWatermark()-1 }

	roll()
	roll()
	h.s.SetCleanerConfig(options) // wakes the thread for the first round
	testutil.Await(t, "the first round has ended", isClean)
	for range 5 {
		roll()
		testutil.Await(t, "the new segment is compacted within the backoff", isClean)
	}
	if left := everything(t, p, ReadUncommitted); len(left) != 2 {
		t.Errorf("%d records are left, want the last sealed one and the active one", len(left))
	}
}
