package journal

import (
	"fmt"
	"io"

	"kaas/codec/batch"
	"kaas/internal/vfs"
)

// This file handles committed batches that a replay cannot write because the volume is full.
//
// Their log must open anyway, or retention could not free the space that they wait for. So the
// recovery reads the log through an overlay, as if the file had them, and then gives them to the
// active segment as buffered bytes. The journal stays until they are synced.

// UnwrittenError is the result of a replay that has written and synced all but the last batches of a log.
type UnwrittenError struct {
	File     string
	Position int64 // the file may have any part of Batches from here on, and nothing after them
	Batches  []byte
	Cause    error
}

func (e *UnwrittenError) Error() string {
	return fmt.Sprintf("offsets from %d on are only in the commit journal: %v", e.FirstOffset(), e.Cause)
}

func (e *UnwrittenError) Unwrap() error { return e.Cause }

// FirstOffset is the offset up to which the log's own files are synced.
func (e *UnwrittenError) FirstOffset() int64 { return batch.View(e.Batches).BaseOffset() }

// End is the position after the batches.
func (e *UnwrittenError) End() int64 { return e.Position + int64(len(e.Batches)) }

// Overlay returns a file system in which the file seems to have the batches.
func (e *UnwrittenError) Overlay(fsys vfs.FS) vfs.FS { return overlayFS{fsys, e} }

type overlayFS struct {
	vfs.FS
	unwritten *UnwrittenError
}

func (o overlayFS) Stat(name string) (vfs.Entry, error) {
	entry, err := o.FS.Stat(name)
	if err == nil && name == o.unwritten.File {
		entry.SizeBytes = o.unwritten.End()
	}
	return entry, err
}

// OpenFile leaves a direct read alone, since that asks what the disk has.
func (o overlayFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := o.FS.OpenFile(name, flag)
	if err != nil || name != o.unwritten.File || flag&vfs.Direct != 0 {
		return f, err
	}
	return overlayFile{f, o.unwritten}, nil
}

// Rename refuses to set the file aside or to replace it, which would leave the batches behind.
func (o overlayFS) Rename(from, to string) error {
	if from == o.unwritten.File || to == o.unwritten.File {
		return o.unwritten
	}
	return o.FS.Rename(from, to)
}

type overlayFile struct {
	vfs.File
	unwritten *UnwrittenError
}

func (f overlayFile) Size() (int64, error) { return f.unwritten.End(), nil }

// inFile returns the part of p that lies before the batches.
func (f overlayFile) inFile(p []byte, at int64) []byte {
	return p[:min(max(f.unwritten.Position-at, 0), int64(len(p)))]
}

func (f overlayFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(f.inFile(p, at), at)
	if err != nil || n == len(p) {
		return n, err
	}
	from := min(at+int64(n), f.unwritten.End()) - f.unwritten.Position
	n += copy(p[n:], f.unwritten.Batches[from:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt skips the batches. A recovery writes only bytes that it has read at the same position.
func (f overlayFile) WriteAt(p []byte, at int64) (int, error) {
	if n, err := f.File.WriteAt(f.inFile(p, at), at); err != nil {
		return n, err
	}
	return len(p), nil
}

// Truncate refuses to cut the log. The repair of such damage waits for space.
func (f overlayFile) Truncate(size int64) error {
	if size != f.unwritten.End() {
		return f.unwritten
	}
	return nil
}
