package segment

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// A Tail keeps the newest bytes of a log in pooled memory.
//
// # The problem
//
// A small batch costs less to copy than to write. Written at once, it takes one system call on an
// event loop, a second to get into the journal's block, and on a network volume one more for each
// reader. The first of these also blocks for as long as the volume is frozen. But a producer with
// acks=all is promised nothing before the commit, and afterwards the journal has its bytes. So the
// log's file can get them later, many batches at a time, from a goroutine that may block.
//
// # Invariants
//
// A byte is buffered while it is in memory and not yet in the log's file.
//
//  1. The file is a prefix of the log. Bytes reach it in order and without holes, so a write that
//     bypasses the memory first writes what is buffered.
//  2. An append is buffered only if neither its producer nor a consumer hears of it before its
//     commit. So a killed process loses no byte that it would have kept without a tail,
//     except those that nobody was told about.
//  3. Only the active segment has buffered bytes. A roll writes them first.
//  4. A sync counts only for the bytes that were in the file when it began. So the journal keeps
//     every committed byte that is buffered, and no recovery point passes one.
//  5. A buffered byte stays in memory and readable until it is in the file, also if the volume is
//     full. It is dropped only with its segment, when that is deleted or the log is closed or
//     recovered.
//  6. A byte is buffered for at most about MaxTailAge while the volume takes writes.
//  7. The bytes of a chunk never change while somebody can read them. Readers take no lock.
//  8. Every chunk is counted in the memory budget. An idle log has none.
//
// # Steps
//
//  1. An append copies its batches to the end of the log's one chunk, and queues the Tail with
//     the TailWriter of its log directory.
//  2. If they do not fit, a new chunk takes over what is still needed: the bytes that are buffered,
//     not committed, or about to be read. The tail is thus contiguous, so one write or one slice
//     covers it. Readers keep the old chunk for as long as they copy from it.
//  3. The TailWriter writes a tail when it has flushBytes, and in any case once in MaxTailAge. It
//     takes the chunk from a log that was idle for that long, and from any log while memory is
//     short. Several workers write different tails at a time.
//  4. An append that gets no memory writes to the file, on a goroutine that may wait for it.
//
// # Locks
//
// Only writeMu is held while the file is written. Append does not take it.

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
	// WriteFailed is called, without a lock, when a write of the TailWriter has failed.
	WriteFailed(b *Tail, err error)
}

// Tail is the tail of one file. Append, Restore and Drain are called under the log's
// lock, the other methods by anybody. A nil Tail is empty, and can be read and flushed.
type Tail struct {
	chunk atomic.Pointer[TailChunk] // written under mu; it ends where the log does
	// written is the position up to which the file has the log, while there is a chunk.
	written atomic.Int64
	readTo  atomic.Int64 // where the last read from memory ended
	failing atomic.Bool  // the last write failed
	urgent  atomic.Bool  // it is in TailWriter.urgent
	writer  *TailWriter

	mu sync.Mutex
	// +checklocks:mu
	queued bool // the TailWriter will visit it
	// +checklocks:mu
	used bool // appended to since the last visit

	writeMu sync.Mutex
	// +checklocks:writeMu
	failure error // wraps ErrTailFailed

	file  io.WriterAt
	owner TailOwner

	// These are guarded by TailWriter.mu.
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

// visit writes a buffer that the TailWriter has taken from its queue. If the log is idle, or with evict,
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

// TailChunk holds the whole batches from a position of a log's file on. It only grows.
//
// Chunks are reused, so a reader may load a pointer to one that then dies and serves another log.
// It therefore raises refs only from a count above zero, and then checks that its buffer still has
// this chunk. The other fields are set before refs is, and read only after that check.
type TailChunk struct {
	refs   atomic.Int32
	base   int64
	end    atomic.Int64
	bytes  []byte // memory.B
	memory *bufpool.Buf
}

var chunks = sync.Pool{New: func() any { return new(TailChunk) }}

// newChunk returns an empty chunk. The caller has taken sizeBytes from the share.
func newChunk(base int64, sizeBytes int, share *budget.Share) *TailChunk {
	c := chunks.Get().(*TailChunk)
	c.memory = bufpool.Get(sizeBytes)
	c.memory.Charge(share, int64(sizeBytes))
	c.bytes = c.memory.B
	c.base = base
	c.end.Store(base)
	c.refs.Store(1)
	return c
}

var errNoMemory = errors.New("the memory for the tails of logs is in use")

// ReadChunk returns a chunk that belongs to no buffer. read fills in up to maxBytes of the log from
// a position on, and returns how many.
func (w *TailWriter) ReadChunk(position int64, maxBytes int, read func([]byte) (int, error)) (*TailChunk, error) {
	sizeBytes := w.takeMemory(maxBytes, maxBytes)
	if sizeBytes == 0 {
		return nil, errNoMemory
	}
	c := newChunk(position, sizeBytes, w.Memory)
	n, err := read(c.bytes[:maxBytes])
	if err != nil {
		c.Release()
		return nil, err
	}
	c.end.Add(int64(n))
	return c, nil
}

func (c *TailChunk) retain() bool {
	for {
		n := c.refs.Load()
		if n == 0 {
			return false
		}
		if c.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release drops a reference.
func (c *TailChunk) Release() {
	switch n := c.refs.Add(-1); {
	case n == 0:
		c.memory.Release()
		c.memory, c.bytes = nil, nil
		chunks.Put(c)
	case n < 0:
		panic("tail: chunk released twice")
	}
}

// Base is the position of the first byte. All before it is in the file.
func (c *TailChunk) Base() int64 { return c.base }

// End is the position after the last byte.
func (c *TailChunk) End() int64 { return c.end.Load() }

// Bytes returns what lies between two positions. It is valid until Release.
func (c *TailChunk) Bytes(from, to int64) []byte { return c.bytes[from-c.base : to-c.base : to-c.base] }

// Part is Bytes as a buffer, which keeps the chunk's memory until it is released itself.
func (c *TailChunk) Part(from, to int64) *bufpool.Buf {
	return c.memory.Part(int(from-c.base), int(to-c.base))
}

func (c *TailChunk) fits(bytes int) bool { return int(c.End()-c.base)+bytes <= len(c.bytes) }

func (c *TailChunk) add(batches []byte) {
	end := c.End()
	copy(c.bytes[end-c.base:], batches)
	c.end.Store(end + int64(len(batches)))
}
