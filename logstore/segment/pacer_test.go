package segment

import (
	"path/filepath"
	"slices"
	"testing"

	"kaas/internal/vfs"
)

type recordingPacer struct {
	pieceBytes int64
	reads      []int64
}

func (r *recordingPacer) ReadBytes() int64 { return r.pieceBytes }
func (r *recordingPacer) ChoreFS() vfs.FS  { return vfs.OS }

func (r *recordingPacer) Read(bytes int64, read func() error) error {
	r.reads = append(r.reads, bytes)
	return read()
}

// The holes of a sparse file are not in the page cache, on any file system.
func TestBacklogIsReadInPiecesOnlyBesideCommits(t *testing.T) {
	t.Parallel()
	for pieceBytes, want := range map[int64][]int64{
		0:       nil,
		mib / 4: slices.Repeat([]int64{mib / 4}, 8),
		4 * mib: {mib, mib},
	} {
		dir := t.TempDir()
		env, g, f := growing(t, vfs.OS, dir)
		if err := f.Truncate(16 * mib); err != nil {
			t.Fatal(err)
		}
		g.SizeBytes.Store(16 * mib)
		pacer := &recordingPacer{pieceBytes: pieceBytes}
		env.SetPacer(filepath.Dir(dir), pacer)
		g.readPaced(f, 0, 16*mib, mib, 16*mib)
		if !slices.Equal(pacer.reads, want) {
			t.Errorf("with pieces of %d: read %v, want %v", pieceBytes, pacer.reads, want)
		}
	}
}
