package journal

import (
	"bytes"
	"errors"
	"io"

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
	there, readErr := readFromDisk(fsys, name, at, len(b))
	if readErr != nil || !bytes.Equal(there, b) {
		return errors.Join(err, readErr)
	}
	return nil
}

// readFromDisk reads past the page cache, which may show bytes that a failed sync never wrote.
func readFromDisk(fsys vfs.FS, name string, at int64, length int) ([]byte, error) {
	f, err := fsys.OpenFile(name, vfs.ReadOnly|vfs.Direct)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read from
	skip := int(at % vfs.DirectAlignment)
	b := vfs.AlignedBytes(skip + length)
	n, err := f.ReadAt(b[:cap(b)], at-int64(skip))
	if n >= skip+length { // the file may end inside the last block
		return b[skip:], nil
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return nil, err
}
