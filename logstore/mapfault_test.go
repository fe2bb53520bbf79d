package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// withSealedIndexes returns a restarted store whose first segment has n batches, one a millisecond, and mapped indexes of
// several pages.
func withSealedIndexes(t *testing.T, n int) (*harness, *Partition) {
	t.Helper()
	h := start(t, func(o *Options) { o.FS = unsynced{vfs.OS} })
	config := func(c *Config) {
		c.IndexIntervalBytes, c.RetentionMs, c.SegmentBytes = 1, -1, int32(n*len(stamped(1, "v")))
	}
	p := h.partition("t", config)
	for i := range n + 1 {
		if _, err := p.AppendRecords(stamped(int64(1000+i), "v"), AppendOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	h.restart()
	p = h.partition("t", config)
	if err := readsBatchAt(p, 5); err != nil {
		t.Fatal(err)
	}
	return h, p
}

func readsBatchAt(p *Partition, offset int64) error {
	s, err := readAt(p, offset, 200, true, ReadUncommitted)
	if err != nil {
		return err
	}
	defer s.Release()
	if b, ok := s.AppendMapped(nil); !ok || s.Len == 0 || batch.View(b).BaseOffset() != offset {
		return fmt.Errorf("a read at offset %d returned %d other bytes", offset, s.Len)
	}
	return nil
}

func TestTruncatedIndexIsRebuilt(t *testing.T) {
	t.Parallel()
	const n = 1500
	for _, suffix := range []string{layout.IndexSuffix, layout.TimeIndexSuffix} {
		for name, size := range map[string]func(int64) int64{
			"to nothing":           func(int64) int64 { return 0 },
			"inside its last page": func(size int64) int64 { return size - 48 }, // reads as zeros, without a fault
		} {
			t.Run(suffix+" "+name, func(t *testing.T) {
				t.Parallel()
				h, p := withSealedIndexes(t, n)
				file := layout.SegmentFile(p.Path(), 0, suffix)
				info, err := os.Stat(file)
				if err == nil {
					err = os.Truncate(file, size(info.Size()))
				}
				if err != nil {
					t.Fatal(err)
				}
				if suffix == layout.IndexSuffix {
					if _, err := readNoWait(p, n-2, 200, true, ReadUncommitted); !errors.Is(err, ErrWouldBlock) {
						t.Errorf("an event loop must leave the rebuild to a worker: %v", err)
					}
				}
				check := func() {
					t.Helper()
					if err := readsBatchAt(p, n-2); err != nil {
						t.Fatal(err)
					}
					if at, ok, err := p.Reader().OffsetForTimestamp(t.Context(), 1000+n-2, ReadUncommitted); err != nil || !ok || at.Offset != n-2 {
						t.Fatalf("lookup by time: %+v, %v, %v", at, ok, err)
					}
					if largest, _, err := p.Reader().LargestTimestamp(p.Segments().All[0]); err != nil || largest != 1000+n-1 {
						t.Fatalf("retention would see the timestamp %d, %v", largest, err)
					}
				}
				check()
				testutil.Eventually(t, func() error {
					if p.Segments().All[0].Index.StaleFiles() {
						return errors.New("the rebuilt index is not written")
					}
					return nil
				})
				check()
				h.restart()
				p = h.s.Get("t", 0)
				check()
				if rebuilt := strings.Count(h.logs.String(), "index rebuilt"); rebuilt != 1 {
					t.Errorf("rebuilt %d times, want once:\n%s", rebuilt, h.logs)
				}
			})
		}
	}
}

// Every way to the mapped bytes of a log survives its truncation, and no reference is left behind.
func TestTruncatedLogFailsOnlyItsReads(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.FS = unsynced{vfs.OS} })
	p, other := h.partition("t"), h.partition("other")
	read := func(offset int64) (Slice, error) { return readNoWait(p, offset, 3000, true, ReadUncommitted) }
	const n = 300 // more than the recent batches, which are found without their headers
	for i := range n {
		put(t, p, records(strings.Repeat("v", 1000)))
		if s, err := read(int64(i)); err == nil {
			s.Resident() // a reader at the tail, who takes new bytes to be in memory
			s.Release()
		}
	}
	held, err := readAt(p, 10, 3000, true, ReadUncommitted)
	if err != nil || held.Mem == nil || !held.More() {
		t.Fatalf("%d bytes, %v", held.Len, err)
	}
	before, _ := held.AppendMapped(nil)
	file := layout.SegmentFile(p.Path(), 0, layout.LogSuffix)
	whole, err := os.ReadFile(file)
	if err == nil {
		err = os.Truncate(file, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, offset := range []int64{10, n - 1} {
		if s, err := read(offset); err == nil && s.Resident() {
			t.Errorf("offset %d would be sent from an event loop", offset)
		} else {
			s.Release()
		}
		if _, err := readAt(p, offset, 3000, true, ReadUncommitted); !errors.Is(err, ErrStorage) {
			t.Errorf("read of offset %d: %v", offset, err)
		}
	}
	if b, ok := held.AppendMapped([]byte("x")); ok || string(b) != "x" {
		t.Errorf("copied %d bytes of a truncated file", len(b))
	}
	if upper := held.UpperOffset(); upper < 12 {
		t.Errorf("the upper offset %d is inside the slice", upper)
	}
	if err := held.Load(); !errors.Is(err, ErrStorage) {
		t.Errorf("Load: %v", err)
	}
	put(t, other, records("alive"))
	if err := os.WriteFile(file, whole, 0o644); err != nil {
		t.Fatal(err)
	}
	if after, _ := held.AppendMapped(nil); !bytes.Equal(before, after) {
		t.Error("the restored file is not read")
	}
	held.Release()
	s := h.s
	h.stop()
	if files, maps := s.segments.Cache.OpenFiles(), s.segments.Cache.MapsInUse(); files != 0 || maps != 0 {
		t.Errorf("%d files and %d maps are left after the stop", files, maps)
	}
}
