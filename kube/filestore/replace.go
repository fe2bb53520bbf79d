//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/meta"
)

// replaceUnchanged gives the staged file its name, unless the user has written the file since it was
// read. The writer then gets a conflict, and the next scan takes the edit in. known is nil for a new file.
//
// A check followed by a rename would overwrite an edit that comes between them, and on a busy disk
// the rename can wait behind that very edit. So the files are exchanged, and the displaced one is
// checked again. Network volumes get a plain rename, because they refuse or may ignore the flags of
// renameat2. So do other file systems that refuse them.
func replaceUnchanged(fsys vfs.FS, path string, known, staged *resourceFile) error {
	if vfs.IsOS(fsys) && !fsys.OnNetwork(filepath.Dir(path)) {
		if known != nil { // for a new file, the rename itself checks
			if err := stillAsRead(fsys, path, known); err != nil {
				return err
			}
		}
		if err := exchangeUnchanged(path, known, staged); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	if err := stillAsRead(fsys, path, known); err != nil {
		return err
	}
	return fsys.Rename(tempName(path), path)
}

// exchangeUnchanged may leave a temporary file after an error. It never has the newest edit.
func exchangeUnchanged(path string, known, staged *resourceFile) error {
	temp := tempName(path)
	rename := func(flags uint) error {
		return unix.Renameat2(unix.AT_FDCWD, temp, unix.AT_FDCWD, path, flags)
	}
	flags := uint(unix.RENAME_EXCHANGE)
	if known == nil {
		flags = unix.RENAME_NOREPLACE
	}
	err := rename(flags)
	switch {
	case errors.Is(err, unix.EEXIST), errors.Is(err, unix.ENOENT):
		return changedConcurrently(path)
	case errors.Is(err, unix.EINVAL):
		return errors.ErrUnsupported
	case err != nil:
		return &fs.PathError{Op: "rename", Path: path, Err: err}
	case known == nil:
		return nil
	case stillAsRead(vfs.OS, temp, known) == nil:
		return vfs.OS.Remove(temp)
	}
	// Put the edit back. If that displaces an even newer one, it goes back in turn.
	err = rename(unix.RENAME_EXCHANGE)
	if err == nil && stillAsRead(vfs.OS, temp, staged) != nil {
		err = rename(0)
	}
	return errors.Join(changedConcurrently(path), ignoreMissing(err))
}

// stillAsRead returns a conflict unless the file has the known content, or is missing as expected.
func stillAsRead(fsys vfs.FS, path string, known *resourceFile) error {
	sum, err := fileSum(fsys, path)
	switch {
	case known == nil && errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && known != nil && sum == known.sum:
		return nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	}
	return changedConcurrently(path)
}

func changedConcurrently(path string) error {
	return fmt.Errorf("%s was changed concurrently: %w", path, meta.ErrConflict)
}
