package vfs

import "io"

// Readable is the part of a File that reading needs. It may have no descriptor. ReadAt may block, and may be
// called from several goroutines at once. When it fills the buffer it returns no error, not even io.EOF.
type Readable interface {
	io.ReaderAt
	Size() (int64, error)
	Close() error
}
