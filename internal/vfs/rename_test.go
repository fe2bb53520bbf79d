package vfs

import (
	"errors"
	"io/fs"
	"testing"
)

func TestRenameReplacesOnlyAnEmptyDirectory(t *testing.T) {
	for root, fsys := range map[string]FS{t.TempDir(): OS, "/mem": NewMem()} {
		dir, file, full, empty := root+"/dir", root+"/file", root+"/full", root+"/empty"
		err := errors.Join(fsys.MkdirAll(dir), fsys.MkdirAll(full+"/child"), fsys.MkdirAll(empty),
			WriteFileAtomic(fsys, file, root, nil))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			from, to string
			want     error
		}{
			{dir, full, fs.ErrExist},
			{file, empty, fs.ErrExist},
			{root + "/missing", full, fs.ErrNotExist},
			{dir, empty, nil},
		} {
			if err := fsys.Rename(c.from, c.to); !errors.Is(err, c.want) {
				t.Errorf("from %s to %s: %v, want %v", c.from, c.to, err, c.want)
			}
		}
	}
}
