//go:build linux

package filestore

import (
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

// manifestReads counts how often manifests are opened.
type manifestReads struct {
	vfs.FS
	count atomic.Int64
}

func (m *manifestReads) OpenFile(path string, flags vfs.Flag) (vfs.File, error) {
	if hasManifestExtension(path) {
		m.count.Add(1)
	}
	return m.FS.OpenFile(path, flags)
}

func TestDeletionReadsAFileOfOneDocumentOnce(t *testing.T) {
	t.Parallel()
	dir, files := testutil.MemoryDir(t), &manifestReads{FS: vfs.OS}
	write(t, filepath.Join(dir, "a.yaml"), manifestOf("a", "  partitions: 1\n"))
	s, err := Open(Options{Dir: dir, FS: files, Logger: testLogger(t), NoNotify: true, RescanInterval: time.Hour})
	testutil.Must(t, err)
	defer func() { testutil.Must(t, s.Close()) }()
	files.count.Store(0)
	testutil.Must(t, s.Delete(t.Context(), meta.KindTopic, "a", ""))
	if reads := files.count.Load(); reads != 1 || exists(vfs.OS, filepath.Join(dir, "a.yaml")) {
		t.Errorf("the file was read %d times, or is still there", reads)
	}
}
