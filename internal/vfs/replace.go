package vfs

import (
	"errors"
	"io/fs"
	"os"
)

// A file is replaced by writing a temporary file and renaming it. Readers see the old or the new
// content. So does a restart after a crash if the temporary file was synced; that file may then be
// left over.

// ReplaceCleanup says after which failures the temporary file is removed.
type ReplaceCleanup int

const (
	// RemoveOnFailure removes it if the write or the rename fails.
	RemoveOnFailure ReplaceCleanup = iota
	// RemoveIfIncomplete removes it only if the write fails, because a full disk needs the space.
	RemoveIfIncomplete
	// KeepTemporary leaves it for the next replacement to overwrite.
	KeepTemporary
)

// ReplaceOptions are the steps in which replacements differ.
type ReplaceOptions struct {
	// SyncDir is the directory to sync after the rename. Without it, a crash may undo the rename.
	SyncDir string
	Cleanup ReplaceCleanup
}

// Replace calls write, which must leave temporary complete and closed, and renames that to name.
// The file's mode and its sync are up to write.
func Replace(fsys FS, temporary, name string, o ReplaceOptions, write func() error) error {
	if err := write(); err != nil {
		if o.Cleanup == KeepTemporary {
			return err
		}
		return errors.Join(err, RemoveIfExists(fsys, temporary))
	}
	if err := fsys.Rename(temporary, name); err != nil {
		if o.Cleanup != RemoveOnFailure {
			return err
		}
		return errors.Join(err, RemoveIfExists(fsys, temporary))
	}
	if o.SyncDir == "" {
		return nil
	}
	return fsys.SyncDir(o.SyncDir)
}

// RemoveIfExists removes files in turn, up to the first error. A missing file is no error.
func RemoveIfExists(fsys FS, names ...string) error {
	for _, name := range names {
		if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// ReplaceFile is Replace for an empty file of package os, which it fills, syncs and closes.
func ReplaceFile(fsys FS, temporary *os.File, name string, content []byte, o ReplaceOptions) error {
	return Replace(fsys, temporary.Name(), name, o, func() error {
		_, err := temporary.Write(content)
		return errors.Join(err, temporary.Sync(), temporary.Close())
	})
}
