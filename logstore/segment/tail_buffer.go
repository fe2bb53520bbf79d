package segment

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/internal/vfs"
)

const (
	// MaxTailAppendBytes is the largest append that is buffered. Beyond it, the copy costs as much as
	// the system calls that it saves.
	MaxTailAppendBytes = 32 << 10
	// MaxNetworkTailAppendBytes replaces it where a write may wait for a server.
	MaxNetworkTailAppendBytes = 128 << 10
	// From flushBytes on, a larger write is no cheaper per byte.
	flushBytes = 128 << 10
	// maxBufferedBytes leaves a new chunk of the largest size a quarter for appends.
	maxBufferedBytes = limits.BufLargestBytes * 3 / 4
	// keptBytes bounds what a new chunk takes over although the file has it.
	keptBytes = 64 << 10
)

var (
	// ErrTailPostponed marks a write that found the volume full. Nothing is lost, and it is retried.
	ErrTailPostponed = errors.New("buffered records wait for space on the volume")
	// ErrTailFailed marks any other failed write. It counts as a failed sync, and is never retried.
	ErrTailFailed = errors.New("cannot write buffered records")

	errStopped = fmt.Errorf("%w: the log is being closed or recovered", ErrTailFailed)
)

// TailOwner is the log that a buffer belongs to.
type TailOwner interface {
	// WriteFailed is called, without a lock, when a write of the Writer has failed.
	WriteFailed(b *Tail, err error)
}

// Tail is the tail of one file. Append, Restore and Drain are called under the log's
// lock, the other methods by anybody. A nil Buffer is empty, and can be read and flushed.
type Tail struct {
	chunk atomic.Pointer[TailChunk] // written under mu; it ends where the log does
	// written is the position up to which the file has the log, while there is a chunk.
	written atomic.Int64
	readTo  atomic.Int64 // where the last read from memory ended
	failing atomic.Bool  // the last write failed
	urgent  atomic.Bool  // it is in Writer.urgent
	writer  *TailWriter

	mu sync.Mutex
	// +checklocks:mu
	queued bool // the Writer will visit it
	// +checklocks:mu
	used bool // appended to since the last visit

	writeMu sync.Mutex
	// +checklocks:writeMu
	failure error // wraps ErrTailFailed

	file  io.WriterAt
	owner TailOwner

	// These are guarded by Writer.mu.
	next *Tail
	due  time.Duration
}

// Append buffers batches, which belong at the log's end, at position. The commit will read from
// committed on. It never waits, and returns false if there is no memory or the file takes no writes.
func (b *Tail) Append(batches []byte, position, committed int64) bool {
	if b.failing.Load() {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.chunk.Load()
	if c == nil || !c.fits(len(batches)) {
		if c = b.replaceChunk(len(batches), position, committed); c == nil {
			return false
		}
	}
	b.add(c, batches)
	return true
}

// Restore buffers batches that a recovery could not write, even above the share. The buffer is new.
func (b *Tail) Restore(position int64, batches []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	sizeBytes := bufpool.Capacity(len(batches))
	b.writer.Memory.Take(int64(sizeBytes))
	c := newChunk(position, sizeBytes, b.writer.Memory)
	b.written.Store(position)
	b.failing.Store(true)
	b.chunk.Store(c)
	b.add(c, batches)
}

// +checklocks:b.mu
func (b *Tail) add(c *TailChunk, batches []byte) {
	c.add(batches)
	b.used = true
	if !b.queued {
		b.queued = true
		b.writer.enqueue(b)
	}
	if c.End()-b.written.Load() >= flushBytes && !b.urgent.Load() {
		b.urgent.Store(true)
		b.writer.enqueueUrgent(b)
	}
}

// replaceChunk publishes a chunk that has space for so many more bytes, or returns nil.
//
// +checklocks:b.mu
func (b *Tail) replaceChunk(bytes int, end, committed int64) *TailChunk {
	old := b.chunk.Load()
	from, oldBytes := end, 0
	if old != nil {
		from, oldBytes = b.written.Load(), len(old.bytes)
		for _, wanted := range [...]int64{committed, b.readTo.Load()} {
			if wanted >= max(old.base, end-keptBytes) {
				from = min(from, wanted)
			}
		}
	}
	neededBytes := int(end-from) + bytes
	if neededBytes > maxBufferedBytes {
		return nil
	}
	wantedBytes := min(max(2*neededBytes, oldBytes), limits.BufLargestBytes)
	sizeBytes := b.writer.takeMemory(neededBytes, wantedBytes)
	if sizeBytes == 0 {
		return nil
	}
	c := newChunk(from, sizeBytes, b.writer.Memory)
	if old == nil {
		b.written.Store(end)
	} else {
		c.add(old.Bytes(from, end))
	}
	b.setChunk(c)
	return c
}

// +checklocks:b.mu
func (b *Tail) setChunk(c *TailChunk) {
	if old := b.chunk.Swap(c); old != nil {
		old.Release()
	}
}

// Acquire returns the chunk, which the caller releases. It has all that was appended before the
// call and may be missing from the file. Nil means that the file has everything.
func (b *Tail) Acquire() *TailChunk {
	if b == nil {
		return nil
	}
	for {
		c := b.chunk.Load()
		if c == nil {
			return nil
		}
		if !c.retain() {
			continue
		}
		if b.chunk.Load() == c {
			return c
		}
		c.Release()
	}
}

// InFile returns how much the file has of the log up to the position end.
func (b *Tail) InFile(end int64) int64 {
	if b == nil || b.chunk.Load() == nil {
		return end
	}
	return min(b.written.Load(), end)
}

// NoteRead says that a reader will go on at the batch at position.
func (b *Tail) NoteRead(position int64) { b.readTo.Store(position) }

// ReadAt reads the log: from memory what is there, and the rest from its file.
func (b *Tail) ReadAt(file io.ReaderAt, p []byte, position int64) (n int, err error) {
	c := b.Acquire()
	if c == nil {
		return file.ReadAt(p, position)
	}
	defer c.Release()
	if position < c.base {
		n, err = file.ReadAt(p[:min(int64(len(p)), c.base-position)], position)
		if err != nil || n == len(p) {
			return n, err
		}
	}
	end := c.End()
	n += copy(p[n:], c.Bytes(min(position+int64(n), end), end))
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Flush writes what was buffered before the call. Its error wraps ErrTailPostponed or ErrTailFailed.
func (b *Tail) Flush() error {
	if b == nil {
		return nil
	}
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	if b.failure != nil {
		return b.failure
	}
	c := b.Acquire()
	if c == nil {
		return nil
	}
	defer c.Release()
	from, to := b.written.Load(), c.End()
	if from >= to {
		return nil
	}
	// A failed write may leave a part behind. The file is still a prefix of the log then.
	_, err := b.file.WriteAt(c.Bytes(from, to), from)
	wasFailing := b.failing.Swap(err != nil)
	switch {
	case err == nil:
		b.written.Store(to)
		return nil
	case vfs.IsFull(err) && (!b.writer.Network || wasFailing):
		// On a network volume only Restore leads here, and then all earlier writes are synced.
		return fmt.Errorf("%w: %w", ErrTailPostponed, err)
	}
	b.failure = fmt.Errorf("%w: %w", ErrTailFailed, err)
	return b.failure
}

// Failing reports whether the last write has failed.
func (b *Tail) Failing() bool { return b != nil && b.failing.Load() }

// Err waits for a write in progress, and returns the ErrTailFailed of any write. A sync asks afterwards,
// because a network volume may have reported the sync's error to a write instead.
func (b *Tail) Err() error {
	if b == nil {
		return nil
	}
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	return b.failure
}

// Drain writes what is buffered and frees the memory. The caller may then change the file.
func (b *Tail) Drain() error {
	if b == nil || b.chunk.Load() == nil {
		return nil
	}
	if err := b.Flush(); err != nil {
		return err
	}
	b.free()
	return nil
}

// Stop returns when the buffer will never write again. It stays readable.
func (b *Tail) Stop() {
	if b == nil {
		return
	}
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	b.failure = errStopped
	b.failing.Store(true)
}

// Close is Stop, and drops what is buffered. Nobody reads the file any more.
func (b *Tail) Close() {
	if b != nil {
		b.Stop()
		b.free()
	}
}

func (b *Tail) free() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setChunk(nil)
}

// chunkBytes is the memory that an eviction frees.
func (b *Tail) chunkBytes() int64 {
	c := b.Acquire()
	if c == nil {
		return 0
	}
	defer c.Release()
	return int64(len(c.bytes))
}

// flushForWriter reports whether the buffer may be written again.
func (b *Tail) flushForWriter() bool {
	err := b.Flush()
	if err != nil && !errors.Is(err, errStopped) {
		b.owner.WriteFailed(b, err)
	}
	return !errors.Is(err, ErrTailFailed)
}

// visit writes a buffer that the Writer has taken from its queue. If the log is idle, or with evict,
// it frees the chunk. A buffer that keeps its chunk is queued again.
func (b *Tail) visit(evict bool) {
	writable := b.flushForWriter()
	b.mu.Lock()
	defer b.mu.Unlock()
	if c := b.chunk.Load(); c != nil && c.End() == b.written.Load() && (evict || !b.used) {
		b.setChunk(nil)
	}
	b.used = false
	b.queued = writable && b.chunk.Load() != nil
	if b.queued {
		b.writer.enqueue(b)
	}
}
