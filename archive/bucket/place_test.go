package bucket

import (
	"syscall"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// fullFS has room for names, and none for bytes.
type fullFS struct{ vfs.FS }

type fullFile struct{ vfs.File }

func (f fullFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag)
	return fullFile{file}, err
}

func (fullFile) WriteAt(p []byte, _ int64) (int, error) {
	if len(p) > 0 {
		return 0, syscall.ENOSPC
	}
	return 0, nil
}

// Without a cut, no segment can leave the volume to make room.
func TestFullVolumeClaimsAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	w.roll(w.claim(p), time.Second)
	p.Volume.FS = fullFS{p.Volume.FS}
	for range 2 {
		writer := w.claim(p)
		w.expect(newest, w.roll(writer, time.Second))
		testutil.Must(t, writer.Collect(ctx))
	}
}
