//go:build linux

package filestore

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"sync"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// copyBuffers keep the checks of a large file's content from making garbage.
var copyBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// copyFile writes a whole file of at most maxBytes to a writer that does not fail.
func copyFile(to io.Writer, fsys vfs.FS, path string, maxBytes int64) error {
	file, err := fsys.OpenFile(path, vfs.ReadOnly)
	if err != nil {
		return err
	}
	size, err := file.Size()
	if err == nil && size > maxBytes {
		err = fmt.Errorf("%s has %d bytes; at most %d are read", path, size, maxBytes)
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	if growing, ok := to.(interface{ Grow(int) }); ok {
		growing.Grow(int(size))
	}
	buffer := copyBuffers.Get().(*[32 << 10]byte)
	defer copyBuffers.Put(buffer)
	for done := int64(0); done < size; {
		read, err := file.ReadAt(buffer[:min(size-done, int64(len(buffer)))], done)
		if err != nil && !errors.Is(err, io.EOF) {
			return errors.Join(err, file.Close())
		}
		_, _ = to.Write(buffer[:read]) // see above
		if done += int64(read); err != nil || read == 0 {
			break // shorter than it was a moment ago: what there is
		}
	}
	return file.Close()
}

// readFile reads a whole file of at most maxBytes.
func readFile(fsys vfs.FS, path string, maxBytes int64) ([]byte, error) {
	var content bytes.Buffer
	if err := copyFile(&content, fsys, path, maxBytes); err != nil {
		return nil, err
	}
	return content.Bytes(), nil
}

// fileSum is segmentSum of a resource file's content. A write checks that several times, so the hash
// must be fast. Its seed is random, and it is never stored.
func fileSum(fsys vfs.FS, path string) (uint64, error) {
	var hash maphash.Hash
	hash.SetSeed(lineSeed)
	err := copyFile(&hash, fsys, path, limits.ResourceFileBytes)
	return max(1, hash.Sum64()), err
}
