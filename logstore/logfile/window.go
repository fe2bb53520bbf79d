package logfile

import (
	"errors"
	"io"
	"syscall"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// pageBytes is the size of a page of memory, and the alignment of direct reads.
const pageBytes = vfs.DirectAlignment

// window reads a file through one buffer. Its reads are aligned, so the file may be open with O_DIRECT.
type window struct {
	file   io.ReaderAt
	size   int64
	buffer []byte
	start  int64
	bytes  []byte
	// err is the first failure. Reads return zeros after it, which ends every loop of a walk.
	err        error
	failOnEIO  bool
	unreadable bool // a page gave EIO and counts as zeros
}

// from returns the buffered bytes from a position on, at least n of them. They lie within the file.
func (w *window) from(at int64, n int) []byte {
	if at < w.start || at+int64(n) > w.start+int64(len(w.bytes)) {
		w.load(at &^ (pageBytes - 1))
	}
	return w.bytes[at-w.start:]
}

func (w *window) load(start int64) {
	// A start may look at thousands of small files.
	if want := int(min(limits.ScanBufferBytes, (w.size+pageBytes-1)&^(pageBytes-1))); len(w.buffer) < want {
		w.buffer = vfs.AlignedBytes(want)
	}
	w.start, w.bytes = start, w.buffer[:min(int64(len(w.buffer)), w.size-start)]
	if w.err == nil {
		w.err = w.read(w.bytes, start)
	}
	if errors.Is(w.err, syscall.EIO) && !w.failOnEIO {
		w.err = w.loadPages()
	}
	if w.err != nil {
		clear(w.bytes)
	}
}

// loadPages reads around bad sectors.
func (w *window) loadPages() error {
	for at := 0; at < len(w.bytes); at += pageBytes {
		page := w.bytes[at:min(at+pageBytes, len(w.bytes))]
		if err := w.read(page, w.start+int64(at)); errors.Is(err, syscall.EIO) {
			clear(page)
			w.unreadable = true
		} else if err != nil {
			return err
		}
	}
	return nil
}

// read fills b, whose capacity reaches to the end of its last page. What the file lacks counts as
// zeros, because a running broker truncates a failed write.
func (w *window) read(b []byte, at int64) error {
	n, err := w.file.ReadAt(b[:(len(b)+pageBytes-1)&^(pageBytes-1)], at)
	if n >= len(b) {
		return nil
	}
	clear(b[n:])
	if err == io.EOF || n%pageBytes != 0 && vfs.Refused(err) {
		return nil
	}
	return err
}

// each passes the bytes [from, to) to visit in pieces, until it returns false.
func (w *window) each(from, to int64, visit func([]byte) bool) {
	for from < to && w.err == nil {
		b := w.from(from, 1)
		b = b[:min(int64(len(b)), to-from)]
		if !visit(b) {
			return
		}
		from += int64(len(b))
	}
}

func (w *window) checksum(from, to int64) (sum uint32) {
	first := true
	w.each(from, to, func(b []byte) bool {
		if first {
			sum, first = crc32c.Sum(b), false
		} else {
			sum = crc32c.Update(sum, b)
		}
		return true
	})
	return sum
}
