package volume

import (
	"io/fs"
	"path/filepath"

	"kaas/internal/vfs"
)

// FS returns a file system that changes nothing after the guard has failed, and that reads the
// fence before each rename, removal and truncation. It takes no locks on network volumes, where the
// lock of a dead node stays for minutes. network says that some log directory is on one.
func (g *FenceGuard) FS(base vfs.FS, network bool) vfs.FS {
	return &fencedFS{base, g, g.Confirm, network}
}

// AppendFS is FS without the reads of the fence. It is for the append path, which may run on an
// event loop and destroys nothing that was acknowledged.
func (g *FenceGuard) AppendFS(base vfs.FS, network bool) vfs.FS {
	return &fencedFS{base, g, g.Err, network}
}

type fencedFS struct {
	vfs.FS
	guard      *FenceGuard
	mayDestroy func() error
	network    bool
}

func fenceError(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

func (f *fencedFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	if err := f.guard.Err(); err != nil && flag&(vfs.Create|vfs.Truncate) != 0 {
		return nil, fenceError("open", name, err)
	}
	file, err := f.FS.OpenFile(name, flag)
	if err != nil || flag&vfs.ReadOnly != 0 {
		return file, err
	}
	return &fencedFile{file, f, name}, nil
}

func (f *fencedFS) Rename(from, to string) error {
	if err := f.mayDestroy(); err != nil {
		return fenceError("rename", from, err)
	}
	return f.FS.Rename(from, to)
}

func (f *fencedFS) Remove(name string) error {
	if err := f.mayDestroy(); err != nil {
		return fenceError("remove", name, err)
	}
	return f.FS.Remove(name)
}

func (f *fencedFS) RemoveAll(name string) error {
	if err := f.mayDestroy(); err != nil {
		return fenceError("remove", name, err)
	}
	return f.FS.RemoveAll(name)
}

func (f *fencedFS) Link(from, to string) error {
	if err := f.guard.Err(); err != nil {
		return fenceError("link", from, err)
	}
	return f.FS.Link(from, to)
}

func (f *fencedFS) Mkdir(name string) error {
	if err := f.guard.Err(); err != nil {
		return fenceError("mkdir", name, err)
	}
	return f.FS.Mkdir(name)
}

func (f *fencedFS) MkdirAll(name string) error {
	if err := f.guard.Err(); err != nil {
		return fenceError("mkdir", name, err)
	}
	return f.FS.MkdirAll(name)
}

func (f *fencedFS) Lock(name string) (vfs.Lock, error) {
	if f.OnNetwork(filepath.Dir(name)) {
		return noLock{}, nil
	}
	return f.FS.Lock(name)
}

type noLock struct{}

func (noLock) Unlock() error { return nil }

type fencedFile struct {
	vfs.File
	fs   *fencedFS
	name string
}

func (f *fencedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.fs.guard.Err(); err != nil {
		return 0, fenceError("pwrite", f.name, err)
	}
	return f.File.WriteAt(p, off)
}

func (f *fencedFile) WriteSync(p []byte, off int64) error {
	if err := f.fs.guard.Err(); err != nil {
		return fenceError("pwritev2", f.name, err)
	}
	if !f.fs.network {
		return f.File.WriteSync(p, off)
	}
	// A FUSE file system with direct_io gets RWF_DSYNC only as a flag of the write, which it may
	// ignore. On NFS the sync that follows a direct write sends nothing.
	if _, err := f.File.WriteAt(p, off); err != nil {
		return err
	}
	return f.File.Datasync()
}

// Linked does not ask a network volume. That would cost a request in each commit round, and a write
// to a file that another node has removed fails there anyway.
func (f *fencedFile) Linked() (bool, error) {
	if f.fs.network {
		return true, nil
	}
	return f.File.Linked()
}

func (f *fencedFile) Allocate(from, to int64) error {
	if err := f.fs.guard.Err(); err != nil {
		return fenceError("fallocate", f.name, err)
	}
	return f.File.Allocate(from, to)
}

func (f *fencedFile) Truncate(size int64) error {
	if err := f.fs.mayDestroy(); err != nil {
		return fenceError("truncate", f.name, err)
	}
	return f.File.Truncate(size)
}
