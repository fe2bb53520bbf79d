package vfs

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// On a full GlusterFS, a creation that fails still leaves the name. The file is listed and empty,
// but it stays unusable when there is space again: an open with O_TRUNC gets ESTALE, and after any
// other open, the first call gets ENOENT. It can only be removed or replaced.

// errUnknownFile is ENOENT from a call that changes or closes an open file. It does not match
// fs.ErrNotExist, which many callers take for harmless.
var errUnknownFile = fmt.Errorf("%w: the volume does not know the open file", unix.EIO)

func isUnknown(err error) bool { return errors.Is(err, errUnknownFile) || errors.Is(err, unix.ESTALE) }

// HalfCreates reports whether dir is on GlusterFS, or on a simulated network volume. Elsewhere ESTALE
// means that another machine has replaced the file, and its cached size proves nothing.
func HalfCreates(fsys FS, dir string) bool {
	if !Network(dir) {
		return fsys.OnNetwork(dir)
	}
	return FindMount(MountInfo(dir)).Kind == GlusterFS
}

// GlusterFS is the type of its mounts.
const GlusterFS = "fuse.glusterfs"

// ReplaceHalfCreated wraps fsys. When an open or a close meets such a file, it still fails, but
// first puts an ordinary empty file in its place. So the caller's next attempt works.
func ReplaceHalfCreated(fsys FS) FS { return replacingFS{fsys} }

type replacingFS struct{ FS }

func (r replacingFS) OpenFile(name string, flag Flag) (File, error) {
	f, err := r.FS.OpenFile(name, flag)
	if err != nil {
		return nil, r.after(name, err)
	}
	return &replacingFile{f, r, name}, nil
}

type replacingFile struct {
	File
	fs   replacingFS
	name string
}

func (f *replacingFile) Close() error { return f.fs.after(f.name, f.File.Close()) }

// replacements keeps a second caller from replacing the file that the first has made.
var replacements sync.Mutex

// after returns the result of a call on name.
func (r replacingFS) after(name string, cause error) error {
	if !isUnknown(cause) {
		return cause
	}
	replacements.Lock()
	defer replacements.Unlock()
	if !r.isHalfCreated(name) {
		return cause
	}
	// An earlier attempt may have left its temporary file half created too.
	if err := RemoveIfExists(r, name+".tmp"); err != nil {
		return errors.Join(cause, err)
	}
	return errors.Join(cause, WriteFileAtomic(r.FS, name, filepath.Dir(name), nil))
}

// isHalfCreated opens the file again, because the name may belong to another one by now.
func (r replacingFS) isHalfCreated(name string) bool {
	if entry, err := r.Stat(name); err != nil || entry.Dir || entry.SizeBytes > 0 {
		return false
	}
	f, err := ShareErrors(r.FS, true, nil).OpenFile(name, 0)
	if err == nil {
		err = errors.Join(f.Datasync(), f.Close())
	}
	return isUnknown(err)
}

// HalfCreate leaves such a file in a recording Mem.
func (m *Mem) HalfCreate(name string) error {
	f, err := m.OpenFile(name, Create|Exclusive)
	if err != nil {
		return err
	}
	err = f.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	f.(*memFile).node.halfCreated = true
	return err
}
