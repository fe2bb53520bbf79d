package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// Writable is the writable index, nil when it is not loaded.
func (g *Segment) Writable() *index.Writable { return g.mem.Load() }

// DropWritable lets lookups map the files from here on. One that has loaded it before keeps its arrays.
func (g *Segment) DropWritable() { g.mem.Store(nil) }

// MemIndex returns the writable index, loading what the files hold. Caller: Log.mu, or recovery.
func (g *Segment) MemIndex() (*index.Writable, error) {
	if m := g.mem.Load(); m != nil {
		return m, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.loadMem()
}

// +checklocks:g.mu
func (g *Segment) loadMem() (*index.Writable, error) {
	if m := g.mem.Load(); m != nil {
		return m, nil
	}
	m := new(index.Writable)
	offsets, times, err := index.ReadFiles(g.env.fs, g.name(layout.IndexSuffix), g.name(layout.TimeIndexSuffix), g.SizeBytes.Load(), g.fileSums())
	if errors.Is(err, fs.ErrNotExist) && g.SizeBytes.Load() == 0 { // the files are written with their first entry
		g.mem.Store(m)
		return m, nil
	}
	if err != nil {
		g.env.logger.Warn("index rebuilt", "file", g.Path(layout.IndexSuffix), "reason", err)
		if m, err = g.rebuildIndex(); err != nil {
			return nil, err
		}
		g.mem.Store(m)
		return m, nil
	}
	m = index.Decode(offsets, times)
	g.mem.Store(m)
	return m, nil
}

// rebuildIndex scans the segment up to SizeBytes. It may be slow; it happens once, when an index file is missing or wrong.
//
// +checklocks:g.mu
func (g *Segment) rebuildIndex() (*index.Writable, error) {
	f, err := g.openLocked()
	if err != nil {
		return nil, err
	}
	m, err := logfile.BuildIndex(f, g.SizeBytes.Load(), g.BaseOffset)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", g.Path(layout.LogSuffix), err)
	}
	return m, nil
}

// fileSums are what the index files were written with, nil: not known.
//
// +checklocks:g.mu
func (g *Segment) fileSums() *index.Sums {
	if g.Sealed.Load() {
		return index.ReadSums(g.env.fs, g.name(layout.SumsSuffix))
	}
	return g.sums
}

// Sums are of what the files of the index hold once all of it is written; nil: not known.
func (g *Segment) Sums() *index.Sums {
	m := g.mem.Load()
	if m == nil {
		return g.sums
	}
	return sumsOf(m, 0)
}

func sumsOf(m *index.Writable, aborted int) *index.Sums {
	return &index.Sums{Offsets: index.SumOf(index.EncodeOffsets(m.Offsets.View())), Times: index.SumOf(index.EncodeTimes(m.Times.View())), Aborted: aborted}
}

// reindex makes the index anew, because it led to a place that is no batch's. The file goes, so the next start makes it anew,
// too; who has it mapped keeps it. It reads the whole segment. The caller holds a reference.
func (g *Segment) reindex(reason error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.unreadable.Load() || g.reindexed.Load() {
		return reason // the log is what is damaged
	}
	g.env.logger.Warn("index rebuilt", "file", g.Path(layout.IndexSuffix), "reason", reason)
	m, err := g.rebuildIndex()
	if err != nil {
		g.unreadable.Store(errors.Is(err, logfile.ErrTorn))
		return err
	}
	g.mem.Store(m)
	g.reindexed.Store(true)
	if !g.Sealed.Load() {
		return nil // written at the next checkpoint
	}
	if err := g.env.fs.Remove(g.name(layout.IndexSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.env.logger.Warn("cannot remove an invalid index", "file", g.Path(layout.IndexSuffix), "error", err)
	}
	return nil
}

// Rewrite says once that the files of the index have to be written from their beginning.
func (g *Segment) Rewrite() bool {
	return !g.Sealed.Load() && g.reindexed.Load() && g.reindexed.Swap(false)
}

// LoadIndex makes a lookup fast, whoever holds a lock by then. The caller holds a reference.
func (g *Segment) LoadIndex() error {
	_, _, err := g.sealedIndex()
	return err
}

// sealedIndex maps the index files. The caller holds a reference.
func (g *Segment) sealedIndex() (*sealedFiles, *index.Writable, error) {
	if m := g.mem.Load(); m != nil {
		return nil, m, nil
	}
	if x := g.files.Load(); x != nil && !x.damaged.Load() {
		return x, nil, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	x, m, err := g.loadIndexLocked()
	if x != nil {
		g.files.Store(x)
	}
	return x, m, err
}

// loadIndexLocked returns the index files or the index in memory. The caller holds mu, and keeps or unmaps files that are not
// those of g.files.
//
// +checklocks:g.mu
func (g *Segment) loadIndexLocked() (*sealedFiles, *index.Writable, error) {
	if !g.Sealed.Load() || g.mem.Load() != nil {
		m, err := g.loadMem()
		return nil, m, err
	}
	x := g.files.Load()
	var err error
	if x == nil {
		x, err = g.openIndexFiles()
	} else if x.damaged.Load() {
		err = vfs.ErrMappedRead
	}
	if err == nil {
		return x, nil, nil
	}
	m, err := g.replaceIndexFiles(err)
	return nil, m, err
}

func (g *Segment) unmapIndex(x *index.Files) {
	for _, m := range []*index.Mapped{&x.Offsets, &x.Times} {
		if m.Mapped {
			if err := g.env.unmap(m.B, wholeMapBytes(m.B)); err != nil {
				panic(fmt.Sprintf("logstore: munmap of an index: %v", err))
			}
		}
		*m = index.Mapped{}
	}
}

// +checklocks:g.mu
func (g *Segment) mapIndex(suffix string, entryBytes int) (index.Mapped, error) {
	f, err := g.env.fs.OpenFile(g.name(suffix), vfs.ReadOnly)
	if err != nil {
		return index.Mapped{}, err
	}
	defer closeReadOnly(f) // the map outlives the descriptor
	size, err := f.Size()
	if err != nil || size == 0 {
		return index.Mapped{}, err
	}
	if size%int64(entryBytes) == 0 && g.env.takeMap() {
		b, err := f.Map(int(size))
		if err == nil {
			padded := true // also after a fault: reading the file tells why
			if vfs.ReadMapped(func() { padded = index.AllZero(b[len(b)-entryBytes:]) }) == nil && !padded {
				g.env.mapMemory.Take(wholeMapBytes(b)) // never refused: a copy would take more
				return index.Mapped{B: b, Mapped: true}, nil
			}
			err = unix.Munmap(b) // preallocated and never trimmed: index.ReadFile cuts it
		}
		g.env.returnMaps(1)
		if err != nil {
			g.env.logger.Warn("mmap failed, reading the index", "file", g.Path(suffix), "error", err)
		}
	}
	b, err := index.ReadFile(g.env.fs, g.name(suffix), entryBytes)
	g.env.indexRead(len(b))
	return index.Mapped{B: b, Mapped: false}, err
}

// closeReadOnly closes a file that was only read from, so an error loses nothing.
func closeReadOnly(f vfs.File) { _ = f.Close() }

// IndexBytes is the size of the larger index.
func (g *Segment) IndexBytes() int64 {
	files, mem, err := g.sealedIndex()
	switch {
	case err != nil:
		return 0
	case mem != nil:
		return max(int64(mem.Offsets.Len())*index.OffsetEntryBytes, int64(mem.Times.Len())*index.TimeEntryBytes)
	}
	return int64(max(len(files.Offsets.B), len(files.Times.B)))
}

// PositionBefore is where to begin to look for the batch that holds an offset: the position of an indexed batch before it.
func (g *Segment) PositionBefore(offset int64) (int64, error) { return g.positionBefore(offset, false) }

func (g *Segment) positionBefore(offset int64, noWait bool) (int64, error) {
	rel := relative(min(max(offset, g.BaseOffset), g.BaseOffset+1<<31-1), g.BaseOffset)
	return g.lookUp(noWait,
		func(m *index.Writable) int32 { return index.FloorOffset(m.Offsets.View(), rel) },
		func(x *sealedFiles) (int32, error) {
			return x.floor(&x.Offsets, int64(rel), index.OffsetEntryBytes, 0, 4)
		})
}

// Locate is PositionBefore, but an index that names no batch there is made anew. It may block.
func (g *Segment) Locate(offset int64) (int64, error) {
	at, err := g.PositionBefore(offset)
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
	if err := g.reindex(wrong); err != nil {
		return 0, err
	}
	return g.PositionBefore(offset)
}

// boundaryBefore returns the position of an indexed batch at or before position.
func (g *Segment) boundaryBefore(position int64, noWait bool) (int64, error) {
	return g.lookUp(noWait,
		func(m *index.Writable) int32 { return index.FloorPosition(m.Offsets.View(), int32(position)) },
		func(x *sealedFiles) (int32, error) {
			return x.floor(&x.Offsets, position, index.OffsetEntryBytes, 4, 4)
		})
}

// offsetBeforeTime returns the offset of the last time entry at or before timestampMs, or the base offset.
func (g *Segment) offsetBeforeTime(timestampMs int64) (int64, error) {
	rel, err := g.lookUp(false,
		func(m *index.Writable) int32 { return index.FloorTime(m.Times.View(), timestampMs) },
		func(x *sealedFiles) (int32, error) { return x.floor(&x.Times, timestampMs, index.TimeEntryBytes, 0, 8) })
	return g.BaseOffset + rel, err
}

// LoadMaxTimestamp makes MaxTimestampMs known. Caller: Log.mu.
func (g *Segment) LoadMaxTimestamp() error {
	if g.MaxTimestampMs != UnknownTimestamp {
		return nil
	}
	if g.SizeBytes.Load() == 0 {
		g.MaxTimestampMs, g.MaxTimestampAt = -1, -1
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	files, mem, err := g.loadIndexLocked()
	if err != nil {
		return err
	}
	if files != nil && files != g.files.Load() {
		defer g.unmapIndex(&files.Files) // retention and lookups by time ask every segment, and read few of them
	}
	g.MaxTimestampMs, g.MaxTimestampAt = -1, -1
	if mem != nil {
		if v := mem.Times.View(); len(v) > 0 {
			g.MaxTimestampMs, g.MaxTimestampAt = v[len(v)-1].TimestampMs, g.BaseOffset+int64(v[len(v)-1].RelativeOffset)
		}
	} else if len(files.Times.B) > 0 {
		g.MaxTimestampMs, g.MaxTimestampAt = files.newest.TimestampMs, g.BaseOffset+int64(files.newest.RelativeOffset)
	}
	return nil
}

// AddRecent notes a batch at position at. Caller: Log.mu.
func (g *Segment) AddRecent(baseOffset, at int64) {
	r := g.recent.Load()
	if r == nil {
		r = new(index.Recent) // an idle partition has none
		g.recent.Store(r)
	}
	r.Add(relative(baseOffset, g.BaseOffset), at)
}

// recentBatch finds the batch that holds offset, if it is among the newest.
func (g *Segment) recentBatch(offset int64) (at, size int64, ok bool) {
	r := g.recent.Load()
	if r == nil || offset < g.BaseOffset {
		return 0, 0, false
	}
	return r.Find(uint64(offset-g.BaseOffset), &g.SizeBytes)
}

func be32(b []byte) int32       { return int32(binary.BigEndian.Uint32(b)) }
func be64(b []byte) int64       { return int64(binary.BigEndian.Uint64(b)) }
func relative(o, b int64) int32 { return int32(o - b) }
