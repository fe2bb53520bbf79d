package recovery_test

import (
	"errors"
	"slices"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// The CRC does not cover a batch's offset, so a torn batch can be whole except for it.
func TestImpossibleOffsetAfterTheRecoveryPoint(t *testing.T) {
	t.Parallel()
	for offset, opens := range map[int64]bool{-5: true, 0: true, 1: false} {
		files := vfs.NewMem()
		torn := batch.View(batchAt(t, 2))
		torn.SetBaseOffset(offset)
		log := slices.Concat(batchAt(t, 0), batchAt(t, 1), torn)
		name := layout.SegmentFile("/data/t-0", 0, layout.LogSuffix)
		testutil.Must(t, files.MkdirAll("/data/t-0"))
		testutil.Must(t, vfs.WriteFileAtomic(files, name, "/data/t-0", log))
		points := checkpoint.Offsets{}
		points.Add("t", 0, 2)
		testutil.Must(t, points.Write(files, "/data", layout.RecoveryPointName))

		s, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{"/data"}, FS: files})
		testutil.Must(t, err)
		p, err := s.Ensure("t", topicID, 0, logstore.DefaultConfig())
		// The batch is set aside, and its offset is not used again.
		if (err == nil) != opens || opens && p.LogEndOffset() != 3 {
			t.Errorf("with the offset %d: %v", offset, err)
		}
		testutil.Must(t, errors.Join(s.Close(t.Context()), files.Close()))
	}
}
