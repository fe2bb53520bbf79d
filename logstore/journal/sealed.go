package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"runtime"
	"slices"

	"kaas/internal/budget"
	"kaas/internal/vfs"
)

// ErrChanged says that a file of the journal was listed and could not be opened, or that it
// no longer has an entry.
var ErrChanged = errors.New("the commit journal changed while it was read")

// IndexSealed is ReadSealed that keeps no records in memory.
func IndexSealed(fsys vfs.FS, dir string, listed []vfs.Entry) (*Contents, error) {
	return ReadSealed(fsys, nil, dir, listed, budget.NewShare("", 0))
}

// ReadSealed reads the journal of a directory whose owner may still write, reuse or remove it. listed
// are the directory's entries. The result needs no Close. It is nil if there is no journal.
//
// A half is overwritten only after its records were synced in their logs. So logs that are read after
// this call hold every acknowledged record that the result lacks.
//
// It keeps the bytes that fit memory, or all if that is nil. They return to it when the result is
// garbage collected. The methods of Partition read the others again, and fail with ErrChanged if
// those are gone. They try cached first, a view of fsys that may be stale or nil.
func ReadSealed(fsys, cached vfs.FS, dir string, listed []vfs.Entry,
	memory *budget.Share) (*Contents, error) {
	r := &retainingFS{FS: fsys, cached: cached, listed: listed, memory: memory}
	if !slices.ContainsFunc(listed, func(e vfs.Entry) bool { return slices.Contains(Names[:], e.Name) }) {
		return nil, nil
	}
	c, err := load(r, fsys, dir, math.MaxUint64)
	if err == nil && len(r.files) > 0 {
		// If the owner began the first half again meanwhile, blocks may be missing that are not synced.
		var reused bool
		reused, err = r.files[0].reused()
		c.Gap = c.Gap || reused
	}
	for _, f := range r.files {
		err = errors.Join(err, f.File.Close())
		f.newest = nil
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// retainingFS opens files that keep what was read from them.
type retainingFS struct {
	vfs.FS
	cached vfs.FS
	memory *budget.Share
	listed []vfs.Entry
	files  []*retainedFile
}

func (r *retainingFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	if !slices.ContainsFunc(r.listed, func(e vfs.Entry) bool { return e.Name == filepath.Base(name) }) {
		return nil, fs.ErrNotExist
	}
	f, err := r.FS.OpenFile(name, flag)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrChanged, name)
	}
	if err != nil {
		return nil, err
	}
	retained := &retainedFile{File: f, memory: r.memory}
	r.files = append(r.files, retained)
	return retained, nil
}

// retainedChunkBytes makes a read cover many blocks, since each read is a request to a server.
const retainedChunkBytes = 1 << 20

// retainedFile reads each byte once. Reading bytes again changes nothing and may be concurrent.
type retainedFile struct {
	vfs.File
	memory *budget.Share
	chunks [][]byte          // nil: it did not fit the memory
	newest []byte            // the last of chunks in any case, while Load goes through the file
	header [headerBytes]byte // of the first block
}

var errNotRetained = errors.New("this part of the commit journal is not in memory")

func (f *retainedFile) readChunk() error {
	chunk := make([]byte, retainedChunkBytes) // zeros behind the end of the file are no block
	_, err := f.File.ReadAt(chunk, int64(len(f.chunks))*retainedChunkBytes)
	if err != nil && err != io.EOF {
		return err
	}
	if len(f.chunks) == 0 {
		f.header = [headerBytes]byte(chunk)
	}
	f.newest = chunk
	if f.memory.TryTake(retainedChunkBytes) {
		runtime.AddCleanup(&chunk[0], f.memory.Release, retainedChunkBytes)
	} else {
		chunk = nil
	}
	f.chunks = append(f.chunks, chunk)
	return nil
}

func (f *retainedFile) ReadAt(p []byte, off int64) (int, error) {
	for done := 0; done < len(p); {
		at := off + int64(done)
		i := int(at / retainedChunkBytes)
		for len(f.chunks) <= i {
			if err := f.readChunk(); err != nil {
				return done, err
			}
		}
		chunk := f.chunks[i]
		if chunk == nil && i == len(f.chunks)-1 {
			chunk = f.newest
		}
		if chunk == nil {
			return done, errNotRetained
		}
		done += copy(p[done:], chunk[at%retainedChunkBytes:])
	}
	return len(p), nil
}

// Close leaves the descriptor to ReadSealed.
func (f *retainedFile) Close() error { return nil }

// reused reports whether the first block is another one than when it was read.
func (f *retainedFile) reused() (bool, error) {
	if len(f.chunks) == 0 {
		return false, nil
	}
	now := make([]byte, headerBytes)
	if _, err := f.File.ReadAt(now, 0); err != nil && err != io.EOF {
		return false, err
	}
	return !bytes.Equal(now, f.header[:]), nil
}

// Run is consecutive batches of one segment.
type Run struct {
	BaseOffset int64 // of the segment
	Position   int64
	Bytes      []byte
	EndOffset  int64
}

// Runs returns the batches of the entries that end above an offset, in the order in which they were committed.
func (p Partition) Runs(above int64) ([]Run, error) {
	reader := p.contents.newReader()
	defer reader.close()
	var runs []Run
	for _, e := range p.entries {
		if e.EndOffset <= above || e.n == 0 {
			continue
		}
		if n := len(runs); n == 0 || runs[n-1].BaseOffset != e.BaseOffset || runs[n-1].Position+int64(len(runs[n-1].Bytes)) != e.Position {
			runs = append(runs, Run{BaseOffset: e.BaseOffset, Position: e.Position})
		}
		r := &runs[len(runs)-1]
		at := len(r.Bytes)
		r.Bytes, r.EndOffset = append(r.Bytes, make([]byte, e.n)...), e.EndOffset
		if err := reader.read(&e, r.Bytes[at:]); err != nil {
			return nil, err
		}
	}
	return runs, nil
}

// EachRun is Runs for one segment, in pieces of about maxBytes.
func (p Partition) EachRun(baseOffset, above int64, maxBytes int, visit func(Run) error) error {
	piece := Partition{contents: p.contents}
	pieceBytes := 0
	for i, e := range p.entries {
		if e.BaseOffset == baseOffset {
			piece.entries = append(piece.entries, e)
			pieceBytes += e.n
		}
		if pieceBytes < maxBytes && i < len(p.entries)-1 {
			continue
		}
		runs, err := piece.Runs(above)
		if err != nil {
			return err
		}
		for _, r := range runs {
			if err := visit(r); err != nil {
				return err
			}
		}
		piece.entries, pieceBytes = piece.entries[:0], 0
	}
	return nil
}

// Synced returns an offset below which the partition's own files are synced, and false if the journal
// has no entries of it. It is where the last unbroken sequence of entries begins: what precedes an
// entry was committed, and if the journal lacks it, that was by a sync. It is 0 if blocks are missing.
func (p Partition) Synced() (offset int64, found bool, err error) {
	if len(p.entries) == 0 || p.contents.Gap {
		return 0, p.contents != nil && p.contents.Gap, nil
	}
	end := int64(-1)
	for _, e := range p.entries {
		if e.firstOffset != end {
			offset = e.firstOffset
		}
		end = e.EndOffset
	}
	return offset, true, nil
}
