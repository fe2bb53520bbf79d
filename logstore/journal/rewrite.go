package journal

import (
	"errors"

	"kaas/codec/batch"
	"kaas/internal/vfs"
)

// writeUnlessThere writes the batches b to the file f, which is called name. A full copy-on-write
// file system such as btrfs refuses to overwrite even equal bytes. That is no error if the disk has
// them already. Otherwise a full volume gives an *UnwrittenError, from the first batch that it lacks.
func writeUnlessThere(fsys vfs.FS, f vfs.File, name string, b []byte, at int64) error {
	_, err := f.WriteAt(b, at)
	if !vfs.IsFull(err) {
		return err
	}
	if syncErr := f.Datasync(); syncErr != nil {
		return errors.Join(err, syncErr)
	}
	if vfs.CheckOnDisk(fsys, name, vfs.ExpectBytes(at, b)) == nil {
		return nil
	}
	// The recovery point may lie between two batches of an entry.
	for len(b) > 0 {
		v, rest, batchErr := batch.Next(b)
		if batchErr != nil {
			return errors.Join(err, batchErr)
		}
		if vfs.CheckOnDisk(fsys, name, vfs.ExpectBytes(at, v)) != nil {
			return &UnwrittenError{File: name, Position: at, Batches: b, Cause: err}
		}
		b, at = rest, at+int64(len(v))
	}
	return nil
}

// addLater completes rest, which is part of the first of entries, with the others. It fails unless
// they follow each other without a gap up to the end of a file of this size.
func (c *Contents) addLater(rest *UnwrittenError, size int64, entries []stored) error {
	for _, e := range entries[1:] {
		if e.BaseOffset != entries[0].BaseOffset || e.Position != rest.End() {
			return rest.Cause
		}
		before := len(rest.Batches)
		rest.Batches = append(rest.Batches, make([]byte, e.n)...)
		if _, err := c.files[e.half].ReadAt(rest.Batches[before:], e.at); err != nil {
			return err
		}
	}
	if size > rest.End() {
		return rest.Cause
	}
	return nil
}
