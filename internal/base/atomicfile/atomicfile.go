// Package atomicfile replaces a file by writing a temporary file and renaming it. Readers see the
// old or the new content. So does a restart after a crash if the temporary file was synced; that
// file may then be left over.
//
// It does not import vfs, because the client commands also use it on macOS and Windows.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
)

// FS is the part of vfs.FS that a replacement needs.
type FS interface {
	Rename(from, to string) error
	Remove(name string) error
	SyncDir(dir string) error
}

// Cleanup says after which failures the temporary file is removed.
type Cleanup int

const (
	// RemoveOnFailure removes it if the write or the rename fails.
	RemoveOnFailure Cleanup = iota
	// RemoveIfIncomplete removes it only if the write fails, because a full disk needs the space.
	RemoveIfIncomplete
	// Keep leaves it for the next replacement to overwrite.
	Keep
)

// Options are the steps in which replacements differ.
type Options struct {
	// SyncDir is the directory to sync after the rename. Without it, a crash may undo the rename.
	SyncDir string
	Cleanup Cleanup
}

// Replace calls write, which must leave temporary complete and closed, and renames that to name.
// The file's mode and its sync are up to write.
func Replace(fsys FS, temporary, name string, o Options, write func() error) error {
	if err := write(); err != nil {
		if o.Cleanup == Keep {
			return err
		}
		return errors.Join(err, remove(fsys, temporary))
	}
	if err := fsys.Rename(temporary, name); err != nil {
		if o.Cleanup != RemoveOnFailure {
			return err
		}
		return errors.Join(err, remove(fsys, temporary))
	}
	if o.SyncDir == "" {
		return nil
	}
	return fsys.SyncDir(o.SyncDir)
}

func remove(fsys FS, name string) error {
	if err := fsys.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Write is Replace for an empty file of package os, which it fills, syncs and closes.
func Write(fsys FS, temporary *os.File, name string, content []byte, o Options) error {
	return Replace(fsys, temporary.Name(), name, o, func() error {
		_, err := temporary.Write(content)
		return errors.Join(err, temporary.Sync(), temporary.Close())
	})
}

// OS is the operating system's file system, for callers that do not use vfs.
var OS FS = osFS{}

type osFS struct{}

func (osFS) Rename(from, to string) error { return os.Rename(from, to) }
func (osFS) Remove(name string) error     { return os.Remove(name) }

func (osFS) SyncDir(name string) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
