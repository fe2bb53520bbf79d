package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/index"
)

// archiveWithin also checks that the term leaves no memory and no file behind.
func archiveWithin(f *fixture, limitBytes int64) *archived {
	a := archive(f.t, nil, f.data)
	a.archiver.options.Memory = budget.New(limitBytes)
	f.t.Cleanup(func() {
		files := &a.term.descriptors.open
		a.stop()
		if used := a.usedBytes(); used != 0 || files.Load() != 0 {
			f.t.Errorf("%d bytes and %d files are left", used, files.Load())
		}
	})
	return a
}

func (a *archived) usedBytes() int64 { return a.archiver.options.Memory.Archiver.UsedBytes() }

func noisyBatch(t *testing.T, offset int64, sizeBytes int) []byte {
	value := make([]byte, sizeBytes)
	_, err := testutil.Source(t).Read(value)
	testutil.Must(t, err)
	return oneBatch(offset, nil, value)
}

func TestPacksAreLargerThanTheShare(t *testing.T) {
	f := newFixture(t)
	a := archiveWithin(f, 16<<20)
	a.follows()
	// The second round starts an audit, which must end here. Its listings would otherwise see the
	// buffer of a batch that is read alone, and that buffer may exceed the share.
	a.settle()
	for i := range 20 {
		for offset := range int64(3) {
			f.append(fmt.Sprint("t", i, "-0"), 0, noisyBatch(t, offset, i*i*1500))
		}
	}
	a.around(func(_ context.Context, _ objstore.Op, key string, call func() error) error {
		if used := a.usedBytes(); used > a.archiver.options.Memory.Archiver.LimitBytes() {
			t.Errorf("%d bytes are in use during %s", used, key)
		}
		return call()
	})
	before := len(a.objects("packs/"))
	a.follows()
	if added := len(a.objects("packs/")) - before; added != 1 {
		t.Errorf("11 MB went into %d packs", added)
	}
}

func TestPackHasOnlyValidatedBytes(t *testing.T) {
	f := newFixture(t)
	a := archiveWithin(f, 16<<20)
	a.follows()
	f.append("orders-0", 3, noisyBatch(t, 5, 200_000))
	var recovery sync.Once
	a.around(func(_ context.Context, op objstore.Op, key string, call func() error) (err error) {
		if op == objstore.OpPut && strings.HasPrefix(key, "packs/") {
			recovery.Do(func() {
				other := oneBatch(5, nil, bytes.Repeat([]byte("x"), 200_000))
				err = os.WriteFile(f.path("orders-0", 3), append(batches(3, 5), other...), 0o644)
			})
		}
		return errors.Join(err, call())
	})
	a.follows()
}

func TestBatchAboveTheMemoryLimitStopsItsPartition(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		f := newFixture(t)
		f.append("fits-0", 0, noisyBatch(t, 0, 1500_000))
		f.append("large-0", 0, noisyBatch(t, 0, 3<<20))
		if sealed {
			for _, name := range []string{"fits-0", "large-0"} {
				f.append(name, 1, batches(1, 2))
				f.seal(name, 0)
			}
		}
		a := archiveWithin(f, 16<<20)
		a.settle()
		a.isStale("large-0", "the memory limit is too low to back up a batch of 3")
		a.stop()
		a.archiver.options.Memory = budget.New(32 << 20)
		a.settle()
		a.follows()
	}
}

func TestCutStaysSmallInLittleMemory(t *testing.T) {
	heapOf := func(s *bucket.Segment) uintptr {
		return uintptr((&bucket.Partition{Segments: []*bucket.Segment{s}}).HeapBytes())
	}
	empty := heapOf(new(bucket.Segment))
	if unsafe.Sizeof(bucket.Segment{}) > empty ||
		unsafe.Sizeof(bucket.Extent{}) > heapOf(&bucket.Segment{Extents: make([]bucket.Extent, 1)})-empty ||
		unsafe.Sizeof(index.AbortedTxn{}) > heapOf(&bucket.Segment{Aborted: make([]index.AbortedTxn, 1)})-empty {
		t.Error("the estimates are too low:", unsafe.Sizeof(bucket.Extent{}), unsafe.Sizeof(bucket.Segment{}))
	}
	f := newFixture(t)
	a := archiveWithin(f, 1<<20)
	a.archiver.options.Memory.Archiver.Cap(1000)
	for offset := int64(5); offset < 8*crowdedExtents; offset++ {
		f.append("orders-0", 3, batches(offset, offset+1))
		a.settle()
		if n := len(a.archiver.Committed().Partition("orders-0").Segment(3).Extents); n > crowdedExtents+3 {
			t.Fatalf("%d extents at offset %d", n, offset)
		}
	}
	a.follows()
}

func TestPanicStopsOnePartition(t *testing.T) {
	for _, step := range []string{"prepare", "read", "judge", "pack", "enter", "job", "segment"} {
		t.Run(step, func(t *testing.T) {
			f := newFixture(t)
			f.append("buggy-0", 0, batches(0, 2))
			a := archiveWithin(f, 128<<20)
			a.settle()
			before := contain.Archiver.Count()
			stop := contain.Inject("archive."+step, "buggy-0")
			defer stop()
			f.append("buggy-0", 2, batches(2, 3))
			f.seal("buggy-0", 0)
			a.settle()
			f.append("buggy-0", 2, batches(3, 4))
			f.append("orders-0", 3, batches(5, 6))
			a.settle()
			a.isStale("buggy-0", "internal error")
			halted := a.cut().Partition("buggy-0")
			if halted.State() != bucket.Stale || halted.End() < 2 || halted.End() > 3 || isObject(halted.Segments[0]) {
				t.Errorf("the cut has %+v", halted)
			}
			if end, panics := a.cut().Partition("orders-0").End(), contain.Archiver.Count()-before; end != 6 || panics != 1 {
				t.Errorf("the other partition ends at %d after %d panics", end, panics)
			}
			stop()
			a.stop()
			a.follows()
		})
	}
}

func TestPanicOutsidePartitionsEndsTheTerm(t *testing.T) {
	for _, prefix := range []string{"packs/", "manifests/", "claims/"} {
		f := newFixture(t)
		a := archiveWithin(f, 128<<20)
		a.settle()
		lastCut := a.archiver.Status().LastCut
		f.append("orders-0", 3, batches(5, 6))
		a.around(func(_ context.Context, _ objstore.Op, key string, call func() error) error {
			if strings.HasPrefix(key, prefix) {
				panic(contain.Injected(key))
			}
			return call()
		})
		for range 2 {
			err := a.try()
			status := a.archiver.Status()
			if !errors.Is(status.Err, contain.ErrPanic) || a.term != nil || a.archiver.Committed() != nil || status.LastCut.After(lastCut) {
				t.Errorf("%s: %v, %+v", prefix, err, status)
			}
		}
		a.intercept.Store(nil)
		a.follows()
	}
}
