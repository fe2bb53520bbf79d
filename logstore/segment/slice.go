package segment

import (
	"fmt"
	"io"
	"math"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/logfile"
	"kaas/logstore/remotelog"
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
		if m := g.cached.log.Load(); m != nil && s.Mem != nil && int64(len(m.mem)) >= at+8 {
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
func (s *Slice) Pin() remotelog.Pin {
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

// readable touches the last byte of a short slice, which is copied from its map anyway. It is false if the file was truncated.
func (s *Slice) readable() bool {
	length := s.fileBytes()
	if s.Mem == nil || length == 0 || length >= limits.NetSendfileBytes {
		return true
	}
	var last [1]byte
	if vfs.ReadMapped(func() { copy(last[:], s.Mem[length-1:]) }) != nil {
		s.segment.ReadFailed()
		return false
	}
	return true
}

// AppendMapped appends the slice's bytes to b from its map. It returns b unchanged and false if there is no map or it cannot be read.
func (s *Slice) AppendMapped(b []byte) ([]byte, bool) {
	inFile := s.fileBytes()
	if len(s.Mem) < inFile {
		return b, false
	}
	if inFile > 0 && vfs.ReadMapped(func() { b = append(b, s.Mem[:inFile]...) }) != nil {
		if s.segment != nil {
			s.segment.ReadFailed()
		}
		return b, false
	}
	return append(b, s.Buffered()...), true
}

// Load is Populate, and returns an error if some of the bytes cannot be read.
func (s *Slice) Load() error {
	if s.inMemory() {
		return nil
	}
	if s.segment != nil && !logfile.Resident(s.FD, s.Offset, s.fileBytes(), s.Mem) {
		s.segment.missedAt(s.Offset)
	}
	s.Populated = true
	err := logfile.Load(s.FD, s.Offset, s.fileBytes(), s.Mem)
	if err != nil && s.segment != nil {
		s.segment.ReadFailed()
		return headerError(s.segment, s.Offset, err)
	}
	if err != nil && s.block != nil {
		return blockError(err)
	}
	if s.segment != nil {
		return s.segment.checkColdRead()
	}
	return err
}

// CopyTo fills b with the slice's first bytes; b is not longer than the slice. It blocks. The slice must still hold its pin.
func (s *Slice) CopyTo(b []byte) error {
	if s.block != nil {
		return s.copyBlock(b)
	}
	inFile := min(s.fileBytes(), len(b))
	copy(b[inFile:], s.Buffered())
	f, err := s.segment.Open()
	if err == nil && inFile > 0 {
		_, err = f.ReadAt(b[:inFile], s.Offset)
	}
	if err != nil {
		return headerError(s.segment, s.Offset, err)
	}
	return nil
}

// CopyIntact is CopyTo that checks each batch against its CRC. It returns the length of the intact batches
// before the first damaged one, and logfile.ErrTorn if there are none.
func (s *Slice) CopyIntact(b []byte) (int, error) {
	if err := s.CopyTo(b); err != nil {
		return 0, err
	}
	if s.block != nil {
		return s.intactBlock(b)
	}
	n, _, err := logfile.ValidPrefix(b, s.segment.BaseOffset, s.VisibleEnd)
	if n == 0 && err != nil {
		return 0, headerError(s.segment, s.Offset, fmt.Errorf("%w: %w", logfile.ErrTorn, err))
	}
	return n, nil
}

// Detach replaces the slice's bytes with a copy in memory, which ends before the first damaged
// batch. It fails if that is the first one, or if w has no memory. It blocks.
func (s *Slice) Detach(w *TailWriter) error {
	if s.inMemory() {
		return nil
	}
	c, err := w.ReadChunk(s.Offset, s.Len, s.CopyIntact)
	if err != nil {
		return err
	}
	s.releaseChunk()
	s.Cut(0, int(c.End()-c.Base()))
	s.chunk, s.chunkAt, s.Mem = c, uint32(s.Offset), nil
	return nil
}

// EachHeader calls visit with the header of each batch, until it returns false. A header is valid during the call.
// With noWait the slice must be Resident, and the error may be logfile.ErrWouldBlock.
func (s *Slice) EachHeader(noWait bool, visit func(header batch.View) bool) error {
	var err error
	fault := vfs.ReadMapped(func() { err = s.eachHeader(noWait, visit) })
	if fault != nil {
		err = fault
	}
	switch {
	case err == nil || s.segment == nil && s.block == nil || err == logfile.ErrWouldBlock:
		return err
	case s.block != nil:
		return blockError(err)
	case fault != nil:
		s.segment.ReadFailed()
	}
	return headerError(s.segment, s.Offset, err)
}

func (s *Slice) eachHeader(noWait bool, visit func(header batch.View) bool) error {
	goOn := true
	inFile := func(header batch.View) bool {
		goOn = visit(header)
		return goOn
	}
	err := logfile.EachHeader(s.FD, s.Offset, s.fileBytes(), s.Mem, s.VisibleEnd, noWait, inFile)
	if err != nil || !goOn {
		return err
	}
	buffered := s.Buffered()
	return logfile.EachHeader(-1, 0, len(buffered), buffered, s.VisibleEnd, noWait, visit)
}

// Cut leaves the bytes between two batch boundaries, which are counted from the start of the slice.
func (s *Slice) Cut(from, to int) {
	s.more = s.more || to < s.Len
	s.Offset, s.Len = s.Offset+int64(from), to-from
	if s.Mem != nil {
		from, to = min(from, len(s.Mem)), min(to, len(s.Mem)) // it lacks the buffered bytes
		s.Mem = s.Mem[from:to:to]
	}
}

// BlockSlice makes a slice of batches of a remote segment, which lie in a local cache file. It takes over
// the range's pin. The range is not empty.
func BlockSlice(r remotelog.Range, visibleEnd int64) Slice {
	return Slice{FD: r.FD, Offset: r.Offset, Len: r.Len, Mem: r.Mem, VisibleEnd: visibleEnd, block: &r, resident: true, more: r.More, older: true}
}

// Remote reports whether the slice pins a cached block of a remote segment.
func (s *Slice) Remote() bool { return s.block != nil }

// OnNetwork reports whether the slice's descriptor may wait for a server, so that event loops must not use it.
func (s *Slice) OnNetwork() bool {
	return s.segment != nil && s.segment.env.network && !s.inMemory()
}

func (s *Slice) copyBlock(b []byte) error {
	for at := 0; at < len(b); {
		n, err := vfs.Pread(s.FD, b[at:], s.Offset+int64(at))
		if err == nil && n == 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return blockError(err)
		}
		at += n
	}
	return nil
}

// intactBlock is the check of CopyIntact. Damage is the cache's, so the client should try again.
func (s *Slice) intactBlock(b []byte) (int, error) {
	n, _, err := logfile.ValidPrefix(b, 0, s.VisibleEnd)
	if n == 0 && err != nil {
		return 0, blockError(err)
	}
	return n, nil
}

func blockError(err error) error {
	return fmt.Errorf("%w: a cached block of a remote segment: %w", ErrStorage, err)
}

// An event loop must not wait for a disk. This file estimates whether bytes are in the page cache.

// coldWindowBytes is how far a read that misses the page cache looks ahead.
const coldWindowBytes = 8 << 20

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

// Populate brings the bytes into memory and into this process' page table; it blocks, so never call it on an event loop.
func (s *Slice) Populate() {
	_ = s.Load() // what cannot be read fails again, and is reported, when it is sent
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
	if m := g.cached.log.Load(); m != nil && !g.isCold(g.missedMs.Load()) {
		to := min(at+coldWindowBytes, g.SizeBytes.Load())
		if from := max(min(at, to-coldWindowBytes), 0); from < to && to <= int64(len(m.mem)) && logfile.MostlyResident(m.mem[from:to]) {
			return
		}
	}
	g.Missed()
}

// isYoung says whether all bytes from a position on were appended in the last seconds.
func (g *Segment) isYoung(at int64) bool {
	marks := g.marks.Load()
	if marks == nil { // a partition without readers has none
		marks = new(logfile.SizeMarks)
		g.marks.CompareAndSwap(nil, marks)
	}
	return marks.Cover(at, g.env.clock().UnixMilli(), &g.SizeBytes)
}

// ReadFailed notes that bytes of the log which were taken to be in memory could not be read. Reads of what has been appended so
// far then leave the event loops, and so fail before their response is begun.
func (g *Segment) ReadFailed() {
	g.marks.Store(nil)
	g.Missed()
}

// OnColdRead names a check for reads of an active segment that has lost pages from the cache. Its
// error fails the read. Call it before the first segment is made.
func (e *Env) OnColdRead(check func(*Segment) error) { e.checkColdRead = check }

func (g *Segment) checkColdRead() error {
	if g.env.checkColdRead == nil || g.Sealed.Load() || !g.isCold(g.missedMs.Load()) {
		return nil
	}
	return g.env.checkColdRead(g)
}
