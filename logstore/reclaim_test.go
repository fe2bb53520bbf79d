package logstore

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// TestLargeFilesGoInSteps: whichever way a log is deleted, the store has let go of its file by then, so that it is cut down
// instead of unlinked whole, and that knows of commits.
// Not parallel: a child that another test starts has all files of this process open for a moment.
func TestLargeFilesGoInSteps(t *testing.T) {
	for name, remove := range map[string]func(*Store, *Partition) error{
		"records": func(_ *Store, p *Partition) error { _, err := p.DeleteRecords(-1); return err },
		"topic":   func(s *Store, p *Partition) error { return s.Delete(p.Topic(), 0) },
	} {
		t.Run(name, func(t *testing.T) {
			var cuts, upMs atomic.Int64
			h := mapped(t, func(o *Options) {
				o.Uptime = func() time.Duration { return time.Duration(upMs.Load()) * time.Millisecond }
				o.FS = &vfs.Faulty{FS: o.FS, Before: func(op vfs.Op) error {
					if op.Kind == vfs.OpTruncate && strings.Contains(op.Name, "delete") {
						cuts.Add(1)
					}
					return nil
				}}
			})
			p := h.partition("a", func(c *Config) { c.FileDeleteDelayMs = 0 })
			for p.SizeBytes() <= vfs.LargestFolioBytes {
				put(t, p, records(strings.Repeat("x", 900_000)))
			}
			if !h.s.segments.Reclaim.Busy() {
				t.Error("not busy right after a commit")
			}
			h.s.committer.Wait()
			if upMs.Add(limits.ReclaimBusyMs); h.s.segments.Reclaim.Busy() {
				t.Error("busy long after the last commit")
			}
			if err := remove(h.s, p); err != nil {
				t.Fatal(err)
			}
			eventually(t, func() error {
				if n := cuts.Load(); n < 2 {
					return fmt.Errorf("%d cuts", n)
				}
				return nil
			})
			h.stop()
			for _, pattern := range []string{"*-delete", "*/*.deleted"} {
				if left, err := filepath.Glob(filepath.Join(h.o.Dirs[0], pattern)); err != nil || len(left) > 0 {
					t.Errorf("left after a stop: %q, %v", left, err)
				}
			}
		})
	}
}
