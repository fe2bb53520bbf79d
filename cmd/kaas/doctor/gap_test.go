package doctor

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kaas/codec/offsetgap"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

func TestRepairBesideAGap(t *testing.T) {
	t.Parallel()
	original := stoppedDir(t)
	testutil.Must(t, recovery.NoteGap(vfs.OS, filepath.Join(original, "t-0"), "t"))
	appendPlain(t, original, "a", "b", "c", "d", "e")
	expectSound(t, check(t, original))
	want, from := wholeLog(t, original), backupOf(t, original)
	behind := slices.IndexFunc(files(t, original, "t-0/*.log"), func(name string) bool {
		base, _, _ := layout.ParseSegmentFile(filepath.Base(name))
		return offsetgap.MayFollow(base)
	})
	restores := func(what, dir string) {
		t.Helper()
		expectRestored(t, repairFrom(t, dir, from))
		if !bytes.Equal(wholeLog(t, dir), want) {
			t.Errorf("%s: the log differs", what)
		}
	}
	for _, name := range []string{"a bit", "emptied", "no files"} {
		for _, i := range []int{behind - 1, behind} {
			dir := copyOf(t, original)
			segment := files(t, dir, "t-0/*.log")[i]
			segmentDamage[name](t, segment)
			restores(name+" in "+filepath.Base(segment), dir)
		}
	}
	dir := copyOf(t, original)
	testutil.Must(t, os.RemoveAll(filepath.Join(dir, "t-0")))
	restores("no directory", dir)
}
