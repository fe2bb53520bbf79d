package logstore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/partition"
)

// TestLargeFilesGoInSteps: whichever way a log is deleted, the store has let go of its file by then, so that it is cut down
// instead of unlinked whole, and that knows of commits.
// Not parallel: a child that another test starts has all files of this process open for a moment.
func TestLargeFilesGoInSteps(t *testing.T) {
	for name, remove := range map[string]func(*Store, *Partition) error{
		"records": func(_ *Store, p *Partition) error { _, err := p.DeleteRecords(-1); return err },
		"topic":   func(s *Store, p *Partition) error { return s.Delete(p.Topic, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			var cuts, upMs atomic.Int64
			h := onDisk(t, func(o *Options) {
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
			if upMs.Add(reclaimBusyMs); h.s.segments.Reclaim.Busy() {
				t.Error("busy long after the last commit")
			}
			if err := remove(h.s, p); err != nil {
				t.Fatal(err)
			}
			testutil.Eventually(t, func() error {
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

// largeSegment fills a log until its first segment is sealed, and large enough to go in steps.
func largeSegment(t *testing.T, h *harness) *Partition {
	p := h.partition("a", func(c *Config) { c.FileDeleteDelayMs, c.SegmentBytes = 0, int32(2*vfs.LargestFolioBytes) })
	for len(p.Segments().All) < 2 {
		put(t, p, records(strings.Repeat("x", 900_000)))
	}
	if err := partition.WriteSeals(&p.Log); err != nil {
		t.Fatal(err)
	}
	return p
}

// TestFullDiskEndsTheSteps is not parallel for the same reason.
func TestFullDiskEndsTheSteps(t *testing.T) {
	var cuts atomic.Int64
	hurried, goOn := context.WithCancel(t.Context())
	defer goOn()
	h := onDisk(t, func(o *Options) {
		o.FS = &vfs.Faulty{FS: o.FS, Before: func(op vfs.Op) error {
			if op.Kind == vfs.OpTruncate && strings.Contains(op.Name, "delete") {
				cuts.Add(1)
				<-hurried.Done()
			}
			return nil
		}}
	})
	p := largeSegment(t, h)
	if _, err := p.DeleteRecords(p.Segments().Active().BaseOffset); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, func() error {
		if cuts.Load() == 0 {
			return errors.New("no step was begun")
		}
		return nil
	})
	h.s.diskFull()
	goOn()
	testutil.Eventually(t, func() error {
		if left, err := filepath.Glob(filepath.Join(p.Path(), "*.deleted")); err != nil || len(left) > 0 {
			return fmt.Errorf("left: %q, %v", left, err)
		}
		return nil
	})
	if n := cuts.Load(); n != 1 {
		t.Errorf("%d steps, want only the one that was under way", n)
	}
}

// TestDeleteRecordsWaitsForItsRoom: on a full disk the new start can't be written until a large segment is gone, not only renamed.
func TestDeleteRecordsWaitsForItsRoom(t *testing.T) {
	t.Parallel()
	var fills atomic.Pointer[string]
	h := onDisk(t, func(o *Options) {
		o.FS = &vfs.Faulty{FS: o.FS, Before: func(op vfs.Op) error {
			if name := fills.Load(); name != nil && op.Kind == vfs.OpWrite {
				if there, _ := filepath.Glob(*name + "*"); len(there) > 0 {
					return syscall.ENOSPC
				}
			}
			return nil
		}}
	})
	p := largeSegment(t, h)
	all := p.Segments().All
	fills.Store(new(all[0].Path(".log")))
	if start, err := p.DeleteRecords(all[1].BaseOffset); err != nil || start != all[1].BaseOffset {
		t.Errorf("the log starts at %d, want %d: %v", start, all[1].BaseOffset, err)
	}
}

// TestDeleteRecordsWaitsForTheJanitor: the segment whose room is needed may be in the janitor's hands.
func TestDeleteRecordsWaitsForTheJanitor(t *testing.T) {
	t.Parallel()
	var begun, full atomic.Bool
	removing, again := make(chan struct{}), make(chan struct{})
	h := onDisk(t, func(o *Options) {
		o.FS = &vfs.Faulty{FS: o.FS, Before: func(op vfs.Op) error {
			switch {
			case op.Kind == vfs.OpRemove && strings.HasSuffix(op.Name, ".deleted") && !begun.Swap(true):
				close(removing)
				<-again
				time.Sleep(200 * time.Millisecond) // a slow disk
				full.Store(false)
			case op.Kind == vfs.OpWrite && full.Load():
				return syscall.ENOSPC
			}
			return nil
		}}
	})
	p := h.partition("a", func(c *Config) { c.FileDeleteDelayMs, c.SegmentBytes = 0, 1500 })
	for range 3 {
		put(t, p, records(strings.Repeat("x", 1000)))
	}
	if _, err := p.DeleteRecords(1); err != nil {
		t.Fatal(err)
	}
	<-removing
	full.Store(true)
	close(again)
	if start, err := p.DeleteRecords(2); err != nil || start != 2 {
		t.Errorf("the log starts at %d, want 2: %v", start, err)
	}
}
