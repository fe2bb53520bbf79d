package doctor

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// readOnlyFS refuses all changes, and leaves access times alone where the user may ask for that.
type readOnlyFS struct{ vfs.FS }

func readOnly(fsys vfs.FS) vfs.FS {
	return readOnlyFS{&vfs.Faulty{FS: fsys, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpOpen {
			return nil
		}
		return unix.EROFS
	}}}
}

func (r readOnlyFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	return r.FS.OpenFile(name, flag&vfs.Direct|vfs.ReadOnly)
}

// Revalidate would set the times of the directory.
func (readOnlyFS) Revalidate(string) error { return nil }

// SyncDir is what a broker does before it acts on entries of the assignment that it has found.
func (readOnlyFS) SyncDir(string) error { return nil }

func (readOnlyFS) List(dir string) (entries []vfs.Entry, err error) {
	f, err := os.OpenFile(dir, unix.O_DIRECTORY|unix.O_NOATIME, 0)
	if errors.Is(err, unix.EPERM) {
		f, err = os.OpenFile(dir, unix.O_DIRECTORY, 0)
	}
	if err != nil {
		return nil, err
	}
	found, err := f.ReadDir(-1)
	for _, e := range found {
		entry := vfs.Entry{Name: e.Name(), Dir: e.IsDir(), Link: e.Type()&fs.ModeSymlink != 0}
		if entry.Link {
			target, err := os.Stat(filepath.Join(dir, e.Name()))
			entry.Dir = err == nil && target.IsDir()
		}
		entries = append(entries, entry)
	}
	slices.SortFunc(entries, func(a, b vfs.Entry) int { return strings.Compare(a.Name, b.Name) })
	return entries, errors.Join(err, f.Close())
}

// isLocked reports whether a broker has a log directory. It takes no lock.
func isLocked(fsys vfs.FS, dir string) bool {
	f, err := fsys.OpenFile(filepath.Join(dir, layout.LockName), vfs.ReadOnly)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // only read from
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(uintptr(f.FD()), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// keepingFS keeps the original of each file below root that is replaced, removed or written. The
// original is a hard link below copies, and a write goes to a new copy of the file. So no file that
// existed before, and no other link to it, ever changes.
type keepingFS struct {
	vfs.FS
	root, copies string
	own          map[string]bool // files that this repair has made
	used         bool
}

func (k *keepingFS) keep(name string) error {
	if k.own[name] {
		return nil
	}
	if _, err := k.FS.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	relative, err := filepath.Rel(k.root, name)
	if err != nil {
		return err
	}
	kept := filepath.Join(k.copies, relative)
	if err = k.makeDir(filepath.Dir(kept)); err == nil {
		if err = k.FS.Link(name, kept); err != nil && !errors.Is(err, fs.ErrExist) {
			err = k.copyFile(name, kept) // another file system, or one without links
		} else {
			err = k.FS.SyncDir(filepath.Dir(kept))
		}
	}
	if err != nil {
		return fmt.Errorf("cannot keep a copy of %s: %w", name, err)
	}
	k.used = true
	return nil
}

func (k *keepingFS) makeDir(dir string) error {
	if _, err := k.FS.Stat(dir); err == nil || dir == k.root {
		return err
	}
	if err := k.makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	return errors.Join(k.Mkdir(dir), k.FS.SyncDir(filepath.Dir(dir)))
}

// inheritOwner gives what root has made to the owner of its directory, or the broker could not write it.
func inheritOwner(name string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	var parent unix.Stat_t
	if err := unix.Stat(filepath.Dir(name), &parent); err != nil || parent.Uid == 0 {
		return err
	}
	return os.Lchown(name, int(parent.Uid), int(parent.Gid))
}

// copyFile durably replaces to, which may be from, with a copy.
func (k *keepingFS) copyFile(from, to string) error {
	f, err := k.FS.OpenFile(from, vfs.ReadOnly)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read from
	size, err := f.Size()
	if err != nil {
		return err
	}
	temporary := to + layout.TemporarySuffix
	if err := k.FS.RemoveAll(temporary); err != nil {
		return err
	}
	options := vfs.ReplaceOptions{SyncDir: filepath.Dir(to)}
	return vfs.Replace(k.FS, temporary, to, options, func() error {
		err := vfs.CopyRange(k.FS, temporary, f, 0, size, func(int) error { return nil })
		if err != nil {
			return err
		}
		return inheritOwner(temporary)
	})
}

func (k *keepingFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	// A copy of the lock file would not be locked.
	if flag&vfs.ReadOnly != 0 || k.own[name] || filepath.Base(name) == layout.LockName {
		return k.FS.OpenFile(name, flag)
	}
	if flag&vfs.Truncate != 0 {
		if err := vfs.RemoveIfExists(k, name); err != nil {
			return nil, err
		}
	}
	f, err := k.FS.OpenFile(name, vfs.ReadOnly)
	if err == nil {
		return &copyOnWrite{File: f, fs: k, name: name}, nil
	}
	if !errors.Is(err, fs.ErrNotExist) || flag&vfs.Create == 0 {
		return nil, err
	}
	if f, err = k.FS.OpenFile(name, flag); err != nil {
		return nil, err
	}
	k.own[name] = true
	if err := inheritOwner(name); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (k *keepingFS) Mkdir(name string) error {
	if err := k.FS.Mkdir(name); err != nil {
		return err
	}
	return inheritOwner(name)
}

func (k *keepingFS) Remove(name string) error {
	if err := k.keep(name); err != nil {
		return err
	}
	delete(k.own, name)
	return k.FS.Remove(name)
}

func (k *keepingFS) Rename(from, to string) error {
	if err := errors.Join(k.keep(from), k.keep(to)); err != nil {
		return err
	}
	if err := k.FS.Rename(from, to); err != nil {
		return err
	}
	k.own[to], k.own[from] = k.own[from], false
	return nil
}

// copyOnWrite is open for reading until a write would change the file.
type copyOnWrite struct {
	vfs.File
	fs     *keepingFS
	name   string
	copied bool
}

func (c *copyOnWrite) detach() error {
	if c.copied {
		return nil
	}
	if err := c.fs.keep(c.name); err != nil {
		return err
	}
	if err := c.fs.copyFile(c.name, c.name); err != nil {
		return err
	}
	f, err := c.fs.FS.OpenFile(c.name, 0)
	if err != nil {
		return err
	}
	old := c.File
	c.File, c.copied, c.fs.own[c.name] = f, true, true
	return old.Close()
}

func (c *copyOnWrite) WriteAt(p []byte, at int64) (int, error) {
	there := make([]byte, len(p))
	if n, _ := c.File.ReadAt(there, at); n == len(p) && bytes.Equal(there, p) { // what cannot be read is written
		return n, nil
	}
	if err := c.detach(); err != nil {
		return 0, err
	}
	return c.File.WriteAt(p, at)
}

func (c *copyOnWrite) Truncate(size int64) error {
	if now, err := c.File.Size(); err != nil || now == size {
		return err
	}
	if err := c.detach(); err != nil {
		return err
	}
	return c.File.Truncate(size)
}
