package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// Index is the offset index and the time index of a segment. It is in memory while the segment is
// active and until its files are written. After that, lookups map the files. Files that are missing
// or wrong are rebuilt from the log.
type Index struct {
	mem     atomic.Pointer[index.Writable] // nil: see files
	files   atomic.Pointer[sealedFiles]    // nil until the first lookup without mem
	segment *Segment
	sums    *index.Sums // of the files of an active segment after a clean stop; immutable

	staleFiles atomic.Bool // see StaleFiles
	reindexed  atomic.Bool // see reindex
	unreadable atomic.Bool // a rebuild has found that the log is damaged

	// These belong to the goroutine that writes the files.
	madeNames      bool // see MadeNames
	synced         bool // this process wrote the files last, without an error
	writtenOffsets int  // the entries of mem that are in the .index file
	writtenTimes   int  // the entries of mem that are in the .timeindex file
}

// Writable returns the entries in memory, or nil if they are not loaded.
func (ix *Index) Writable() *index.Writable { return ix.mem.Load() }

// DropWritable lets lookups map the files from now on. A running one keeps its arrays.
func (ix *Index) DropWritable() { ix.mem.Store(nil) }

// LoadWritable returns the entries in memory, and first reads them from the files if needed.
func (ix *Index) LoadWritable() (*index.Writable, error) {
	if m := ix.mem.Load(); m != nil {
		return m, nil
	}
	ix.segment.mu.Lock()
	defer ix.segment.mu.Unlock()
	return ix.loadMem()
}

// +checklocks:ix.segment.mu
func (ix *Index) loadMem() (*index.Writable, error) {
	if m := ix.mem.Load(); m != nil {
		return m, nil
	}
	g, m := ix.segment, new(index.Writable)
	offsets, times, err := index.ReadFiles(g.env.fs, g.name(layout.IndexSuffix),
		g.name(layout.TimeIndexSuffix), g.SizeBytes.Load(), ix.fileSums())
	empty := errors.Is(err, fs.ErrNotExist) && g.SizeBytes.Load() == 0 // the first entry makes the files
	if err == nil {
		m = index.Decode(offsets, times)
	} else if !empty {
		return ix.rebuild(err)
	}
	ix.mem.Store(m)
	return m, nil
}

// rebuild reads the whole segment into a new index in memory, because a file is missing or wrong.
//
// +checklocks:ix.segment.mu
func (ix *Index) rebuild(reason error) (*index.Writable, error) {
	g := ix.segment
	g.env.logger.Warn("index rebuilt", "file", g.Path(layout.IndexSuffix), "reason", reason)
	f, err := g.env.Cache.openLocked(g)
	if err != nil {
		return nil, err
	}
	m, err := logfile.BuildIndex(f, g.SizeBytes.Load(), g.BaseOffset)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", g.Path(layout.LogSuffix), err)
	}
	ix.mem.Store(m)
	return m, nil
}

// fileSums returns the checksums that the files were written with, or nil if unknown.
//
// +checklocks:ix.segment.mu
func (ix *Index) fileSums() *index.Sums {
	g := ix.segment
	if g.Sealed.Load() {
		return index.ReadSums(g.env.fs, g.name(layout.SumsSuffix))
	}
	return ix.sums
}

// Sums returns the checksums that the files have once all entries are written, or nil if unknown.
func (ix *Index) Sums() *index.Sums {
	m := ix.mem.Load()
	if m == nil {
		return ix.sums
	}
	return sumsOf(m, 0)
}

func sumsOf(m *index.Writable, aborted int) *index.Sums {
	return &index.Sums{Offsets: index.SumOf(index.EncodeOffsets(m.Offsets.View())), Times: index.SumOf(index.EncodeTimes(m.Times.View())), Aborted: aborted}
}

// reindex rebuilds an index that has led to a position without a batch, by reading the whole segment.
// It removes the file, so that the next start rebuilds it too. The caller holds a reference.
func (ix *Index) reindex(reason error) error {
	g := ix.segment
	g.mu.Lock()
	defer g.mu.Unlock()
	if ix.unreadable.Load() || ix.reindexed.Load() {
		return reason // the log is what is damaged
	}
	if _, err := ix.rebuild(reason); err != nil {
		ix.unreadable.Store(errors.Is(err, logfile.ErrTorn))
		return err
	}
	ix.reindexed.Store(true)
	if !g.Sealed.Load() {
		return nil // written at the next checkpoint
	}
	if err := vfs.RemoveIfExists(g.env.fs, g.name(layout.IndexSuffix)); err != nil {
		g.env.logger.Warn("cannot remove an invalid index", "file", g.Path(layout.IndexSuffix), "error", err)
	}
	return nil
}

// Load opens the index, so that a lookup under a lock is fast. The caller holds a reference.
func (ix *Index) Load() error {
	_, _, err := ix.open()
	return err
}

// SizeBytes is the size of the larger index.
func (ix *Index) SizeBytes() int64 {
	files, mem, err := ix.open()
	switch {
	case err != nil:
		return 0
	case mem != nil:
		return max(int64(mem.Offsets.Len())*index.OffsetEntryBytes, int64(mem.Times.Len())*index.TimeEntryBytes)
	}
	return int64(max(len(files.Offsets.B), len(files.Times.B)))
}

// damaged says that the next lookup has to read the whole segment.
func (ix *Index) damaged() bool {
	x := ix.files.Load()
	return x != nil && x.damaged.Load() && ix.mem.Load() == nil
}

// lookUp searches the index in memory or in its files, and rebuilds files that cannot be read. With noWait it returns
// logfile.ErrWouldBlock instead of rebuilding.
func (ix *Index) lookUp(noWait bool, inMemory func(*index.Writable) int32, inFiles func(*sealedFiles) (int32, error)) (int64, error) {
	for retried := false; ; retried = true {
		if noWait && ix.damaged() {
			return 0, logfile.ErrWouldBlock
		}
		files, mem, err := ix.open()
		if err != nil {
			return 0, err
		}
		if mem != nil {
			return int64(inMemory(mem)), nil
		}
		value, err := inFiles(files)
		if err == nil || retried {
			return int64(value), err
		}
	}
}

// PositionBefore is where to begin to look for the batch that holds an offset: the position of an indexed batch before it.
func (ix *Index) PositionBefore(offset int64) (int64, error) { return ix.positionBefore(offset, false) }

func (ix *Index) positionBefore(offset int64, noWait bool) (int64, error) {
	g := ix.segment
	rel := relative(min(max(offset, g.BaseOffset), g.BaseOffset+1<<31-1), g.BaseOffset)
	return ix.lookUp(noWait,
		func(m *index.Writable) int32 { return index.FloorOffset(m.Offsets.View(), rel) },
		func(x *sealedFiles) (int32, error) {
			return x.floor(&x.Offsets, int64(rel), index.OffsetEntryBytes, 0, 4)
		})
}

// Locate is PositionBefore that rebuilds the index if no batch begins there. It may block.
func (ix *Index) Locate(offset int64) (int64, error) {
	g := ix.segment
	at, err := ix.PositionBefore(offset)
	if err != nil || at == 0 {
		return at, err
	}
	f, err := g.Open()
	if err != nil {
		return 0, err
	}
	wrong := logfile.NamesBatch(f, g.BaseOffset, g.SizeBytes.Load(), at, offset)
	if !errors.Is(wrong, logfile.ErrTorn) {
		return at, wrong // nil, or the disk does not answer: that says nothing of the index
	}
	if err := ix.reindex(wrong); err != nil {
		return 0, err
	}
	return ix.PositionBefore(offset)
}

// boundaryBefore returns the position of an indexed batch at or before position.
func (ix *Index) boundaryBefore(position int64, noWait bool) (int64, error) {
	return ix.lookUp(noWait,
		func(m *index.Writable) int32 { return index.FloorPosition(m.Offsets.View(), int32(position)) },
		func(x *sealedFiles) (int32, error) {
			return x.floor(&x.Offsets, position, index.OffsetEntryBytes, 4, 4)
		})
}

// offsetBeforeTime returns the offset of the last time entry at or before timestampMs, or the base offset.
func (ix *Index) offsetBeforeTime(timestampMs int64) (int64, error) {
	rel, err := ix.lookUp(false,
		func(m *index.Writable) int32 { return index.FloorTime(m.Times.View(), timestampMs) },
		func(x *sealedFiles) (int32, error) { return x.floor(&x.Times, timestampMs, index.TimeEntryBytes, 0, 8) })
	return ix.segment.BaseOffset + rel, err
}

// newestTime returns the last entry of the time index, if it has one. It leaves no new file mapped,
// because retention and lookups by time ask every segment, and read few of them.
func (ix *Index) newestTime() (newest index.TimeEntry, ok bool, err error) {
	g := ix.segment
	g.mu.Lock()
	defer g.mu.Unlock()
	files, mem, err := ix.openLocked()
	if err != nil {
		return newest, false, err
	}
	if mem != nil {
		times := mem.Times.View()
		if len(times) == 0 {
			return newest, false, nil
		}
		return times[len(times)-1], true, nil
	}
	if files != ix.files.Load() {
		defer g.env.Cache.unmapIndex(files)
	}
	return files.newest, len(files.Times.B) > 0, nil
}

func be32(b []byte) int32       { return int32(binary.BigEndian.Uint32(b)) }
func be64(b []byte) int64       { return int64(binary.BigEndian.Uint64(b)) }
func relative(o, b int64) int32 { return int32(o - b) }

// A mapped file may be truncated, or lose a sector, at any time. Every read of a map therefore runs inside vfs.ReadMapped. A
// fault in an index has the index rebuilt from the log; a fault in the log fails the read that needs those bytes.

// sealedFiles are the mapped index files of a sealed segment.
type sealedFiles struct {
	index.Files
	newest  index.TimeEntry // the last entry of Times when the files were verified
	damaged atomic.Bool     // a lookup failed; the next one that may block rebuilds the index
}

var errIndexCut = errors.New("the index file was truncated while it was mapped")

// floor is index.Mapped.Floor of one of the two files, and returns the entry's last field. It is 0 if there is no such entry.
func (x *sealedFiles) floor(m *index.Mapped, key int64, entryBytes, keyAt, keyBytes int) (value int32, err error) {
	cut := false
	err = vfs.ReadMapped(func() {
		if e := m.Floor(key, entryBytes, keyAt, keyBytes); e != nil {
			value = be32(e[entryBytes-4:])
			// The rest of the page in which a file ends reads as zeros, and a search through zeros ends at the last entry.
			cut = &e[0] == &m.B[len(m.B)-entryBytes] && index.AllZero(e[:entryBytes])
		}
	})
	if cut {
		err = errIndexCut
	}
	if err != nil {
		x.damaged.Store(true)
	}
	return value, err
}

// appendMaps adds those of the files that are mapped. x may be nil.
func (x *sealedFiles) appendMaps(maps [][]byte) [][]byte {
	if x == nil {
		return maps
	}
	for _, file := range []index.Mapped{x.Offsets, x.Times} {
		if file.Mapped {
			maps = append(maps, file.B)
		}
	}
	return maps
}

// openFiles maps and verifies the index files.
//
// +checklocks:ix.segment.mu
func (ix *Index) openFiles() (*sealedFiles, error) {
	g := ix.segment
	x := new(sealedFiles)
	var err error
	if x.Offsets, err = g.env.Cache.mapIndex(g.name(layout.IndexSuffix), index.OffsetEntryBytes); err == nil {
		x.Times, err = g.env.Cache.mapIndex(g.name(layout.TimeIndexSuffix), index.TimeEntryBytes)
	}
	if err == nil {
		sums := ix.fileSums()
		if fault := vfs.ReadMapped(func() { err = x.verify(g.SizeBytes.Load(), sums) }); fault != nil {
			err = fault
		}
	}
	if err != nil {
		g.env.Cache.unmapIndex(x)
		return nil, err
	}
	return x, nil
}

func (x *sealedFiles) verify(logBytes int64, sums *index.Sums) error {
	if b := x.Times.B; len(b) >= index.TimeEntryBytes { // before the checksum, which vouches for it
		b = b[len(b)-index.TimeEntryBytes:]
		x.newest = index.TimeEntry{TimestampMs: be64(b), RelativeOffset: be32(b[8:])}
	}
	if err := index.CheckOffsets(x.Offsets.B, logBytes); err != nil {
		return err
	}
	if err := index.CheckTimes(x.Times.B); err != nil {
		return err
	}
	return sums.Check(x.Offsets.B, x.Times.B)
}

// open maps the index files. The caller holds a reference.
func (ix *Index) open() (*sealedFiles, *index.Writable, error) {
	if m := ix.mem.Load(); m != nil {
		return nil, m, nil
	}
	if x := ix.files.Load(); x != nil && !x.damaged.Load() {
		return x, nil, nil
	}
	ix.segment.mu.Lock()
	defer ix.segment.mu.Unlock()
	x, m, err := ix.openLocked()
	if x != nil {
		ix.files.Store(x)
	}
	return x, m, err
}

// openLocked returns the index files or the index in memory. The caller keeps or unmaps files
// that it has opened for this call.
//
// +checklocks:ix.segment.mu
func (ix *Index) openLocked() (*sealedFiles, *index.Writable, error) {
	if !ix.segment.Sealed.Load() || ix.mem.Load() != nil {
		m, err := ix.loadMem()
		return nil, m, err
	}
	x := ix.files.Load()
	var err error
	if x == nil {
		x, err = ix.openFiles()
	} else if x.damaged.Load() {
		err = vfs.ErrMappedRead
	}
	if err == nil {
		return x, nil, nil
	}
	m, err := ix.replaceFiles(err)
	return nil, m, err
}

// closeReadOnly closes a file that was only read from, so an error loses nothing.
func closeReadOnly(f vfs.File) { _ = f.Close() }

// replaceFiles rebuilds the index of a sealed segment in memory, and asks for its files to be written.
//
// +checklocks:ix.segment.mu
func (ix *Index) replaceFiles(reason error) (*index.Writable, error) {
	g := ix.segment
	if ix.unreadable.Load() {
		return nil, fmt.Errorf("%s: the index cannot be rebuilt: %w", g.Path(layout.LogSuffix), logfile.ErrTorn)
	}
	m, err := ix.rebuild(reason)
	if err != nil {
		ix.unreadable.Store(errors.Is(err, logfile.ErrTorn))
		return nil, err
	}
	g.oldMaps = ix.files.Swap(nil).appendMaps(g.oldMaps) // other lookups may still be reading them
	ix.staleFiles.Store(true)
	notify(g.env.rebuilt)
	return m, nil
}

// Rebuilt signals that some segment has an index with StaleFiles.
func (e *Env) Rebuilt() <-chan struct{} { return e.rebuilt }

// StaleFiles says that the index was rebuilt in memory and RewriteFiles has not succeeded yet.
func (ix *Index) StaleFiles() bool { return ix.staleFiles.Load() }
