package logstore

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

func abortOne(t *testing.T, p *Partition, producerID int64) {
	t.Helper()
	put(t, p, produced(producerID, 0, 0, true, "aborted"))
	endTxn(t, p, producerID, 0, false)
}

func abortedProducers(aborted []AbortedTxn) (ids []int64) {
	for _, a := range aborted {
		ids = append(ids, a.ProducerID)
	}
	return ids
}

func TestAbortedCoverASliceThatOutranItsReader(t *testing.T) {
	t.Parallel()
	p := start(t).partition("a")
	abortOne(t, p, 1)
	stale := p.LastStableOffset()
	abortOne(t, p, 2)
	s, err := readAt(p, 0, 1<<20, true, ReadCommitted)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	aborted, err := p.Reader().Aborted(&s, 0, stale, nil)
	if got := abortedProducers(aborted); err != nil || !slices.Equal(got, []int64{1, 2}) || s.VisibleEnd != 4 {
		t.Fatalf("producers %v up to offset %d, %v; want 1 and 2 up to 4", got, s.VisibleEnd, err)
	}
}

// A slice outlives its segment, but the list of aborted transactions does not.
func TestAbortedOfARemovedSegmentAreAnError(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*harness, *Partition) error{
		"deleted": func(_ *harness, p *Partition) error { _, err := p.DeleteRecords(-1); return err },
		"closed":  func(h *harness, _ *Partition) error { h.stop(); return nil },
	} {
		h := start(t)
		p := h.partition("a", func(c *Config) { c.SegmentBytes = 200 })
		abortOne(t, p, 1)
		abortOne(t, p, 2)
		s, err := readAt(p, 0, 1<<20, true, ReadCommitted)
		if err = errors.Join(err, remove(h, p)); err != nil {
			t.Fatal(err)
		}
		if aborted, err := p.Reader().Aborted(&s, 0, s.VisibleEnd, nil); err == nil {
			t.Errorf("%s: the records of producer 1 come with the aborted producers %v", name, abortedProducers(aborted))
		}
		s.Release()
	}
}

func TestReadWithAbortedNoticesRetention(t *testing.T) {
	t.Parallel()
	var armed atomic.Pointer[Partition]
	var deletion sync.WaitGroup
	defer deletion.Wait()
	fsys := &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		if op.Kind != vfs.OpOpen || !strings.HasSuffix(op.Name, "00000000000000000000"+layout.LogSuffix) {
			return nil
		}
		if p := armed.Swap(nil); p != nil { // the read has chosen the first segment
			deletion.Go(func() {
				if _, err := p.DeleteRecords(2); err != nil {
					t.Error(err)
				}
			})
			testutil.Await(t, "the first segment leaves the log", func() bool { return p.Segments().All[0].BaseOffset == 2 })
		}
		return nil
	}}
	h := start(t, func(o *Options) { o.FS, o.Dirs = fsys, []string{"/data"} })
	small := func(c *Config) { c.SegmentBytes = 200 }
	p := h.partition("a", small)
	abortOne(t, p, 1)
	abortOne(t, p, 2)
	h.restart()
	p = h.partition("a", small)
	armed.Store(p)
	s, aborted, err := p.Reader().ReadWithAborted(ReadRequest{Offset: 0, MaxBytes: 1 << 20, MinOneBatch: true}, nil)
	defer s.Release()
	if !errors.Is(err, ErrOffsetOutOfRange) {
		t.Fatalf("%d bytes with the aborted producers %v, %v; want offset out of range", s.Len, abortedProducers(aborted), err)
	}
}
