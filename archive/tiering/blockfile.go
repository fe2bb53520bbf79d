package tiering

import (
	"errors"
	"fmt"
	"os"
	"sort"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/vfs"
	"kaas/logstore/logfile"
	"kaas/logstore/remotelog"
)

// cacheIndexBytes is the distance between a block's index entries. A read passes at most a few
// hundred batch headers behind one, which takes about a microsecond.
const cacheIndexBytes = 16 << 10

// blockFile holds one block. It is written once and then only closed, never truncated or used again:
// what sendfile has sent is still the file's own pages until the peer has it.
type blockFile struct {
	file *os.File
	fd   int
	mem  []byte
	// marks has the first batch, and then one in every cacheIndexBytes.
	marks []mark
	// references counts the cache's own and the pins. The cache evicts no pinned block, so a Release on
	// an event loop is not the last one.
	references atomic.Int32
}

type mark struct {
	offset int64 // the batch's base offset
	at     int
}

var errNotResident = errors.New("the block is not in the page cache")

func newBlockFile(dir directory) (*blockFile, error) {
	file, err := dir.create()
	if err != nil {
		return nil, err
	}
	f := &blockFile{file: file, fd: int(file.Fd())}
	f.references.Store(1)
	return f, nil
}

func (f *blockFile) isPinned() bool { return f.references.Load() > 1 }

// ReadFailed implements remotelog.Pin. The cache keeps nothing that a failed send would change.
func (*blockFile) ReadFailed() {}

// Release gives up one reference.
func (f *blockFile) Release() {
	if f.references.Add(-1) > 0 {
		return
	}
	// Nothing is lost if these fail: the file has no name, and the bucket has its content.
	if f.mem != nil {
		_ = unix.Munmap(f.mem)
	}
	_ = f.file.Close()
}

func (f *blockFile) mapFile(sizeBytes int64) (err error) {
	f.mem, err = unix.Mmap(f.fd, 0, int(sizeBytes), unix.PROT_READ, unix.MAP_SHARED)
	return err
}

// index checks that the file is whole batches with ascending offsets in [from, end), and makes the marks.
func (f *blockFile) index(from, end int64) (err error) {
	fault := vfs.ReadMapped(func() {
		for at, markAt := 0, 0; at < len(f.mem); {
			var v batch.View
			if v, _, err = batch.Next(f.mem[at:]); err != nil {
				err = fmt.Errorf("at position %d: %w", at, err)
				return
			}
			if v.BaseOffset() < from || v.LastOffset() < v.BaseOffset() || v.LastOffset() >= end {
				err = fmt.Errorf("the batch at position %d has the offsets %d to %d", at, v.BaseOffset(), v.LastOffset())
				return
			}
			if at >= markAt {
				f.marks, markAt = append(f.marks, mark{v.BaseOffset(), at}), at+cacheIndexBytes
			}
			at, from = at+len(v), v.LastOffset()+1
		}
	})
	return errors.Join(fault, err)
}

// load reads the file into the page cache, and checks what the disk has returned.
func (f *blockFile) load(crc uint32) error {
	if err := logfile.Load(f.fd, 0, len(f.mem), f.mem); err != nil {
		return err
	}
	var sum uint32
	if err := vfs.ReadMapped(func() { sum = crc32c.Sum(f.mem) }); err != nil {
		return err
	}
	if sum != crc {
		return errors.New("it no longer matches its checksum")
	}
	return nil
}

func (f *blockFile) isResident(from, to int) bool {
	to = min(to, len(f.mem))
	return logfile.Resident(f.fd, int64(from), to-from, f.mem[from:to])
}

func (f *blockFile) header(at int) batch.View { return f.mem[at : at+batch.HeaderBytes] }

// markBefore returns a position from which the batch with offset, or the next one, is found.
func (f *blockFile) markBefore(offset int64) int {
	return f.marks[max(sort.Search(len(f.marks), func(i int) bool { return f.marks[i].offset > offset })-1, 0)].at
}

// read is Cache.Read within this block. It does not wait for the disk: unless the block is known to be
// resident, it asks before it touches a page. Any error means that the block must be loaded.
func (f *blockFile) read(offset, limit int64, maxBytes int, minOneBatch, resident bool) (r remotelog.Range, err error) {
	at := f.markBefore(offset)
	maxBytes = min(maxBytes, len(f.mem))
	if !resident && !f.isResident(at, at+cacheIndexBytes+batch.HeaderBytes) {
		return r, errNotResident
	}
	fault := vfs.ReadMapped(func() {
		for at < len(f.mem) && f.header(at).LastOffset() < offset {
			at += f.header(at).SizeBytes()
		}
		if at == len(f.mem) || f.header(at).BaseOffset() >= limit {
			return
		}
		first := f.header(at).SizeBytes()
		if first > maxBytes && !minOneBatch {
			r.More = true
			return
		}
		stop := min(at+max(first, maxBytes), len(f.mem))
		if !resident && !f.isResident(at, stop+batch.HeaderBytes) {
			err = errNotResident
			return
		}
		r = f.batches(at, stop, limit)
	})
	if fault != nil {
		return remotelog.Range{}, fault
	}
	return r, err
}

// batches returns those from position from on that end at or before stop and begin below limit. The first one does.
func (f *blockFile) batches(from, stop int, limit int64) remotelog.Range {
	// The last mark whose predecessors all fit, and that has a batch before it which fits, too.
	i := sort.Search(len(f.marks), func(i int) bool { return f.marks[i].at > stop || f.marks[i].offset >= limit }) - 2
	at := max(from, f.marks[max(i, 0)].at)
	r := remotelog.Range{FD: f.fd, Offset: int64(from)}
	for at < len(f.mem) && f.header(at).BaseOffset() < limit {
		h := f.header(at)
		if r.More = at+h.SizeBytes() > stop; r.More {
			break
		}
		at, r.NextOffset = at+h.SizeBytes(), h.LastOffset()+1
	}
	r.Len, r.Mem = at-from, f.mem[from:at:at]
	return r
}

// readSince is Cache.ReadSince within this block.
func (f *blockFile) readSince(timestampMs, from int64, resident bool) (r remotelog.Range, err error) {
	at := f.markBefore(from)
	if !resident && !f.isResident(at, len(f.mem)) {
		return r, errNotResident
	}
	err = vfs.ReadMapped(func() {
		for ; at < len(f.mem); at += f.header(at).SizeBytes() {
			if h := f.header(at); h.LastOffset() >= from && h.RecordCount() > 0 && h.MaxTimestamp() >= timestampMs {
				end := at + h.SizeBytes()
				r = remotelog.Range{FD: f.fd, Offset: int64(at), Len: end - at, Mem: f.mem[at:end:end], NextOffset: h.LastOffset() + 1}
				return
			}
		}
	})
	return r, err
}
