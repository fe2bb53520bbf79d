package retention

import (
	"testing"

	"kaas/logstore/remotelog"
)

func TestWhichSegmentsExpire(t *testing.T) {
	t.Parallel()
	segments := []remotelog.Segment{
		{BaseOffset: 0, EndOffset: 10, SizeBytes: 100, MaxTimestampMs: 1000},
		{BaseOffset: 10, EndOffset: 20, SizeBytes: 100, MaxTimestampMs: 3000},
		{BaseOffset: 20, EndOffset: 30, SizeBytes: 100, MaxTimestampMs: 2000},
	}
	const belowStart = "below the log start offset"
	for name, c := range map[string]struct {
		change func(*Rules)
		count  int
		reason string
	}{
		"no limit":                       {func(*Rules) {}, 0, ""},
		"start inside a segment":         {func(r *Rules) { r.LogStart = 19 }, 1, belowStart},
		"start at the end of a segment":  {func(r *Rules) { r.LogStart = 20 }, 2, belowStart},
		"too large by a whole segment":   {func(r *Rules) { r.RetentionBytes = 200 }, 1, "retention.bytes"},
		"too large by less":              {func(r *Rules) { r.RetentionBytes = 201 }, 0, ""},
		"exactly as old as the limit":    {func(r *Rules) { r.RetentionMs = 3000 }, 0, ""},
		"a newer segment keeps the rest": {func(r *Rules) { r.RetentionMs = 1500 }, 1, "retention.ms"},
		"all too old":                    {func(r *Rules) { r.RetentionMs = 500 }, 3, "retention.ms"},
		"policy without delete":          {func(r *Rules) { r.Delete, r.RetentionMs, r.RetentionBytes = false, 0, 0 }, 0, ""},
		"only the log start":             {func(r *Rules) { r.StartOnly, r.LogStart, r.RetentionMs = true, 10, 0 }, 1, belowStart},
	} {
		rules := Rules{Delete: true, RetentionBytes: -1, RetentionMs: -1, TotalBytes: 300, NowMs: 4000}
		c.change(&rules)
		if count, reason := rules.deletableRemote(segments); count != c.count || reason != c.reason {
			t.Errorf("%s: %d segments for %q, want %d for %q", name, count, reason, c.count, c.reason)
		}
	}
}
