package logstore

import (
	"errors"
	"sync/atomic"
	"testing"

	"kaas/internal/base/vfs"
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
	if _, err := p.Append(records("c"), AppendOptions{}); !errors.Is(err, ErrStorage) {
		t.Errorf("append to a full volume: %v", err)
	}
	full.Store(false)
	put(t, p, records("d"))
	mustHave(t, p, "a", "b", "d")
}
