package segment

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync/atomic"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

const (
	// lookIntoBytes bounds how far a read asks whether a map is in memory before it looks for batches there, and
	// lookBehindBytes is what it asks for beyond the bytes of the answer: the way from an index entry to the batch.
	lookIntoBytes   = 4 << 20
	lookBehindBytes = 64 << 10
)

// Read looks for the first batch that ends at or after offset. What may be seen ends at position limitAt of the segment with the
// base offset limitBase. mapBytes is the final length of a map of the active segment; 0: the bytes may not be mapped. Answers without
// bytes: FD 0, a batch is there but too large; FD -1, nothing in this segment. The caller holds a reference, which a slice with
// bytes takes over.
func (g *Segment) Read(offset, limitBase, limitAt int64, maxBytes int, minOneBatch, noWait bool, mapBytes int64) (Slice, error) {
	end := g.SizeBytes.Load()
	if g.BaseOffset == limitBase {
		// A limit that was loaded before a swap tells of positions in the file that was replaced.
		if !g.compacted {
			end = limitAt
		}
	} else if g.BaseOffset > limitBase && limitBase >= 0 {
		return Slice{FD: -1}, nil
	}
	r := readRequest{offset, 0, end, maxBytes, minOneBatch, noWait, mapBytes}
	var s Slice
	var err error
	if ranges := g.damage.Load(); ranges == nil {
		s, err = g.read(r)
	} else {
		s, err = g.readAround(r, *ranges)
	}
	s.older = s.older || s.Len > 0 && g.BaseOffset < limitBase
	return s, err
}

func (g *Segment) read(r readRequest) (s Slice, err error) {
	c := g.Buffer().Acquire() // after end was loaded, so the two together have all before it
	if c != nil && c.Base() < r.end {
		s, err = g.readWithChunk(r, c)
	} else {
		s, err = g.readFile(r)
	}
	if c != nil && s.chunk == nil {
		c.Release()
	}
	return s, err
}

// readFile is Read for bytes that the file has.
func (g *Segment) readFile(r readRequest) (Slice, error) {
	none := Slice{FD: -1}
	offset, end, maxBytes, mapBytes := r.offset, r.end, r.maxBytes, r.mapBytes
	minOneBatch, noWait := r.minOneBatch, r.noWait
	if noWait && g.env.network {
		return none, logfile.ErrWouldBlock // even a cached page may have to be revalidated with the server
	}
	if !minOneBatch && g.oversized.exceeds(offset-g.BaseOffset, maxBytes) {
		return Slice{}, nil
	}
	if noWait && g.cached.file.Load() == nil {
		return none, logfile.ErrWouldBlock
	}
	f, err := g.Open()
	if err != nil {
		return none, fmt.Errorf("%w: %w", ErrStorage, err)
	}
	fd := f.FD()
	walk := logfile.HeaderWalk{FD: fd, NoWait: noWait}
	at, size, ok := g.recentBatch(offset)
	missed := g.missedMs.Load()
	cold := g.isCold(missed) && !(ok && g.isYoung(at))
	if cold && noWait {
		return none, logfile.ErrWouldBlock // not even a question: it may make the system read ahead, and wait for that
	}
	if !ok {
		now := g.env.clock().UnixMilli()
		due := now-g.lookedUpMs.Load() > limits.ColdReaderMs/2
		if due && noWait {
			return none, logfile.ErrWouldBlock // the index may have to be opened, or was evicted
		}
		if due && g.Txns.aborted.Load() == nil {
			_, _ = g.Txns.Entries() // so that no event loop reads it; an error is told to who asks
		}
		if at, err = g.Index.positionBefore(offset, noWait); err != nil {
			return none, headerError(g, at, err)
		}
		at = max(at, r.start)
		if due { // not before: an event loop that believed it would wait for the same locks
			g.lookedUpMs.Store(now)
		}
	}
	if cold && !g.env.network && at < end {
		g.readPaced(f, at, end, min(int64(maxBytes), end-at), mapBytes)
	}
	if !noWait && !g.env.network && (cold || !ok) && at < end && !logfile.Resident(fd, at, int(min(end-at, int64(maxBytes))), nil) {
		g.missedAt(at)
	}
	if !noWait {
		if err := g.checkColdRead(); err != nil {
			return none, err
		}
	}
	if noWait && mapBytes > 0 && (!ok || end-at > int64(maxBytes)) {
		g.lookInto(&walk, at, end, maxBytes, mapBytes)
	}
	if !ok {
		if at, size, err = g.find(&walk, at, offset, end); err != nil {
			return none, headerError(g, at, err)
		}
	}
	if at >= end {
		return none, nil
	}
	if !minOneBatch && size > int64(maxBytes) {
		g.oversized.add(offset-g.BaseOffset, size)
		return Slice{}, nil
	}
	return g.slice(&walk, at, size, end, maxBytes, mapBytes)
}

// find is walk.Find from where the index says. An index that names no batch there, although its file is well formed, is rebuilt.
func (g *Segment) find(walk *logfile.HeaderWalk, from, offset, end int64) (at, size int64, err error) {
	at, size, err = walk.Find(from, offset, end, g.BaseOffset, g.EndOffset.Load()) // loaded after end, so it is not behind that
	if err == nil || from == 0 || !errors.Is(err, logfile.ErrTorn) {
		return at, size, err
	}
	if walk.NoWait {
		return at, 0, logfile.ErrWouldBlock // the whole segment has to be read
	}
	if err = g.Index.reindex(err); err == nil {
		if from, err = g.Index.PositionBefore(offset); err == nil {
			return walk.Find(from, offset, end, g.BaseOffset, g.EndOffset.Load())
		}
	}
	return at, 0, err
}

// slice returns whole batches from that of size bytes at at.
func (g *Segment) slice(walk *logfile.HeaderWalk, at, size, end int64, maxBytes int, mapBytes int64) (Slice, error) {
	length := size
	switch {
	case size > int64(maxBytes): // it alone
	case end-at <= int64(maxBytes):
		length = end - at
	default:
		var err error
		if length, err = g.wholeBatches(walk, at, size, at+int64(maxBytes)); err != nil {
			return Slice{FD: -1}, headerError(g, at, err)
		}
	}
	if !walk.NoWait && !g.env.network { // on NFS an fstat writes the dirty pages back; CopyTo notices a short file
		if err := g.holds(g.cached.file.Load(), at+length); err != nil {
			return Slice{FD: -1}, headerError(g, at, err)
		}
	}
	s := Slice{FD: walk.FD, Offset: at, Len: int(length), segment: g, more: at+length < end}
	if mapBytes == 0 {
		return s, nil
	}
	if m := g.mmap(at, at+length, mapBytes); m != nil {
		s.Mem = m[at : at+length : at+length]
		s.resident = at >= walk.MemAt && at+length <= walk.MemAt+int64(len(walk.Mem))
	}
	return s, nil
}

// lookInto lets the walk read headers from the map, if what a read from at on may return is in memory. It was appended just now,
// or the system is asked once, which the answer would need anyway, instead of for each header.
func (g *Segment) lookInto(walk *logfile.HeaderWalk, at, end int64, maxBytes int, mapBytes int64) {
	to := min(end, at+min(int64(maxBytes), lookIntoBytes)+lookBehindBytes)
	if at >= to {
		return
	}
	if m := g.mmap(at, to, mapBytes); m != nil && (g.isYoung(at) || logfile.Resident(walk.FD, at, int(to-at), m[at:to])) {
		walk.Mem, walk.MemAt = m[at:to], at
	}
}

// wholeBatches returns how many bytes from at on are whole batches that end at or before stop. The batch at at has size
// bytes and fits, and stop is below the size of the segment.
func (g *Segment) wholeBatches(walk *logfile.HeaderWalk, at, size, stop int64) (int64, error) {
	if r := g.recent.Load(); r != nil {
		if boundary, ok := r.Boundary(stop); ok { // without a look at the log, which would be a page fault
			return boundary - at, nil
		}
	}
	end := at + size
	if indexed, err := g.Index.boundaryBefore(stop, walk.NoWait); err == logfile.ErrWouldBlock {
		return 0, err
	} else if err == nil && indexed > end && indexed+batch.HeaderBytes <= g.SizeBytes.Load() {
		if whole, err := walk.WholeBefore(indexed, stop); !errors.Is(err, logfile.ErrTorn) {
			return whole - at, err
		}
		// What the index names is no batch. The headers tell as well, and a lookup there will have the index rebuilt.
	}
	end, err := walk.WholeBefore(end, stop)
	if errors.Is(err, logfile.ErrTorn) {
		err = nil // the log is damaged there, and read up to it
	}
	return end - at, err
}

// recentBatch finds the batch that holds offset, if it is among the newest.
func (g *Segment) recentBatch(offset int64) (at, size int64, ok bool) {
	r := g.recent.Load()
	if r == nil || offset < g.BaseOffset {
		return 0, 0, false
	}
	return r.Find(uint64(offset-g.BaseOffset), &g.SizeBytes)
}

// holds fails if the log file ends before the position end.
func (g *Segment) holds(f vfs.File, end int64) error {
	size, err := f.Size()
	if err == nil && size < end {
		err = fmt.Errorf("the file was truncated to %d of %d bytes: %w", size, g.SizeBytes.Load(), io.ErrUnexpectedEOF)
	}
	return err
}

func headerError(g *Segment, at int64, err error) error {
	if err == logfile.ErrWouldBlock {
		g.missedAt(at)
		return err
	}
	if errors.Is(err, logfile.ErrTorn) { // the disk answers; what it has is no log
		return fmt.Errorf("%s at %d: %w", g.Path(layout.LogSuffix), at, err)
	}
	g.shareError(err)
	return fmt.Errorf("%w: %s at %d: %w", ErrStorage, g.Path(layout.LogSuffix), at, err)
}

// CountDamagedIn names the gauge of the segments that have Damage. Call it before the first segment
// is made.
func (e *Env) CountDamagedIn(gauge *atomic.Int64) { e.damaged = gauge }

// Damage returns the ranges that are known to be damaged, in order. They must not be changed.
func (g *Segment) Damage() []logfile.DamagedRange {
	if ranges := g.damage.Load(); ranges != nil {
		return *ranges
	}
	return nil
}

// SetDamage replaces the ranges that Read keeps out of its slices. The caller keeps the segment in
// its partition's list.
func (g *Segment) SetDamage(ranges []logfile.DamagedRange) {
	var next *[]logfile.DamagedRange
	change := int64(0)
	if len(ranges) > 0 {
		next, change = new(ranges), 1
	}
	if g.damage.Swap(next) != nil {
		change--
	}
	if change != 0 && g.env.damaged != nil {
		g.env.damaged.Add(change)
	}
}

// readAround reads only between the damaged ranges before and behind the offset. If the offset is
// in one, the error wraps that logfile.DamagedRange.
func (g *Segment) readAround(r readRequest, ranges []logfile.DamagedRange) (Slice, error) {
	visibleEnd := r.end
	for _, d := range ranges {
		switch {
		case d.Unreadable || d.Position >= r.end:
		case r.offset >= d.ToOffset:
			r.start = d.End()
		case r.offset >= d.FromOffset:
			return Slice{FD: -1}, fmt.Errorf("%s at %d: %w: %w",
				g.Path(layout.LogSuffix), d.Position, logfile.ErrTorn, d)
		default:
			r.end = d.Position
		}
	}
	s, err := g.read(r)
	s.older = s.Len > 0 && r.end < visibleEnd // waiting for more bytes would not help
	return s, err
}

// oversizedBatches remembers the sizes of batches that were too large for the rest of an answer. A reader that lags in many partitions asks
// for each of them with every fetch, until its turn comes, and each look would be one into the index, the page cache and the log.
//
// A word holds the offset that was asked for, relative to the segment's base, above the size in bytes; readers at other offsets may
// take its place. The batches of a Segment never change. No lock; the zero value knows none.
type oversizedBatches [1 << oversizedBits]atomic.Uint64

const oversizedBits = 3

// slot is by Fibonacci hashing: batches of the same number of records would share their low bits.
func (m *oversizedBatches) slot(offset int64) *atomic.Uint64 {
	return &m[uint32(offset)*0x9e3779b9>>(32-oversizedBits)]
}

func (m *oversizedBatches) add(offset, sizeBytes int64) {
	if uint64(offset|sizeBytes) <= math.MaxUint32 {
		m.slot(offset).Store(uint64(offset)<<32 | uint64(sizeBytes))
	}
}

// exceeds says that the batch of offset is known to have more than maxBytes.
func (m *oversizedBatches) exceeds(offset int64, maxBytes int) bool {
	word := m.slot(offset).Load()
	return int64(word>>32) == offset && int64(uint32(word)) > int64(max(maxBytes, 0))
}
