package backup

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

func TestMissingFirstSegmentStaysInTheBackup(t *testing.T) {
	v := startVictim(t)
	first := layout.SegmentFile(filepath.Join(v.create("abcde").Dir().Path, "t-0"), 0, layout.LogSuffix)
	testutil.Must(t, v.store.Close(t.Context()))
	o := Options{Dir: testutil.MemoryDir(t), LogDirs: v.dirs}
	before, err := Take(t.Context(), o)
	testutil.Must(t, err)

	testutil.Must(t, os.Remove(first))
	_, err = Take(t.Context(), o)
	testutil.Must(t, err)
	if after, err := Verify(t.Context(), o); err != nil || after.SizeBytes != before.SizeBytes {
		t.Errorf("the backup had %d bytes and has %d: %v", before.SizeBytes, after.SizeBytes, err)
	}

	var warnings strings.Builder
	_, err = Take(t.Context(), Options{Dir: testutil.MemoryDir(t), LogDirs: v.dirs, Progress: &warnings})
	if err != nil || !strings.Contains(warnings.String(), "firstOffset=0 lastOffset=1") {
		t.Errorf("a new backup says %q, %v", warnings.String(), err)
	}
}

func TestRetentionDuringABackupIsNoLoss(t *testing.T) {
	v := startVictim(t)
	p := v.create("abcde")
	o := Options{Dir: testutil.MemoryDir(t), LogDirs: v.dirs, Full: true}
	_, err := Take(t.Context(), o)
	testutil.Must(t, err)

	// The first chunk is written after the backup has read the log starts.
	expire := sync.OnceFunc(func() {
		config := *p.Config()
		config.RetentionMs = 1
		p.SetConfig(config)
		testutil.Await(t, "retention removes the first three segments", func() bool {
			left, err := filepath.Glob(filepath.Join(p.Dir().Path, "t-0", "0*[024].*"))
			return err == nil && len(left) == 0
		})
	})
	o.fs = &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			expire()
		}
		return nil
	}}
	if after, err := Take(t.Context(), o); err != nil || after.SizeBytes != 0 {
		t.Errorf("the backup has %d bytes: %v", after.SizeBytes, err)
	}
}
