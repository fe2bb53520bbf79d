package journal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
)

// entryReader reads the bytes of entries. Those of a sealed journal that are not in memory come from
// its files, which the owner may have overwritten. Their checksums make sure that the caller gets
// the bytes of the first read, or an error.
type entryReader struct {
	contents       *Contents
	cached, direct halfFiles
}

func (c *Contents) newReader() *entryReader {
	r := &entryReader{contents: c}
	if c == nil { // of the zero Partition
		return r
	}
	if sealed, ok := c.fs.(*retainingFS); ok {
		r.cached = halfFiles{fs: sealed.cached, dir: c.dir}
		r.direct = halfFiles{fs: sealed.FS, dir: c.dir}
	}
	return r
}

func (r *entryReader) read(e *stored, into []byte) error {
	_, err := r.contents.files[e.half].ReadAt(into, e.at)
	if !errors.Is(err, errNotRetained) {
		return err
	}
	// A cache saves a request to the server for each entry. It may be stale, so its errors mean nothing.
	if r.cached.fs != nil && r.cached.read(e, into) == nil {
		return nil
	}
	return r.direct.read(e, into)
}

func (r *entryReader) close() {
	r.cached.close()
	r.direct.close()
}

// halfFiles opens the halves of a journal when they are needed.
type halfFiles struct {
	fs    vfs.FS
	dir   string
	files [2]vfs.File
}

func (h *halfFiles) read(e *stored, into []byte) error {
	f, err := h.open(e.half)
	if err == nil {
		_, err = f.ReadAt(into, e.at)
	}
	gone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF)
	if gone || err == nil && crc32c.Sum(into) != e.sum {
		return fmt.Errorf("%w: %s", ErrChanged, filepath.Join(h.dir, Names[e.half]))
	}
	return err
}

func (h *halfFiles) open(half uint8) (vfs.File, error) {
	if h.files[half] == nil {
		f, err := h.fs.OpenFile(filepath.Join(h.dir, Names[half]), vfs.ReadOnly)
		if err != nil {
			return nil, err
		}
		h.files[half] = f
	}
	return h.files[half], nil
}

func (h *halfFiles) close() {
	for _, f := range h.files {
		if f != nil {
			_ = f.Close() // only read from
		}
	}
}
