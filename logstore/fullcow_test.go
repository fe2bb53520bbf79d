package logstore

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// A full copy-on-write file system such as btrfs refuses overwrites too, and may say so only at a sync.

// failWhen fails the operations that match with ENOSPC while full is set.
func failWhen(full *atomic.Bool, match func(vfs.Op) bool) func(vfs.Op) error {
	return func(op vfs.Op) error {
		if full.Load() && match(op) {
			return syscall.ENOSPC
		}
		return nil
	}
}

func mustHave(t *testing.T, p *Partition, want ...string) {
	t.Helper()
	if p == nil {
		t.Fatal("the partition is not open")
	}
	if got := values(t, p, 0, ReadUncommitted); !slices.Equal(got, want) {
		t.Fatalf("read %q, want %q", got, want)
	}
}

func TestFullJournalTakesNoPartitionOffline(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	h := journaled(t, failWhen(&full, func(op vfs.Op) bool { return op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".journal") }))
	p := h.partition("t")
	put(t, p, records("a"))
	full.Store(true)
	put(t, p, records("b"))
	put(t, p, records("c"))
	mustHave(t, p, "a", "b", "c")
	full.Store(false)
	h.crash()
	mustHave(t, h.s.Get("t", 0), "a", "b", "c")
}

func TestReadsGoOnAfterASyncFoundNoSpace(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	h := journaled(t, failWhen(&full, func(op vfs.Op) bool { return op.Kind == vfs.OpDatasync }), func(o *Options) { o.ReopenIntervalMs = 1 })
	p := h.partition("t")
	put(t, p, records("a"))
	full.Store(true)
	r, err := p.AppendRecords(records("b"), AppendOptions{})
	if err == nil {
		err = awaitAppend(p, r)
	}
	if !errors.Is(err, ErrStorage) {
		t.Fatalf("commit on a full volume: %v", err)
	}
	mustHave(t, p, "a")
	if at, ok, err := p.Reader().OffsetForTimestamp(t.Context(), 0, ReadUncommitted); err != nil || !ok || at.Offset != 0 {
		t.Errorf("lookup by time: %+v, %v, %v", at, ok, err)
	}
	full.Store(false)
	testutil.Eventually(t, p.Err)
	put(t, p, records("c"))
	mustHave(t, p, "a", "c")
}
