package segment

import (
	"errors"
	"sync"
	"sync/atomic"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
)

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
