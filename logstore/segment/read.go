package segment

import (
	"errors"
	"fmt"
	"math"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/remotelog"
)

const (
	// coldWindowBytes is how far a read that misses the page cache looks ahead.
	coldWindowBytes = 8 << 20
	// lookIntoBytes bounds how far a read asks whether a map is in memory before it looks for batches there, and
	// lookBehindBytes is what it asks for beyond the bytes of the answer: the way from an index entry to the batch.
	lookIntoBytes   = 4 << 20
	lookBehindBytes = 64 << 10
)

// Slice is a range of a segment file that holds whole batches. It pins the segment until Release: the descriptor stays
// open, the map mapped and the bytes as they are, whatever rolls, retention or compaction do meanwhile. Its last bytes may be
// Buffered.
type Slice struct {
	FD     int
	Offset int64
	Len    int
	Mem    []byte // mmap view of the same bytes, or nil

	// VisibleEnd is the first offset that the reader could not see when it read. All offsets in the slice are below it.
	VisibleEnd int64

	Populated bool // Populate was called

	segment  *Segment
	block    *remotelog.Range // pinned in place of a segment
	chunk    *TailChunk       // has the bytes from the position chunkAt on; nil: the file has all
	chunkAt  uint32
	resident bool // the bytes were in memory when they were read
	more     bool // another batch that may be seen stands behind them in the segment
	older    bool // what may be seen ends in a later segment
}

// Release unpins the segment. It is idempotent for one owner of the value; do not copy a Slice and release both.
func (s *Slice) Release() {
	s.releaseChunk()
	if s.segment != nil {
		s.segment.Release()
		s.segment = nil
	} else if s.block != nil {
		s.block.Pin.Release()
		s.block = nil
	}
}

// More says that the read was ended by its bound of bytes: another batch that may be seen follows in the segment.
func (s *Slice) More() bool { return s.more }

// Older says that the bytes are of a segment before the one in which what may be seen ends, or stand before
// a damaged range. A read never goes on into the next segment.
func (s *Slice) Older() bool { return s.older }

// RemovedFrom reports whether the slice pins a segment that is not in the list.
func (s *Slice) RemovedFrom(list *List) bool {
	if s.segment == nil {
		return false
	}
	i := list.Find(s.segment.BaseOffset)
	return i < 0 || list.All[i] != s.segment
}

// UpperOffset is above all offsets in the slice: the base offset of the batch behind it, or the end of its segment. It asks no disk,
// so where that would have to be asked it is the largest offset there is.
func (s *Slice) UpperOffset() int64 {
	g, at := s.segment, s.Offset+int64(s.Len)
	switch {
	case s.block != nil:
		return s.block.NextOffset
	case g == nil:
	case s.more && s.chunk != nil && at >= s.chunk.Base():
		return be64(s.chunk.Bytes(at, at+8))
	case s.more:
		if m := g.log.Load(); m != nil && s.Mem != nil && int64(len(m.mem)) >= at+8 {
			var next int64
			if vfs.ReadMapped(func() { next = be64(m.mem[at:]) }) == nil && next > 0 { // zeros: behind the end of a truncated file
				return next
			}
		}
	case g.Sealed.Load():
		return g.EndOffset.Load()
	}
	return math.MaxInt64
}

// Pin takes the pin out of the slice, so that it can be handed on without an allocation; Release on the slice does
// nothing after it. It returns nil for an empty slice. Call TakeBuffered first.
func (s *Slice) Pin() interface{ Release() } {
	g, block := s.segment, s.block
	s.segment, s.block = nil, nil
	if block != nil {
		return block.Pin
	}
	if g == nil {
		return nil
	}
	return g
}

// Resident says whether the bytes are in memory and likely to be so when they are sent, without touching them. What a disk's
// readahead brought and nobody has used is the first that goes when memory is short, often before the next fetch. So where a
// reader met bytes that were not in memory, only what was appended just now counts as being there for some seconds; who
// populates the rest marks it as used, too.
func (s *Slice) Resident() bool {
	g := s.segment
	if g == nil {
		return s.resident || logfile.Resident(s.FD, s.Offset, s.Len, s.Mem)
	}
	if s.inMemory() {
		return true
	}
	missed := g.missedMs.Load()
	if missed == 0 && s.resident || g.isYoung(s.Offset) {
		return s.readable()
	}
	if g.isCold(missed) {
		return false
	}
	if s.resident || logfile.Resident(s.FD, s.Offset, s.fileBytes(), s.Mem) {
		return true
	}
	g.missedAt(s.Offset)
	return false
}

// Warm says that Populate would gain nothing: all bytes are in memory, and hardly by a disk's readahead, since no reader of this
// process has missed any of their segment.
func (s *Slice) Warm() bool {
	if s.fileBytes() == 0 || s.block != nil {
		return true
	}
	return s.Mem != nil && s.segment != nil && s.segment.missedMs.Load() == 0 &&
		logfile.Resident(s.FD, s.Offset, s.fileBytes(), s.Mem)
}

// isCold says whether missed, when a reader last had to wait for a disk, is not long ago.
func (g *Segment) isCold(missed int64) bool {
	return missed != 0 && g.env.clock().UnixMilli()-missed < limits.ColdReaderMs
}

// Missed notes that a reader has to wait for a disk.
func (g *Segment) Missed() { g.missedMs.Store(g.env.clock().UnixMilli()) }

// missedAt is Missed for a read at a position, unless nearly all that follows is in memory. Some hosts evict single
// idle pages all the time. Few pages are read then, so there is no readahead to distrust.
func (g *Segment) missedAt(at int64) {
	if m := g.log.Load(); m != nil && !g.isCold(g.missedMs.Load()) {
		to := min(at+coldWindowBytes, g.SizeBytes.Load())
		if from := max(min(at, to-coldWindowBytes), 0); from < to && to <= int64(len(m.mem)) && logfile.MostlyResident(m.mem[from:to]) {
			return
		}
	}
	g.Missed()
}

// Populate brings the bytes into memory and into this process' page table; it blocks, so never call it on an event loop.
func (s *Slice) Populate() {
	_ = s.Load() // what cannot be read fails again, and is reported, when it is sent
}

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
	if !minOneBatch && g.misfits.exceeds(offset-g.BaseOffset, maxBytes) {
		return Slice{}, nil
	}
	if noWait && g.file.Load() == nil {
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
		if due && g.aborted.Load() == nil {
			_, _ = g.AbortedTxns() // so that no event loop reads it; an error is told to who asks
		}
		if at, err = g.positionBefore(offset, noWait); err != nil {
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
		g.misfits.add(offset-g.BaseOffset, size)
		return Slice{}, nil
	}
	return g.slice(&walk, at, size, end, maxBytes, mapBytes)
}

// find is walk.Find from where the index says. An index that names no batch there, although its file is well formed, is made anew.
func (g *Segment) find(walk *logfile.HeaderWalk, from, offset, end int64) (at, size int64, err error) {
	at, size, err = walk.Find(from, offset, end, g.BaseOffset, g.EndOffset.Load()) // loaded after end, so it is not behind that
	if err == nil || from == 0 || !errors.Is(err, logfile.ErrTorn) {
		return at, size, err
	}
	if walk.NoWait {
		return at, 0, logfile.ErrWouldBlock // the whole segment has to be read
	}
	if err = g.reindex(err); err == nil {
		if from, err = g.PositionBefore(offset); err == nil {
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
		if err := g.holds(g.file.Load(), at+length); err != nil {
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
	if indexed, err := g.boundaryBefore(stop, walk.NoWait); err == logfile.ErrWouldBlock {
		return 0, err
	} else if err == nil && indexed > end && indexed+batch.HeaderBytes <= g.SizeBytes.Load() {
		if whole, err := walk.WholeBefore(indexed, stop); !errors.Is(err, logfile.ErrTorn) {
			return whole - at, err
		}
		// What the index names is no batch. The headers tell as well, and a lookup there will have the index made anew.
	}
	end, err := walk.WholeBefore(end, stop)
	if errors.Is(err, logfile.ErrTorn) {
		err = nil // the log is damaged there, and read up to it
	}
	return end - at, err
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
