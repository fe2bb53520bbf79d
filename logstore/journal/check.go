package journal

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
)

// FindUnreachable returns the file and position of the first intact block that is newer than all
// blocks that a replay reaches, or "". Blocks are written one at a time, so a crash leaves no such
// block: the one before it is damaged. The journal must not be in use.
func FindUnreachable(fsys vfs.FS, dir string) (name string, position int64, err error) {
	var files []vfs.File
	var names []string
	defer func() {
		for _, f := range files {
			_ = f.Close() // only read from
		}
	}()
	var newest chain
	for half, name := range Names {
		f, err := fsys.OpenFile(filepath.Join(dir, name), vfs.ReadOnly)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", 0, err
		}
		files, names = append(files, f), append(names, filepath.Join(dir, name))
		c, err := readHalf(f, half, math.MaxUint64)
		if err != nil {
			return "", 0, err
		}
		if c.last > newest.last {
			newest = c
		}
	}
	for i, f := range files {
		if at, err := findNewer(f, 0, newest); at >= 0 || err != nil {
			return names[i], at, err
		}
	}
	return "", 0, nil
}

// findNewer returns the position of an intact block after the end of c, or -1. It looks from a
// position on.
func findNewer(f vfs.File, from int64, c chain) (int64, error) {
	size, err := f.Size()
	if err != nil {
		return -1, err
	}
	head := make([]byte, headerBytes)
	for at := from; size-at >= headerBytes; at += Alignment {
		if _, err := f.ReadAt(head, at); err != nil {
			return -1, err
		}
		h, err := decodeHeader(head)
		if err != nil || h.sequence <= c.last || c.last != 0 && h.id != c.id || int64(h.length) > size-at {
			continue
		}
		b := make([]byte, h.length)
		if _, err := f.ReadAt(b, at); err != nil {
			return -1, err
		}
		if crc32c.Sum(b[12:]) == binary.BigEndian.Uint32(b[8:]) {
			return at, nil
		}
	}
	return -1, nil
}
