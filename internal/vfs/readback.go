package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"

	"kaas/internal/crc32c"
)

// CheckOnDisk checks that a disk holds what the page cache shows, and EnsureOnDisk replaces a file
// of which that is not true.
//
// After a failed write-back, Linux keeps the pages readable and marks them clean. Writing the same
// bytes again does not always help. On ext4 in Linux 6.12, the blocks stay in unwritten extents
// while the cached pages count as allocated. Every later write and sync of those pages succeeds,
// and they read as zeros once they have left the cache. This outlives the process that saw the
// error. FADV_DONTNEED is no remedy: it skips pages that are mapped or in a socket, and it may drop
// the only copy.
//
// So code that goes on with a file after a failure, or after another process, reads it back with
// O_DIRECT. It compares with a checksum of the intended bytes, because the cache may lose them at
// any time and then agrees with the disk. A new file has none of that history.

const (
	readbackChunkBytes = 1 << 20
	// smallestBlockBytes is a lower bound of the file systems' block sizes.
	smallestBlockBytes = 512
)

// ErrDiskDiffers says that the disk lacks bytes of a file, or cannot be shown to have them.
var ErrDiskDiffers = errors.New("the disk does not return what was written")

var errCached = fmt.Errorf("%w: the volume refuses O_DIRECT and keeps the pages cached", ErrDiskDiffers)

// ExpectedBytes describes bytes that a file should hold. The zero value expects nothing.
type ExpectedBytes struct{ runs []expectedRun }

type expectedRun struct {
	from, to int64
	sum      uint32
}

// ExpectBytes expects b at a position.
func ExpectBytes(position int64, b []byte) ExpectedBytes {
	var e ExpectedBytes
	e.Add(position, b)
	return e
}

// Add also expects b at a position. It does not keep b.
func (e *ExpectedBytes) Add(position int64, b []byte) {
	if len(b) == 0 {
		return
	}
	if len(e.runs) == 0 || e.runs[len(e.runs)-1].to != position {
		e.runs = append(e.runs, expectedRun{from: position, to: position})
	}
	last := &e.runs[len(e.runs)-1]
	last.to += int64(len(b))
	last.sum = crc32c.Update(last.sum, b)
}

// CheckOnDisk reads the expected bytes past the page cache, and returns ErrDiskDiffers if they are not there.
// It does not replace a sync, since a disk also answers from its volatile cache.
func CheckOnDisk(fsys FS, name string, want ExpectedBytes) error {
	if len(want.runs) == 0 {
		return nil
	}
	err := checkExpected(fsys, name, readDirect, want)
	if Refused(err) {
		err = checkExpected(fsys, name, readAfterEviction, want)
	}
	return err
}

// readMethod is how a file is read.
type readMethod int

const (
	readDirect readMethod = iota
	readAfterEviction
	readThroughCache
)

func checkExpected(fsys FS, name string, how readMethod, want ExpectedBytes) error {
	flag := ReadOnly
	if how == readDirect {
		flag |= Direct
	}
	f, err := fsys.OpenFile(name, flag)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read from
	if how == readAfterEviction && !evict(f) {
		return fmt.Errorf("%s: %w", name, errCached)
	}
	for _, r := range want.runs {
		if err := r.compare(f); err != nil {
			return fmt.Errorf("%s, bytes %d to %d: %w", name, r.from, r.to, err)
		}
	}
	return nil
}

func (r expectedRun) compare(f File) error {
	first := r.from - r.from%DirectAlignment
	buffer := AlignedBytes(int(min(r.to-first, readbackChunkBytes)))
	buffer = buffer[:cap(buffer)]
	var sum uint32
	var chunk []byte
	for at := first; at < r.to; at += int64(len(buffer)) {
		chunk = buffer[:min(r.to-at, int64(len(buffer)))]
		if err := readAtLeast(f, buffer, at, len(chunk)); err != nil {
			return err
		}
		sum = crc32c.Update(sum, chunk[max(r.from-at, 0):])
	}
	if sum != r.sum {
		return ErrDiskDiffers
	}
	// An unwritten block reads as zeros. If just that is expected of the last one, the comparison
	// has proved nothing, and the next append to it would be lost.
	lastBlock := chunk[(len(chunk)-1)/smallestBlockBytes*smallestBlockBytes:]
	if len(bytes.TrimLeft(lastBlock, "\x00")) == 0 && isUnwritten(f, r.to-1) {
		return fmt.Errorf("%w: the last block is in an unwritten extent", ErrDiskDiffers)
	}
	return nil
}

// readAtLeast reads the whole blocks that hold the first count bytes at a position.
func readAtLeast(f File, buffer []byte, at int64, count int) error {
	blocks := (count + DirectAlignment - 1) / DirectAlignment
	n, err := f.ReadAt(buffer[:blocks*DirectAlignment], at)
	switch {
	case n >= count: // the file may end inside the last block
		return nil
	case errors.Is(err, io.EOF), n > 0 && Refused(err): // a read after that end is not aligned
		return fmt.Errorf("%w: the file ends at byte %d or before", ErrDiskDiffers, at+int64(n))
	case errors.Is(err, unix.EIO): // a failed write can leave a sector unreadable
		return fmt.Errorf("%w: %w", ErrDiskDiffers, err)
	}
	return err
}
