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
