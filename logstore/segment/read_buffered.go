package segment

import (
	"kaas/codec/batch"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/logstore/logfile"
)

// readRequest is the arguments of Read. What may be seen ends at the position end, and a
// damaged range at the position start.
type readRequest struct {
	offset, start, end  int64
	maxBytes            int
	minOneBatch, noWait bool
	mapBytes            int64
}

// readWithChunk is Read for a log whose end is in c. The slice begins in the file or in memory, and
// has the same batches as if the file had them all. If it needs the chunk, it takes the reference.
func (g *Segment) readWithChunk(r readRequest, c *TailChunk) (Slice, error) {
	split := c.Base()
	if !g.env.network { // what a local file has can leave by sendfile
		split = g.Buffer().InFile(r.end)
	}
	at, size, err := g.findInChunk(r, c)
	if err != nil {
		return Slice{FD: -1}, headerError(g, at, err)
	}
	if at < c.Base() || split-at >= limits.NetSendfileBytes {
		inFile := r
		inFile.end = split
		s, err := g.readFile(inFile)
		tooLarge := s.Len == 0 && s.FD >= 0
		if err != nil || tooLarge || s.more || split == r.end {
			return s, err
		}
		if s.Len > 0 {
			return g.extend(s, r, c, 0)
		}
		// The offset lies in a gap, and the next batch is the first in memory.
		at, size = split, int64(batch.View(c.Bytes(split, r.end)).SizeBytes())
	}
	if at >= r.end {
		return Slice{FD: -1}, nil
	}
	if !r.minOneBatch && size > int64(r.maxBytes) {
		return Slice{}, nil
	}
	if g.cached.file.Load() == nil { // see Cache.CloseFailed
		if r.noWait {
			return Slice{FD: -1}, logfile.ErrWouldBlock
		}
		if _, err := g.Open(); err != nil {
			return Slice{FD: -1}, headerError(g, at, err)
		}
	}
	return g.extend(Slice{FD: g.cached.opened.FD(), Offset: at, segment: g}, r, c, size)
}

// findInChunk returns the batch that has the offset, or a position before the chunk.
func (g *Segment) findInChunk(r readRequest, c *TailChunk) (at, size int64, err error) {
	if at, size, ok := g.recentBatch(r.offset); ok {
		return at, size, nil
	}
	batches := c.Bytes(c.Base(), r.end)
	if r.offset < batch.View(batches).BaseOffset() {
		return -1, 0, nil
	}
	if at, err = g.Index.positionBefore(r.offset, r.noWait); err != nil {
		return at, 0, err
	}
	walk := logfile.HeaderWalk{FD: -1, Mem: batches, MemAt: c.Base()}
	return walk.Find(max(at, c.Base()), r.offset, r.end, g.BaseOffset, g.EndOffset.Load())
}

// extend adds the batches of c that follow s and fit the request, but at least leastBytes.
func (g *Segment) extend(s Slice, r readRequest, c *TailChunk, leastBytes int64) (Slice, error) {
	from, stop := s.Offset+int64(s.Len), s.Offset+int64(r.maxBytes)
	length := leastBytes
	switch {
	case r.end-s.Offset <= int64(r.maxBytes):
		length = r.end - from
	case from+leastBytes < stop:
		walk := logfile.HeaderWalk{FD: -1, NoWait: r.noWait, Mem: c.Bytes(from, r.end), MemAt: from}
		var err error
		if length, err = g.wholeBatches(&walk, from, leastBytes, stop); err != nil {
			return Slice{FD: -1}, headerError(g, from, err)
		}
	}
	s.chunk, s.chunkAt = c, uint32(from)
	s.Len += int(length)
	s.more = from+length < r.end
	g.Buffer().NoteRead(from + length)
	return s, nil
}

// fileBytes is how many of the first bytes are read from FD or Mem.
func (s *Slice) fileBytes() int {
	if s.chunk == nil {
		return s.Len
	}
	return min(max(int(int64(s.chunkAt)-s.Offset), 0), s.Len)
}

// inMemory reports whether the slice needs nothing of its file.
func (s *Slice) inMemory() bool { return s.chunk != nil && s.fileBytes() == 0 }

// Buffered returns the slice's last bytes if they are in the store's memory, where FD and Mem do not
// cover them. Only appends with AwaitsCommit leave such bytes. They are valid until Release.
func (s *Slice) Buffered() []byte {
	inFile := s.fileBytes()
	if inFile == s.Len {
		return nil
	}
	return s.chunk.Bytes(s.Offset+int64(inFile), s.Offset+int64(s.Len))
}

// TakeBuffered cuts the Buffered bytes off the slice, and returns them or nil. The caller releases
// the buffer, which pins the whole tail of the log.
func (s *Slice) TakeBuffered() (buffered *bufpool.Buf) {
	if inFile := s.fileBytes(); inFile < s.Len {
		buffered = s.chunk.Part(s.Offset+int64(inFile), s.Offset+int64(s.Len))
		s.Len = inFile
	}
	s.releaseChunk()
	return buffered
}

func (s *Slice) releaseChunk() {
	if s.chunk != nil {
		s.chunk.Release()
		s.chunk = nil
	}
}
