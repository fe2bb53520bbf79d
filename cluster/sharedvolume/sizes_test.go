package sharedvolume

import (
	"path/filepath"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// WriteSizes says what a report with buffered data costs on CephFS.
func TestSizesAreSyncedBeforeOthersCanReadThem(t *testing.T) {
	var got []vfs.OpKind
	fsys := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if filepath.Base(op.Name) == layout.SizesName+layout.TemporarySuffix {
			got = append(got, op.Kind)
		}
		return nil
	}}
	pool := openPool(t, Options{Dirs: []string{t.TempDir()}, fs: fsys})
	testutil.Must(t, pool.WriteSizes(start(t, pool, 1).ID, Sizes{{1}: {0: 5}}))
	want := []vfs.OpKind{vfs.OpCreate, vfs.OpWrite, vfs.OpDatasync, vfs.OpRename}
	if !slices.Equal(got, want) {
		t.Errorf("the operations on the temporary file are %v, want %v", got, want)
	}
}
