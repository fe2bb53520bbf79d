package journal

import (
	"errors"

	"kaas/internal/base/readback"
	"kaas/internal/base/vfs"
)

// writeUnlessThere writes b to the file f, which is called name. A full copy-on-write file system such as btrfs refuses to overwrite
// even equal bytes. That is no error if the disk has them already, as it does when only the process was killed.
func writeUnlessThere(fsys vfs.FS, f vfs.File, name string, b []byte, at int64) error {
	_, err := f.WriteAt(b, at)
	if !vfs.IsFull(err) {
		return err
	}
	if syncErr := f.Datasync(); syncErr != nil {
		return errors.Join(err, syncErr)
	}
	if readErr := readback.Check(fsys, name, readback.Bytes(at, b)); readErr != nil {
		return errors.Join(err, readErr)
	}
	return nil
}
