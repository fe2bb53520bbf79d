package netio

import (
	"sync/atomic"

	"kaas/internal/bufpool"
)

const (
	// netReadBufferBytes is what the event engine reads before it calls netio: neither a batch of 16 KiB (the default of the Java
	// producer) nor several small requests need a second read. While paused connections of the loop hold its restLimit it
	// is netReadBufferLeastBytes.
	netReadBufferBytes      = 20 << 10
	netReadBufferLeastBytes = 1 << 10
	// netChunkBytes is the memory that one event loop reads into, and so the most that one read takes. Frames are handed
	// on where they lie in it. It fits into the second-level cache of a core, where checksum and append find the bytes.
	// Many loops in little memory get half of it (loop_memory.go).
	netChunkBytes = 512 << 10
	// netChunkLeastBytes must be free in a chunk that is read into; one with less is left to the frames in it.
	netChunkLeastBytes = 128 << 10
	// netChunksPinned chunks of an event loop may be kept by frames that wait (and the one that is read into): 16 MiB, whatever
	// the size of those frames. Beyond it, and while the Requests share is short, frames are copied.
	netChunksPinned = 32
	// netInPlaceBytes: a smaller frame is copied out of the chunk. One that is held (until its commit, in a long poll)
	// would keep the whole chunk, and a copy this small costs less than a microsecond.
	netInPlaceBytes = 8 << 10
)

// chunk is the memory that the sockets of one loop are read into. A frame that lies in it whole is handed on as a part
// of it, without a copy. When nobody holds a part any more the chunk is used from its start again, so its bytes stay in
// the cache of the loop's processor; parts that are held are left alone, behind them the chunk goes on until too little
// of it is free, and another one takes its place. A small part keeps its whole chunk, whatever else lay there: so many
// chunks may be kept that way, then frames are copied until one of them is free.
//
// Owner: the loop. Between events nothing unparsed lies in it.
type chunk struct {
	buf   *bufpool.Buf // one reference is the loop's
	bytes int          // of each buf; immutable
	used  int          // bytes from the start that may belong to parts which are held

	memory *frameMemory // counts the pinned chunks
	pinned atomic.Int32 // chunks before this one of which parts are held; by the loop and who releases the last part
}

func (h *chunk) begin() { h.buf, h.used = bufpool.Get(h.bytes), 0 }

// settle makes room. Nothing unparsed lies in the chunk.
func (h *chunk) settle() {
	switch {
	case h.buf.Unshared():
		h.used = 0
	case len(h.buf.B)-h.used < netChunkLeastBytes:
		h.pinned.Add(1)
		h.memory.lanes[laneChunks].take(int64(h.bytes))
		h.buf.Charge(h, int64(h.bytes))
		h.buf.Release()
		h.begin()
	}
}

// Release implements bufpool.Account for pinned chunks.
func (h *chunk) Release(bytes int64) {
	h.pinned.Add(-1)
	h.memory.lanes[laneChunks].Release(bytes)
}

// mayBeHeld says whether a frame may be handed on where it lies.
func (h *chunk) mayBeHeld(bytes int) bool {
	return bytes >= netInPlaceBytes && h.pinned.Load() < netChunksPinned && h.memory.mayPin()
}

// engineBuffer is where the engine's next read goes. The chunk is settled.
func (l *loop) engineBuffer() []byte {
	bytes := netReadBufferBytes
	if l.restBytes >= l.restLimit {
		bytes = netReadBufferLeastBytes
	}
	return l.chunk.buf.B[l.chunk.used:][:bytes:bytes]
}

// frameInPlace hands over the frame that chunk[from:to] is. False: the connection is closing.
func (c *Conn) frameInPlace(from, to int) bool {
	h := &c.loop.chunk
	frame := h.buf.Part(from, to)
	frame.Retain() // to see afterwards whether somebody holds it
	c.prompt = c.prompt || to-from > smallFrameBytes
	goesOn := c.handOver(frame)
	if !frame.Unshared() {
		h.used = max(h.used, to)
	}
	frame.Release()
	return goesOn
}
