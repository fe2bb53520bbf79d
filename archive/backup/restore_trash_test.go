package backup

import (
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

func TestRestoredPartitionInTheTrashKeepsItsCheckpoints(t *testing.T) {
	f := newFixture(t)
	stray := layout.AsideDir("trashed", 0, [16]byte{1}, layout.StrayDirSuffix)
	f.append(stray, 0, batches(0, 3))
	f.append(stray, 3, batches(3, 5))
	f.write(filepath.Join(stray, layout.HandoverName), (&recovery.Handover{CleanedTo: 3}).Encode())
	_, err := Take(t.Context(), f.Options)
	testutil.Must(t, err)
	into := f.restores(contents(t, f.data))
	h, err := recovery.ReadHandover(vfs.OS, filepath.Join(into, stray))
	if err != nil || h.CleanedTo != 3 {
		t.Errorf("the handover is %+v, %v", h, err)
	}
}
