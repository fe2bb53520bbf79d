//go:build !nofence

package logstore

import (
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/internal/vfs"
)

func TestWriteBufferedSaysWhetherTheFilesAreComplete(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	h := holdingTails(t, func(op vfs.Op) error {
		if full.Load() && writesLog(op) {
			return syscall.ENOSPC
		}
		return nil
	})
	p := h.partition("t")
	putAwaited(t, p, records("a"))
	for _, isFull := range []bool{true, false} {
		full.Store(isFull)
		complete := h.s.WriteBuffered(p.Dir().Path, "t", 0)
		if missing := missingInFile(t, p); complete == isFull || complete != (missing == 0) {
			t.Errorf("full: %v, complete: %v, and the file lacks %d bytes", isFull, complete, missing)
		}
	}
	if h.s.WriteBuffered("/other", "t", 0) || h.s.WriteBuffered(p.Dir().Path, "t", 1) {
		t.Error("the store answers for files that it does not have")
	}
	dir := p.Dir().Path
	store := h.s
	h.stop()
	if store.WriteBuffered(dir, "t", 0) {
		t.Error("a closed store answers for its files")
	}
}
