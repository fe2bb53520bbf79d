package logstore

import (
	"os"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
)

func TestZeroedTimeIndexHidesNoTimestamp(t *testing.T) {
	t.Parallel()
	config := func(c *Config) { c.IndexIntervalBytes, c.RetentionMs = 1, -1 }
	h := start(t)
	p := h.partition("t", config)
	for _, ms := range []int64{9000, 1000, 2000, 3000} {
		r, err := p.AppendRecords(stamped(ms, "v"), AppendOptions{})
		testutil.Must(t, err)
		await(t, p, r.LastOffset+1)
	}
	h.s.checkpoint()
	h.kill()
	name := layout.SegmentFile(p.Path(), 0, layout.TimeIndexSuffix)
	written, err := os.ReadFile(name)
	testutil.Must(t, err)
	testutil.Must(t, os.WriteFile(name, make([]byte, len(written)), 0o600))
	h.open()
	newest, _, err := h.partition("t", config).Reader().MaxTimestamp(t.Context(), ReadUncommitted)
	if err != nil || newest.Offset != 0 || newest.TimestampMs != 9000 {
		t.Errorf("the newest record is %+v: %v", newest, err)
	}
}
