package logstore

import (
	"errors"
	"sync/atomic"
	"testing"

	"kaas/internal/vfs"
)

func TestStartOnAVolumeThatRefusesOverwrites(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	h := journaled(t, failWhen(&full, func(op vfs.Op) bool { return op.Kind == vfs.OpWrite }))
	p := h.partition("t")
	put(t, p, records("a"))
	put(t, p, records("b"))
	h.kill()
	full.Store(true)
	h.open()
	p = h.s.Get("t", 0)
	mustHave(t, p, "a", "b")
	if _, err := p.AppendRecords(records("c"), AppendOptions{}); !errors.Is(err, ErrStorage) {
		t.Errorf("append to a full volume: %v", err)
	}
	full.Store(false)
	put(t, p, records("d"))
	mustHave(t, p, "a", "b", "d")
}

// The full volume takes neither the note of a deletion nor, at the start, the deleted records.
func TestStartAfterADeletionOnAFullVolume(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	h := holdingTails(t, failWhen(&full, func(op vfs.Op) bool { return op.Kind == vfs.OpWrite }))
	putAwaited(t, h.partition("stays"), records("a"))
	putAwaited(t, h.partition("goes"), records("b"))
	full.Store(true)
	h.crash()
	succeed(t, h.s.Delete("goes", 0))
	h.crash()
	mustHave(t, h.s.Get("stays", 0), "a")
	full.Store(false)
	if _, err := h.s.Ensure("goes", topicID, 0, DefaultConfig()); !errors.Is(err, ErrStorage) {
		t.Errorf("a partition was created under its old entries in the journal: %v", err)
	}
	putAwaited(t, h.partition("stays"), records("c"))
	h.restart()
	mustHave(t, h.s.Get("stays", 0), "a", "c")
	expect(t, h.partition("goes"))
}
