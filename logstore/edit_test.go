package logstore

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/partition"
)

// The size of a log and the memory of its segments follow the list through each kind of edit.
func TestEditsKeepTheSizeRight(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("c", compacted, rollEachBatch)
	check := func(step string, segments int) {
		t.Helper()
		all := p.Segments().All
		if got, want := p.SizeBytes(), partition.SizeOf(all); got != want || len(all) != segments {
			t.Fatalf("after %s: %d segments with %d bytes count as %d; want %d segments",
				step, len(all), want, got, segments)
		}
	}
	for n := range 4 {
		put(t, p, keyed(batch.None, h.s.nowMs(), fmt.Sprint("k=", n)))
		succeed(t, roll(p, h.s.nowMs()))
	}
	check("rolls", 5)
	_, err := p.DeleteRecords(1)
	succeed(t, err)
	check("a deletion", 4)
	p = h.partition("c", compacted)
	succeed(t, tryClean(t, p))
	check("a compaction", 2)
	p.Fail(syscall.EIO)
	testutil.Eventually(t, p.Err)
	check("a recovery", 2)
	succeed(t, h.s.Delete("c", 0))
	check("the close", 0)
}

// A log may fail while it is being edited. Its recovery must then find the list that it had.
func TestEditOfAFailedLogChangesNothing(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), func(o *Options) { o.ReopenIntervalMs = clock.NeverMs })
	p := h.partition("t")
	put(t, p, records("a"))
	succeed(t, roll(p, h.s.nowMs()))
	succeed(t, partition.WriteSeals(&p.Log))
	before := p.Segments()
	edit, err := p.BeginEdit()
	succeed(t, err)
	succeed(t, edit.CanReplace(before.All[:1]))

	p.Fail(syscall.EIO)
	_, dropErr := edit.DropPrefix(1)
	_, lockErr := edit.LockAppends()
	replaceErr := edit.Replace(before.All[:1], before.All[0])
	edit.End()
	_, beginErr := p.BeginEdit()
	for i, err := range []error{dropErr, lockErr, replaceErr, beginErr} {
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if p.Segments() != before {
		t.Error("the list has changed")
	}
	succeed(t, p.recoverInPlace()) // a refusal has left no lock taken
	put(t, p, records("b"))
}
