package segment

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

// One goroutine at a time writes the files of an index: the one that has the log's checkpoint, or
// the compaction that makes the segment. It holds a reference.

// WriteSealed writes the files of a sealed segment's index, and frees the entries in memory.
func (ix *Index) WriteSealed() error {
	g := ix.segment
	m := ix.mem.Load()
	if m == nil {
		return nil
	}
	if err := ix.writeFrom(m, 0, 0); err != nil {
		return err
	}
	aborted, err := g.Txns.Entries()
	if err != nil {
		return err
	}
	if sums := sumsOf(m, len(aborted)).Encode(); g.env.shared {
		err = vfs.WriteFileAtomic(g.backgroundFS(), g.Path(layout.SumsSuffix), g.dir, sums)
	} else {
		err = ix.writeFile(layout.SumsSuffix, sums, 0)
	}
	if err != nil {
		return err
	}
	ix.DropWritable()
	return nil
}

// MadeNames reports whether a file was created since the last call. The directory must then be synced
// before the recovery point passes what the file describes.
func (ix *Index) MadeNames() (made bool) {
	made, ix.madeNames = ix.madeNames, false
	return made
}

// RestartIfRebuilt makes the next WriteNew begin at the first entry, if a reader has rebuilt the index
// of the active segment. Call it before Writable, since the new entries are stored before the flag.
func (ix *Index) RestartIfRebuilt() {
	if !ix.segment.Sealed.Load() && ix.reindexed.Load() && ix.reindexed.Swap(false) {
		ix.writtenOffsets, ix.writtenTimes = 0, 0
	}
}

// WriteNew writes the entries of an active segment that its files lack. m may be nil.
func (ix *Index) WriteNew(m *index.Writable) error {
	if m == nil {
		return nil
	}
	offsets, times := int(m.Offsets.Len()), int(m.Times.Len())
	if offsets <= ix.writtenOffsets && times <= ix.writtenTimes {
		return nil
	}
	if err := ix.writeFrom(m, ix.writtenOffsets, ix.writtenTimes); err != nil {
		return err
	}
	ix.writtenOffsets, ix.writtenTimes = offsets, times
	return nil
}

// writeFrom writes the entries from fromOffsets and fromTimes on and cuts what the files have beyond.
func (ix *Index) writeFrom(m *index.Writable, fromOffsets, fromTimes int) (err error) {
	g := ix.segment
	defer func() { ix.synced = err == nil }()
	offsets, times := m.Offsets.View(), m.Times.View()
	if (g.recovered || g.env.shared) && fromOffsets == 0 && fromTimes == 0 {
		// A file that is cut below a reader's map raises SIGBUS: those who still have the segment as it was keep the old files.
		// So does another broker that has linked them.
		dir := filepath.Dir(g.Path(layout.IndexSuffix))
		if err := vfs.WriteFileAtomic(g.backgroundFS(), g.Path(layout.IndexSuffix), dir, index.EncodeOffsets(offsets)); err != nil {
			return err
		}
		return vfs.WriteFileAtomic(g.backgroundFS(), g.Path(layout.TimeIndexSuffix), dir, index.EncodeTimes(times))
	}
	if err := ix.writeFile(layout.IndexSuffix, index.EncodeOffsets(offsets[fromOffsets:]), int64(fromOffsets)*index.OffsetEntryBytes); err != nil {
		return err
	}
	return ix.writeFile(layout.TimeIndexSuffix, index.EncodeTimes(times[fromTimes:]), int64(fromTimes)*index.TimeEntryBytes)
}

func (ix *Index) writeFile(suffix string, b []byte, at int64) error {
	g := ix.segment
	f, err := g.backgroundFS().OpenFile(g.Path(suffix), 0)
	// Only the two indexes are written again as a rule. Another file is left from a failed attempt.
	grows := suffix == layout.IndexSuffix || suffix == layout.TimeIndexSuffix
	mayHaveFailed := err == nil && !(grows && ix.synced)
	if errors.Is(err, fs.ErrNotExist) {
		ix.madeNames = true
		f, err = g.backgroundFS().OpenFile(g.Path(suffix), vfs.Create)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, at)
	if err == nil {
		err = f.Truncate(at + int64(len(b)))
	}
	if err == nil {
		err = f.Datasync()
	}
	err = cmp.Or(err, f.Close())
	if err != nil || !mayHaveFailed {
		return err
	}
	err = vfs.EnsureOnDisk(g.backgroundFS(), g.env.logger, g.Path(suffix), vfs.ExpectBytes(at, b))
	if err != nil {
		ix.madeNames = true // it may have failed after its rename
	}
	return err
}

// RewriteFiles replaces the index files by the rebuilt index. A crash in between leaves files that do not match their
// checksums, which are rebuilt again. The caller holds a reference and keeps the segment in its partition's list.
func (ix *Index) RewriteFiles() error {
	g := ix.segment
	m := ix.mem.Load()
	if m == nil { // written since, as a newly sealed segment
		ix.staleFiles.Store(false)
		return nil
	}
	aborted, err := g.Txns.Entries()
	if err != nil {
		return err
	}
	for _, file := range []struct {
		suffix string
		data   []byte
	}{
		{layout.IndexSuffix, index.EncodeOffsets(m.Offsets.View())},
		{layout.TimeIndexSuffix, index.EncodeTimes(m.Times.View())},
		{layout.SumsSuffix, sumsOf(m, len(aborted)).Encode()},
	} {
		name := g.Path(file.suffix)
		if err := vfs.WriteFileAtomic(g.env.fs, name, filepath.Dir(name), file.data); err != nil {
			return err
		}
	}
	ix.staleFiles.Store(false)
	ix.DropWritable()
	return nil
}

// RemoveFiles frees the space of a sealed segment's offset and time indexes. If the segment stays,
// they are rebuilt when they are needed. The caller keeps the segment in its partition's list.
func (ix *Index) RemoveFiles() error {
	g := ix.segment
	return vfs.RemoveIfExists(g.env.fs, g.Path(layout.IndexSuffix), g.Path(layout.TimeIndexSuffix))
}
