package logstore

import (
	"os"
	"path/filepath"
	"testing"

	"kaas/logstore/recovery"
)

func TestGapOutlastsItsFile(t *testing.T) {
	t.Parallel()
	for _, history := range []string{"empty", "records", "an earlier gap"} {
		t.Run(history, func(t *testing.T) {
			t.Parallel()
			h := start(t)
			if history != "empty" {
				put(t, h.partition("t"), records("old"))
			}
			if history == "an earlier gap" {
				h.noteGap(h.partition("t"))
				putBehindGap(t, h.partition("t"), records("behind"))
			}
			h.noteGap(h.partition("t"))
			name := filepath.Join(h.partition("t").Path(), recovery.GapsName)
			h.stop()
			succeed(t, os.Remove(name))
			h.open()
			first := putBehindGap(t, h.partition("t"), records("new"))
			h.restart()
			if next := put(t, h.partition("t"), records("next")).BaseOffset; next != first+1 {
				t.Errorf("offset %d follows %d", next, first)
			}
		})
	}
}

// v0.6.0 has restored this log without a gap, and it has had records and a failover since.
func TestEpochWithRecordsLeavesNoGap(t *testing.T) {
	t.Parallel()
	const restored = 200_000_000
	h := start(t)
	p := h.partition("t")
	put(t, p, records("old"))
	p.Epochs().Raise(restored)
	put(t, p, records("new"))
	p.Epochs().Raise(restored + 1)
	h.restart()
	if next := put(t, h.partition("t"), records("next")).BaseOffset; next != 2 {
		t.Errorf("the log goes on at offset %d", next)
	}
}
