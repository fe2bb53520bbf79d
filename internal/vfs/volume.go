package vfs

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A Volume reads and creates small files that other machines write too. The client of a network
// volume caches contents, sizes and the absence of names, often for 30 s. These methods ask the
// server instead.

// BlockBytes is the unit of a direct read or write.
const BlockBytes = DirectAlignment

// Volume is a mounted file system.
type Volume struct {
	// FS is OS, or a wrapper around it that injects faults.
	FS FS
	// Local says that the page cache is coherent, because no other machine mounts the file system.
	Local bool
}

// VolumeAt returns the volume that holds dir. A file system of unknown type is not taken for local.
func VolumeAt(fsys FS, dir string) Volume {
	var st unix.Statfs_t
	inMemory := unix.Statfs(dir, &st) == nil && st.Type == unix.TMPFS_MAGIC
	return Volume{FS: fsys, Local: (inMemory || Local(dir)) && !fsys.OnNetwork(dir)}
}

// Revalidate makes the next lookup of name ask the server whether it exists and how large it is.
// It changes nothing. Errors are left to that lookup.
func (v Volume) Revalidate(name string) {
	if v.Local {
		return
	}
	// NFS compares a directory's attributes when it is opened, and drops its names if they differ.
	dir := filepath.Dir(name)
	if fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err == nil {
		_ = unix.Close(fd)
	} else if IsAbsent(err) && dir != name {
		v.Revalidate(dir) // its absence may be cached too
	}
	// FUSE looks a name up again before it is created. The link always fails, as its source is a directory.
	_ = unix.Linkat(unix.AT_FDCWD, dir, unix.AT_FDCWD, name, 0)
}

// Retry calls use, and once more after Revalidate if it reports that name does not exist.
func (v Volume) Retry(name string, use func() error) error {
	err := use()
	if v.Local || !IsAbsent(err) {
		return err
	}
	v.Revalidate(name)
	return use()
}

// IsAbsent reports whether an error says that a file does not exist, or was removed by another machine.
func IsAbsent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESTALE) }

// Open opens a file for reads and writes of aligned blocks, which other machines see at once.
func (v Volume) Open(name string, flag Flag) (f File, err error) {
	if !v.Local {
		flag |= Direct
	}
	err = v.Retry(name, func() (err error) {
		f, err = v.FS.OpenFile(name, flag)
		return err
	})
	return f, err
}

// ReadBlocks reads into an aligned buffer until it is full or the file ends. It does not allocate.
func ReadBlocks(f File, buffer []byte, position int64) (n int, err error) {
	for n < len(buffer) && n%BlockBytes == 0 { // a direct read cannot continue inside a block
		read, err := Pread(f.FD(), buffer[n:], position+int64(n))
		if err != nil || read == 0 {
			return n, err
		}
		n += read
	}
	return n, nil
}

// ReadFile returns the present content of a file that may have been replaced.
func (v Volume) ReadFile(name string, maxBytes int) ([]byte, error) {
	v.Revalidate(name)
	f, err := v.Open(name, ReadOnly)
	if err != nil {
		return nil, err
	}
	var content []byte
	for buffer, n := AlignedBytes(16*BlockBytes), -1; err == nil && (n < 0 || n == len(buffer)); {
		n, err = ReadBlocks(f, buffer, int64(len(content)))
		if content = append(content, buffer[:n]...); len(content) > maxBytes {
			err = fmt.Errorf("larger than %d bytes", maxBytes)
		}
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, &fs.PathError{Op: "read", Path: name, Err: err}
	}
	return content, nil
}

// List returns the present entries of a directory, or none if it does not exist. Later lookups of
// these entries may still need Revalidate.
func (v Volume) List(dir string) (entries []Entry, err error) {
	err = v.Retry(dir, func() (err error) {
		entries, err = v.FS.List(dir)
		return err
	})
	if IsAbsent(err) {
		return nil, nil
	}
	return entries, err
}

// Exists reports whether name exists at present.
func (v Volume) Exists(name string) (bool, error) {
	v.Revalidate(name)
	_, err := v.FS.Stat(name)
	if IsAbsent(err) {
		return false, nil
	}
	return err == nil, err
}

// MakeDir durably creates a directory whose parent exists. Others may do so at the same time.
func (v Volume) MakeDir(dir string) error {
	if exists, err := v.Exists(dir); exists || err != nil {
		return err
	}
	if err := v.Change(dir, func() error { return v.FS.Mkdir(dir) }); err != nil {
		// Not every file system reports the loss of the race as EEXIST.
		if exists, _ := v.Exists(dir); !exists {
			return err
		}
	}
	return v.FS.SyncDir(filepath.Dir(dir))
}

// Remove removes a file or an empty directory, if it exists.
func (v Volume) Remove(name string) error {
	if err := v.Retry(name, func() error { return v.FS.Remove(name) }); !IsAbsent(err) {
		return err
	}
	return nil
}

// WriteSynced writes content at the start of a file and syncs it.
func (v Volume) WriteSynced(name string, flag Flag, content []byte) error {
	f, err := v.FS.OpenFile(name, flag)
	if err != nil {
		return err
	}
	return WriteAndClose(f, content)
}

// PutIfAbsent durably creates a file with all of its content, unless the name exists. The caller
// reads the file to learn whose content it has.
func (v Volume) PutIfAbsent(name string, content []byte, mode fs.FileMode) error {
	if exists, err := v.Exists(name); exists || err != nil {
		return err
	}
	temporary := name + "." + rand.Text() + ".tmp"
	var f File
	err := v.Change(temporary, func() (err error) {
		f, err = v.FS.OpenFile(temporary, Create|Exclusive)
		return err
	})
	if err != nil {
		if f != nil {
			err = errors.Join(err, f.Close(), v.Remove(temporary))
		}
		return err
	}
	// Some volumes have fixed modes. There the mount's options decide who may read the file.
	_ = unix.Fchmod(f.FD(), uint32(mode.Perm()))
	if err = WriteAndClose(f, content); err == nil {
		if err = v.Change(name, func() error { return os.Link(temporary, name) }); err != nil {
			if exists, _ := v.Exists(name); exists {
				err = nil
			}
		}
	}
	removeErr := v.Change(temporary, func() error { return v.Remove(temporary) })
	return errors.Join(err, removeErr, v.FS.SyncDir(filepath.Dir(name)))
}
