package vfs

import (
	"errors"
	"io"

	"golang.org/x/sys/unix"
)

// Uncached returns a view of fsys for reading what another machine has written. Listings, and the
// sizes and contents of files that are opened ReadOnly, come from the server. Reads need no
// alignment. The size of an open file is the one that it had when it was opened.
//
// It cannot make the client forget that a name was absent; Volume does that.
func Uncached(fsys FS) FS { return uncachedFS{fsys} }

type uncachedFS struct{ FS }

func (u uncachedFS) List(dir string) ([]Entry, error) {
	if err := u.Revalidate(dir); err != nil {
		return nil, err
	}
	return u.FS.List(dir)
}

func (u uncachedFS) OpenFile(name string, flag Flag) (File, error) {
	if flag&ReadOnly == 0 {
		return u.FS.OpenFile(name, flag)
	}
	f, err := u.FS.OpenFile(name, flag|Direct)
	if err != nil {
		return nil, err
	}
	// FUSE ends even a direct read at the cached size, so the size is fetched first.
	var x unix.Statx_t
	if err := unix.Statx(f.FD(), "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_SIZE, &x); err != nil {
		return nil, errors.Join(pathError("statx", name, err), f.Close())
	}
	return &uncachedFile{f, int64(x.Size)}, nil
}

type uncachedFile struct {
	File
	size int64
}

func (f *uncachedFile) Size() (int64, error) { return f.size, nil }

func (f *uncachedFile) ReadAt(p []byte, off int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	skip := int(off % DirectAlignment)
	b := AlignedBytes(skip + len(p))
	n, err := f.File.ReadAt(b[:cap(b)], off-int64(skip))
	if n >= len(b) {
		return copy(p, b[skip:]), nil
	}
	if n%DirectAlignment != 0 && Refused(err) { // the read behind the end of the file was not aligned
		err = io.EOF
	}
	return copy(p, b[min(skip, n):n]), err
}
