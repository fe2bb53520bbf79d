package retention_test

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/logstore/logtest"
)

func TestDeleteRecords(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t)
	p := h.Partition("a", func(c *logstore.Config) { c.SegmentBytes, c.FileDeleteDelayMs = 200, 0 })
	for i := range 10 {
		logtest.Put(t, p, logtest.Records(fmt.Sprint(i)))
	}
	if low, err := p.DeleteRecords(7); err != nil || low != 7 {
		t.Fatalf("%d %v", low, err)
	}
	if _, err := p.DeleteRecords(11); !errors.Is(err, logstore.ErrOffsetOutOfRange) {
		t.Fatalf("beyond the high watermark: %v", err)
	}
	if low, err := p.DeleteRecords(3); err != nil || low != 7 {
		t.Fatalf("below the start: %d %v", low, err)
	}
	if _, err := logtest.Read(p, 6); !errors.Is(err, logstore.ErrOffsetOutOfRange) {
		t.Fatalf("a read below the start: %v", err)
	}
	logtest.Expect(t, p, "7", "8", "9")
	crash(t, h)
	p = h.Partition("a")
	logtest.Expect(t, p, "7", "8", "9")
	if low, err := p.DeleteRecords(-1); err != nil || low != 10 {
		t.Fatalf("%d %v", low, err)
	}
	if p.SizeBytes() != 0 {
		t.Fatalf("all is deleted, and %d bytes are left", p.SizeBytes())
	}
	crash(t, h)
	p = h.Partition("a")
	if r := logtest.Put(t, p, logtest.Records("next")); r.BaseOffset != 10 || p.LogStartOffset() != 10 {
		t.Fatalf("%+v, start %d", r, p.LogStartOffset())
	}
}

// What a purge covers whole goes at once; a segment that it covers in part stays whole,
// though nobody reads what is below the start.
func TestDeleteRecordsRemovesWholeSegments(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	p := h.Partition("a", func(c *logstore.Config) { c.SegmentBytes, c.FileDeleteDelayMs = 200, 0 })
	for i := range 10 {
		logtest.Put(t, p, logtest.Records(fmt.Sprint(i)))
	}
	var bases []int64
	all := filepath.Join(h.Options.Dirs[0], "a-0", "*.log")
	made, err := filepath.Glob(all)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(made)
	for _, path := range made {
		base, suffix, ok := layout.ParseSegmentFile(filepath.Base(path))
		if !ok || suffix != layout.LogSuffix {
			t.Fatal(path)
		}
		bases = append(bases, base)
	}
	if len(bases) < 4 {
		t.Fatalf("segments at %v", bases)
	}
	before := p.SizeBytes()
	inside := bases[2] + 1 // the third segment in part
	if low, err := p.DeleteRecords(inside); err != nil || low != inside {
		t.Fatalf("%d %v", low, err)
	}
	if p.SizeBytes() >= before {
		t.Errorf("%d of %d bytes", p.SizeBytes(), before)
	}
	testutil.Eventually(t, func() error {
		left, err := filepath.Glob(all)
		slices.Sort(left)
		if err == nil && !slices.Equal(left, made[2:]) {
			err = fmt.Errorf("after a purge to %d, segments at %v: %v are left", inside, bases, left)
		}
		return err
	})
}

func TestDeleteDelayOfNeverKeepsTheFiles(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t)
	rollEachBatch := func(c *logstore.Config) { c.SegmentMs, c.RetentionMs = 1, -1 }
	kept := h.Partition("kept", rollEachBatch, func(c *logstore.Config) { c.FileDeleteDelayMs = math.MaxInt64 })
	gone := h.Partition("gone", rollEachBatch, func(c *logstore.Config) { c.FileDeleteDelayMs = 20 })
	has := func(p *logstore.Partition) bool {
		entries, err := h.Options.FS.List(p.Path())
		testutil.Must(t, err)
		return slices.ContainsFunc(entries, func(e vfs.Entry) bool {
			return strings.HasPrefix(e.Name, "00000000000000000000.log")
		})
	}
	for _, p := range []*logstore.Partition{kept, gone} {
		for i := range int64(3) {
			logtest.Put(t, p, logtest.Stamped(1000+2*i, "v"))
		}
		_, err := p.DeleteRecords(2)
		testutil.Must(t, err)
	}
	testutil.Await(t, "the end of the short delay", func() bool { return !has(gone) })
	if !has(kept) {
		t.Error("the files were removed")
	}
}
