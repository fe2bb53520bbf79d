package logstore

import (
	"fmt"
	"math"
	"path/filepath"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// Far below any limit, open files and maps do not follow the number of segments.
func TestOpenFilesDoNotGrowWithSegments(t *testing.T) {
	t.Parallel()
	for _, flushMessages := range []int64{1, math.MaxInt64} {
		t.Run(fmt.Sprint("flush.messages ", flushMessages), func(t *testing.T) {
			t.Parallel()
			const segments, most = 250, 4 * limits.IdleSegmentOpens
			h := start(t, func(o *Options) { o.FS, o.Cleaner = unsynced{vfs.OS}, byHand })
			config := func(c *Config) {
				c.SegmentBytes, c.RetentionMs, c.FileDeleteDelayMs, c.FlushMessages = 100, -1, 3_600_000, flushMessages
			}
			p := h.partition("t", config)
			atMost := func(when string, files, maps int64) {
				t.Helper()
				testutil.Eventually(t, func() error {
					if f, m := h.s.segments.Cache.OpenFiles(), h.s.segments.Cache.MapsInUse(); f > files || m > maps {
						return fmt.Errorf("%s: %d open files and %d maps", when, f, m)
					}
					return nil
				})
			}
			for i := range segments {
				put(t, p, stamped(int64(1000+i), "v"))
				atMost("writing", most, 0)
				h.s.committer.Wait()
			}
			h.restart()
			p = h.partition("t", config)
			if at, ok, err := p.Reader().OffsetForTimestamp(t.Context(), 1000+segments-2, ReadUncommitted); err != nil || !ok || at.Offset != segments-2 {
				t.Fatalf("lookup by time: %+v, %v, %v", at, ok, err)
			}
			atMost("after a lookup by time", 1, 2)
			for i := range int64(segments) {
				if err := readsBatchAt(p, i); err != nil {
					t.Fatal(err)
				}
				atMost("reading", most, 3*most)
			}
			p = h.partition("t", config, func(c *Config) { c.RetentionMs = 1 })
			h.s.ApplyRetention()
			atMost("after retention", 1, 0)
			if name := layout.SegmentFile(p.Path(), segments-1, layout.LogSuffix); !hasDeletedFile(t, name) {
				t.Errorf("%s was removed before file.delete.delay.ms", name)
			}
		})
	}
}

func hasDeletedFile(t *testing.T, name string) bool {
	t.Helper()
	found, err := filepath.Glob(name + ".*" + layout.DeletedSuffix)
	if err != nil {
		t.Fatal(err)
	}
	return len(found) == 1
}

// A producer that rolls faster than the background closes, here not at all, closes segments itself.
func TestRollsCannotOutrunTheLimit(t *testing.T) {
	t.Parallel()
	const limit = 20
	h := start(t, func(o *Options) { o.FS, o.OpenFiles = unsynced{vfs.OS}, limit })
	p := h.partition("t", func(c *Config) { c.SegmentBytes, c.FlushMessages = 100, math.MaxInt64 })
	h.s.closeIdleMu.Lock()
	defer h.s.closeIdleMu.Unlock()
	for i := range 10 * limit {
		if _, err := tryAppend(p, records("v"), AppendOptions{}); err != nil {
			t.Fatal(err)
		}
		if open := h.s.segments.Cache.OpenFiles(); open > 2*limit {
			t.Fatalf("%d files are open after %d rolls, the limit is %d", open, i, limit)
		}
	}
}
