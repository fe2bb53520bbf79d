package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// A client of CephFS cannot cache a directory while its entries change. Each path that leads
// through it then costs a request to the MDS, and in a takeover those outnumber the changes.
// A call that starts at the descriptor of a directory walks no path.

// pins belongs to OS, so that it also serves the file systems that wrap OS.
var pins = pinTable{dirs: map[string]*pinnedDir{}}

type pinTable struct {
	// size is len(dirs). It keeps calls from taking the lock while nothing is pinned.
	size atomic.Int64

	mu sync.Mutex
	// +checklocks:mu
	dirs map[string]*pinnedDir
}

type pinnedDir struct {
	fd   int
	pins int // guarded by pinTable.mu
	// users counts the table and the calls under way.
	users atomic.Int64
}

// Pin makes OS reach a directory and its entries through a descriptor until unpin is called. The
// path must be clean, and keep naming this directory meanwhile. If it cannot be opened, Pin does
// nothing, and the calls that follow report why.
func Pin(dir string) (unpin func()) {
	fd, err := openAt(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC)
	if err != nil {
		return func() {}
	}
	opened := &pinnedDir{fd: fd}
	opened.users.Store(1)
	defer opened.release()
	pins.add(dir, opened)
	return func() { pins.remove(dir).release() }
}

func (t *pinTable) add(dir string, opened *pinnedDir) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.dirs[dir] == nil {
		t.dirs[dir] = opened
		opened.users.Add(1)
		t.size.Add(1)
	}
	t.dirs[dir].pins++
}

// remove returns the directory if that was its last pin.
func (t *pinTable) remove(dir string) *pinnedDir {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.dirs[dir]
	d.pins--
	if d.pins > 0 {
		return nil
	}
	delete(t.dirs, dir)
	t.size.Add(-1)
	return d
}

// find returns the pinned directory in which a name starts, or nil, and the rest of the name.
func (t *pinTable) find(name string) (*pinnedDir, string) {
	if t.size.Load() == 0 {
		return nil, name
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	d, rest := t.dirs[name], "."
	if parent, base := filepath.Split(name); d == nil && parent != "" && base != "" {
		d, rest = t.dirs[parent[:len(parent)-1]], base
	}
	if d == nil {
		return nil, name
	}
	d.users.Add(1)
	return d, rest
}

func (d *pinnedDir) descriptor() int {
	if d == nil {
		return unix.AT_FDCWD
	}
	return d.fd
}

func (d *pinnedDir) release() {
	if d != nil && d.users.Add(-1) == 0 {
		_ = unix.Close(d.fd) // nothing is written through O_PATH
	}
}

// at is atPinned with retryStale.
func at(name string, call func(dir int, rest string) error) error {
	return retryStale(func() error { return atPinned(name, call) })
}

// atPinned makes a system call of the openat family, again if it is interrupted.
func atPinned(name string, call func(dir int, rest string) error) error {
	d, rest := pins.find(name)
	defer d.release()
	for {
		if err := call(d.descriptor(), rest); err != unix.EINTR {
			return err
		}
	}
}

// atBoth is atPinned for a call with two names.
func atBoth(from, to string, call func(fromDir int, from string, toDir int, to string) error) error {
	return atPinned(from, func(fromDir int, from string) error {
		return atPinned(to, func(toDir int, to string) error { return call(fromDir, from, toDir, to) })
	})
}

func openAt(name string, mode int) (fd int, err error) {
	err = at(name, func(dir int, rest string) (err error) {
		fd, err = unix.Openat(dir, rest, mode, openMode)
		return err
	})
	return fd, err
}

func openDir(name string) (*os.File, error) {
	fd, err := openAt(name, unix.O_RDONLY|unix.O_CLOEXEC)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}
