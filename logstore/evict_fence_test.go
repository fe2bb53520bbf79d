//go:build !nofence

package logstore

import (
	"strings"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

func TestEvictionReadsTheFenceAfterItsEntry(t *testing.T) {
	t.Parallel()
	v := new(watchedVolume)
	l, hook := faultyLog(t, 9, func(o *Options) { o.Fence = v })
	hook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRename && strings.Contains(op.Name, layout.RemoteName) {
			v.sealed.Store(true) // a successor may have read the old list
		}
		return nil
	})
	l.b.evict(t, l.p)
	if files := filesMatching(t, l.o.FS, l.p.Path(), "*.log"); !v.sealed.Load() || len(files) != 5 {
		t.Fatalf("sealed: %v; left: %v", v.sealed.Load(), files)
	}
}
