package logfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/vfs"
)

// ErrWouldBlock says that a read has to wait for a disk.
var ErrWouldBlock = errors.New("read would block")

// lookupBytes is what a lookup reads of a header: base offset, length, epoch, magic, CRC, attributes, last offset delta.
const lookupBytes = 27

// HeaderWalk reads batch headers in order, and does not allocate. One pread serves all headers
// within its window, and those in Mem need none.
type HeaderWalk struct {
	FD     int
	NoWait bool
	Mem    []byte // the mapped file from MemAt on, which is in memory; nil: none. Only Find and WholeBefore may be used with it
	MemAt  int64
	start  int64
	fill   int
	window [2048]byte
}

// Header returns the offsets and the size of the batch at position at.
func (w *HeaderWalk) Header(at int64) (baseOffset, lastOffset, size int64, err error) {
	if in := at - w.MemAt; in >= 0 && in+lookupBytes <= int64(len(w.Mem)) {
		return parseHeader(w.Mem[in:][:lookupBytes])
	}
	if at < w.start || at+lookupBytes > w.start+int64(w.fill) {
		n, err := pread(w.FD, w.window[:], at, w.NoWait)
		if err != nil {
			return 0, 0, 0, err
		}
		w.start, w.fill = at, n
	}
	return parseHeader(w.window[at-w.start:][:lookupBytes])
}

// headerBefore is Header for batches that end at position end. A position too close to it comes
// from a wrong index entry or length, so the error is ErrTorn and not that of a short file.
func (w *HeaderWalk) headerBefore(at, end int64) (baseOffset, lastOffset, size int64, err error) {
	if end-at < batch.HeaderBytes {
		return 0, 0, 0, fmt.Errorf("%w: %d bytes are left for a batch", ErrTorn, end-at)
	}
	return w.Header(at)
}

// Find returns the first batch from position at on that ends at or after offset, or end if there is
// none. The file's offsets lie in [first, limit).
//
// The error is ErrTorn if a position has no batch, if the offsets do not ascend, or if the first
// batch begins after offset, which shows a wrong index entry.
func (w *HeaderWalk) Find(at, offset, end, first, limit int64) (position, size int64, err error) {
	if w.Mem != nil && vfs.ReadMapped(func() { position, size, err = w.find(at, offset, end, first, limit) }) == nil {
		return position, size, err
	}
	w.Mem = nil // after a fault, pread tells what is wrong
	return w.find(at, offset, end, first, limit)
}

func (w *HeaderWalk) find(at, offset, end, first, limit int64) (position, size int64, err error) {
	before := int64(-2) // last offset of the batch before; -2: not known
	if at == 0 {
		before = first - 1
	}
	for from := at; at < end; at += size {
		base, last, n, err := w.headerBefore(at, end)
		if err != nil {
			return at, 0, err
		}
		size = n
		if base <= before || base < first || last < base || last >= limit || size > end-at || at == from && at > 0 && base > offset {
			return at, 0, fmt.Errorf("%w: offsets %d to %d behind %d, %d bytes of %d", ErrTorn, base, last, before, size, end-at)
		}
		if last < offset {
			before = last
			continue
		}
		gap := base > offset || before > -2 && base != before+1
		if gap && at+size < end { // the next batch tells a gap by compaction from a flipped bit
			if next, _, _, err := w.headerBefore(at+size, end); err != nil || next <= last {
				return at, 0, gapError(err, at, base, next)
			}
		}
		return at, size, nil
	}
	return end, 0, nil
}

func gapError(err error, at, base, next int64) error {
	if err == nil {
		err = fmt.Errorf("%w: the batch at %d begins with offset %d, the next one with %d", ErrTorn, at, base, next)
	}
	return err
}

// WholeBefore returns the end of the last batch from the one at position end on that ends at or before stop; end itself
// when there is none.
func (w *HeaderWalk) WholeBefore(end, stop int64) (whole int64, err error) {
	if w.Mem != nil && vfs.ReadMapped(func() { whole, err = w.wholeBefore(end, stop) }) == nil {
		return whole, err
	}
	w.Mem = nil
	return w.wholeBefore(end, stop)
}

func (w *HeaderWalk) wholeBefore(end, stop int64) (int64, error) {
	for {
		_, _, size, err := w.Header(end)
		if err == io.ErrUnexpectedEOF {
			return end, nil
		}
		if err != nil {
			return end, err
		}
		if end+size > stop {
			return end, nil
		}
		end += size
	}
}

func parseHeader(b []byte) (baseOffset, lastOffset, size int64, err error) {
	size = int64(int32(binary.BigEndian.Uint32(b[lengthAt:]))) + batch.LogOverheadBytes
	if size < batch.HeaderBytes || b[magicAt] != 2 {
		return 0, 0, 0, fmt.Errorf("%w: batch of %d bytes, magic %d", ErrTorn, size, int8(b[magicAt]))
	}
	baseOffset = int64(binary.BigEndian.Uint64(b))
	return baseOffset, baseOffset + int64(int32(binary.BigEndian.Uint32(b[lastOffsetDeltaAt:]))), size, nil
}

// pread reads at least lookupBytes and at most len(b). It calls the kernel directly: an io interface would move b to the heap,
// once per fetch.
func pread(fd int, b []byte, at int64, noWait bool) (int, error) {
	for {
		var n uintptr
		var errno unix.Errno
		if noWait {
			v := unix.Iovec{Base: &b[0], Len: uint64(len(b))}
			n, _, errno = unix.Syscall6(unix.SYS_PREADV2, uintptr(fd), uintptr(unsafe.Pointer(&v)), 1, uintptr(at), 0, unix.RWF_NOWAIT)
		} else {
			n, _, errno = unix.Syscall6(unix.SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(at), 0, 0)
		}
		switch errno {
		case 0:
			if n < lookupBytes {
				if noWait && n > 0 {
					noWait = false // the header straddles a page that is not there, or the file ends: find out
					if _, err := pread(fd, b[:lookupBytes], at+lookupBytes-1, true); err == ErrWouldBlock {
						return 0, ErrWouldBlock
					}
					continue
				}
				return 0, io.ErrUnexpectedEOF
			}
			return int(n), nil
		case unix.EINTR:
		case unix.EAGAIN:
			return 0, ErrWouldBlock
		case unix.EOPNOTSUPP, unix.ENOSYS, unix.EINVAL, unix.EPERM:
			if !noWait {
				return 0, errno
			}
			noWait = false // a file system without it (or an old kernel): wait
		default:
			return 0, errno
		}
	}
}

// EachHeader calls visit with the header of each batch in length bytes from position at, until it returns false. The
// bytes are mem, or are read from fd if that is nil. Offsets must ascend and stay below limit.
func EachHeader(fd int, at int64, length int, mem []byte, limit int64, noWait bool, visit func(header batch.View) bool) error {
	var window []byte
	before := int64(-1)
	for left, ahead := int64(length), mem; left > 0; {
		if len(ahead) < batch.HeaderBytes {
			if mem != nil || left < batch.HeaderBytes {
				return fmt.Errorf("%w: %d bytes are left for a batch", ErrTorn, left)
			}
			if window == nil {
				window = make([]byte, len(HeaderWalk{}.window))
			}
			n, err := pread(fd, window, at, noWait)
			switch {
			case err != nil:
				return err
			case n < batch.HeaderBytes && noWait:
				return ErrWouldBlock
			case n < batch.HeaderBytes:
				return io.ErrUnexpectedEOF
			}
			ahead = window[:n]
		}
		first, last, size, err := parseHeader(ahead)
		if err != nil {
			return err
		}
		if first <= before || last < first || last >= limit || size > left {
			return fmt.Errorf("%w: offsets %d to %d behind %d, %d bytes of %d", ErrTorn, first, last, before, size, left)
		}
		if !visit(ahead[:batch.HeaderBytes]) {
			break
		}
		before, at, left, ahead = last, at+size, left-size, ahead[min(size, int64(len(ahead))):]
	}
	return nil
}
