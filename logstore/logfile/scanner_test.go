package logfile

import (
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

func TestScannerBufferIsNoLargerThanTheFile(t *testing.T) {
	t.Parallel()
	f, err := vfs.OS.OpenFile(filepath.Join(t.TempDir(), "log"), vfs.Create)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, f.Close()) })
	one := testutil.SampleBatch()
	_, err = f.WriteAt(one, 0)
	testutil.Must(t, err)
	sc := Scanner{File: f, Size: int64(len(one))}
	if v, _, err := sc.Next(); err != nil || string(v) != string(one) || cap(sc.buf) != len(one) {
		t.Errorf("read %d of %d bytes into a buffer of %d: %v", len(v), len(one), cap(sc.buf), err)
	}
}
