package assignment

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

func TestOnlyASoleUserOnCephFSSkipsTheReadOfAnUnchangedHead(t *testing.T) {
	for name, test := range map[string]struct{ onCephFS, unshared, reads bool }{
		"alone on CephFS":         {onCephFS: true, unshared: true},
		"with others on CephFS":   {onCephFS: true, reads: true},
		"alone on another volume": {unshared: true, reads: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			testutil.Must(t, Create(vfs.VolumeAt(vfs.OS, dir), dir, NewState("c")))
			writer := openLog(t, dir, paused)
			f := &openLog(t, dir, paused).files
			f.onCephFS, f.unshared = test.onCephFS, test.unshared
			// The next write may fall into the same tick of the kernel's clock as the last.
			testutil.Must(t, os.Chtimes(filepath.Join(dir, headName), time.Time{}, time.Unix(1, 0)))
			testutil.Must(t, f.catchUp(false))

			clear(f.block)
			testutil.Must(t, f.catchUp(true))
			if read := f.block[0] != 0; read != test.reads {
				t.Errorf("an unchanged head was read: %t, want %t", read, test.reads)
			}

			want := update(t, writer, 1, increment)
			testutil.Must(t, f.catchUp(false))
			if f.state.Version != want.Version {
				t.Errorf("after an append the version is %d, want %d", f.state.Version, want.Version)
			}
		})
	}
}
